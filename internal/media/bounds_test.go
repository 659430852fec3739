package media

import (
	"bytes"
	"context"
	"errors"
	"image"
	"image/png"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thesyncim/gopus/container/ogg"
)

// emptyScans returns a progressive JPEG of 25 megapixels, whose scans each take 55 bytes.
func emptyScans(n int) []byte {
	scan := append(segment(sos, "\x01\x01\x00\x01\x3f\x00", nil), make([]byte, 45)...)
	return slices.Concat([]byte{0xff, soi}, segment(0xdb, "\x00", bytes.Repeat([]byte{1}, 64)),
		segment(0xc2, "\x08\x13\x88\x13\x88\x01\x01\x11\x00", nil), segment(0xc4, "\x10\x01", append(make([]byte, 15), 0xe0)),
		bytes.Repeat(scan, n), []byte{0xff, eoi})
}

func TestPictureOfManyScansIsNotDecoded(t *testing.T) {
	if _, err := Shown(emptyScans(10_000), previewSide, MaxPixels); err == nil || !strings.Contains(err.Error(), "10000 scans") {
		t.Errorf("got %v, want too many scans", err)
	}
	if width, _, small := Preview(emptyScans(10_000), MaxPixels); width != 5000 || small != nil {
		t.Errorf("got the width %d and a preview of %d bytes, want only the size", width, len(small))
	}
}

func TestSmallFileCannotMakeADecoderWorkHard(t *testing.T) {
	resized := func(b []byte, size string) []byte {
		return bytes.Replace(b, []byte("\x13\x88\x13\x88"), []byte(size), 1)
	}
	unfinished := bytes.TrimSuffix(emptyScans(1), []byte{0xff, eoi})
	huge := resized(unfinished, "\x38\x40\x38\x40")
	var wide bytes.Buffer
	if err := png.Encode(&wide, image.NewGray(image.Rect(0, 0, maxSide+1, 1))); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"a second, cheaper frame": {slices.Concat(huge, segment(0xc0, "\x08\x00\x08\x00\x08\x01\x01\x11\x00", nil)), "in all"},
		"a broken segment":        {append(unfinished, "\xff\xfe\xff\xff"...), "in all"},
		"a narrow picture":        {resized(emptyScans(maxScans+1), "\x40\x00\x00\x01"), "scans"},
		"a long row":              {wide.Bytes(), "each side"},
	} {
		if _, err := Shown(c.file, previewSide, MaxPixels); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestFileOfEmptyPartsIsRefused(t *testing.T) {
	video := append([]byte("\x00\x00\x00\x10ftypisom\x00\x00\x00\x00"), bytes.Repeat([]byte("\x00\x00\x00\x08wide"), maxReads)...)
	if _, err := Scrub(bytes.NewReader(video), int64(len(video))); err == nil || !strings.Contains(err.Error(), "too many parts") {
		t.Errorf("MP4: got %v, want too many parts", err)
	}
	chunk := "JUNK\x00\x00\x10\x00" + strings.Repeat("\x00", 1<<20)
	sound := strings.NewReader("RIFF\xff\xff\xff\xffWAVE" + strings.Repeat(chunk, 40))
	if _, err := EncodeWAV(t.Context(), sound, -1); err == nil || !strings.Contains(err.Error(), "no audio") || sound.Len() == 0 {
		t.Errorf("WAV: got %v with %d bytes unread, want an early refusal", err, sound.Len())
	}
}

func TestOnlyTheBeginningOfXMPIsParsed(t *testing.T) {
	const property = `<a xmlns:h="` + adobeGainMap + `" h:Version="1.0">`
	var found findings
	if props := readXMP([]byte(property+strings.Repeat("<a>", maxXMP)+"GPSLatitude"), &found); len(props) != 1 || found[0] != foundLocation {
		t.Errorf("got %v and %q, want the property and a location", props, found)
	}
	if props := readXMP([]byte(strings.Repeat("<a>", maxXMP)+property), &found); props != nil {
		t.Errorf("got %v from beyond the limit", props)
	}
}

func TestOggOfEmptyPacketsIsRefused(t *testing.T) {
	page := ogg.Page{Segments: make([]byte, 255)}
	b := append(sample(t, "opus.ogg"), bytes.Repeat(page.Encode(), maxPackets/255+1)...)
	if _, _, err := Voice(b); err == nil || !strings.Contains(err.Error(), "packets") {
		t.Errorf("got %v, want too many packets", err)
	}
}

func TestLongWAVIsRefusedBeforeItIsEncoded(t *testing.T) {
	const header = "RIFF\x00\x00\x00\x00WAVEfmt \x10\x00\x00\x00\x01\x00\x02\x00\x44\xac\x00\x00\x10\xb1\x02\x00\x04\x00\x10\x00" +
		"data\xff\xff\xff\xff"
	errRead := errors.New("the audio was read")
	encode := func(ctx context.Context, size int64) error {
		_, err := EncodeWAV(ctx, io.MultiReader(strings.NewReader(header), iotest.ErrReader(errRead)), size)
		return err
	}
	if err := encode(t.Context(), 4e9); err == nil || !strings.Contains(err.Error(), "3 hours") {
		t.Errorf("4 GB: got %v, want too long", err)
	}
	if err := encode(t.Context(), 1e9); !errors.Is(err, errRead) {
		t.Errorf("1 GB: got %v, want it encoded", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := encode(ctx, -1); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func FuzzPreview(f *testing.F) {
	for _, b := range pictures(f) {
		f.Add(b)
	}
	f.Add(sample(f, "animated.webp"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if width, height, small := Preview(b, 1<<20); len(small) > MaxPreview || small != nil && width*height == 0 {
			t.Fatalf("got a preview of %d bytes for %d x %d pixels", len(small), width, height)
		}
	})
}
