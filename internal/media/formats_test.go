package media

import (
	"bytes"
	"image"
	"image/jpeg"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/thesyncim/gopus/container/ogg"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// sample returns a file that testdata/make.sh wrote.
func sample(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

var containers = strings.Fields("photo.heic photo.avif video.mp4 video.mov fragmented.mp4 sound.m4a opus.ogg " +
	"vorbis.ogg flac.ogg sound.wav")

func scrub(t testing.TB, b []byte) ([]byte, Scrubbed) {
	t.Helper()
	s, err := Scrub(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	out, err := io.ReadAll(iotest.HalfReader(s.Data))
	if err != nil || int64(len(out)) != s.Size {
		t.Fatalf("got %d bytes, %v; want %d", len(out), err, s.Size)
	}
	return out, s
}

func TestContainersLoseTheirMetadata(t *testing.T) {
	for _, name := range containers {
		t.Run(name, func(t *testing.T) {
			b := sample(t, name)
			out, s := scrub(t, append(b, "SECRET behind the end"...))
			if !IsContainer(b) || len(out) != len(b) || s.Left != "" {
				t.Errorf("got %d bytes with %q left, want a container of %d", len(out), s.Left, len(b))
			}
			if kept := regexp.MustCompile(`SECRET|48\.8584|2020|loci`).Find(out); kept != nil {
				t.Errorf("%q was kept", kept)
			}
			if !slices.Contains(s.Found, foundLocation) && name != "sound.wav" {
				t.Errorf("found %q, want the location", s.Found)
			}
			if again, s := scrub(t, out); !bytes.Equal(again, out) || s.Found != nil {
				t.Errorf("a second pass found %q, want no change", s.Found)
			}
		})
	}
}

func TestSamplesOfDataTracksAreErased(t *testing.T) {
	b := sample(t, "subtitles.mp4")
	if out, s := scrub(t, b); s.Left == "" || !bytes.Contains(out, []byte("position 48")) {
		t.Errorf("subtitles: got %q left, want them kept and reported", s.Left)
	}
	out, s := scrub(t, bytes.Replace(b, []byte("sbtl"), []byte("meta"), 1))
	if s.Left != "" || bytes.Contains(out, []byte("position 48")) {
		t.Errorf("data track: got %q left, want its samples erased", s.Left)
	}
}

func TestTagsAcrossPagesAreRemoved(t *testing.T) {
	tag := "LOCATION=" + strings.Repeat("SECRET", 100)
	tags := append(le.AppendUint32([]byte("OpusTags\x00\x00\x00\x00\x01\x00\x00\x00"), uint32(len(tag))), tag...)
	first := ogg.Page{SerialNumber: 1, PageSequence: 1, Segments: []byte{255}, Payload: tags[:255]} // the packet continues
	second := ogg.Page{HeaderType: ogg.PageFlagContinuation, SerialNumber: 1, PageSequence: 2,
		Segments: ogg.BuildSegmentTable(len(tags) - 255), Payload: tags[255:]}
	b := slices.Concat(sample(t, "opus.ogg")[:47], first.Encode(), second.Encode())
	le.PutUint32(b[14:], 1)
	if out, _ := scrub(t, b); bytes.Contains(out, []byte("SECRET")) {
		t.Error("a part of the tag was kept")
	}
}

func TestTruncatedContainersAreRefused(t *testing.T) {
	for _, name := range []string{"photo.heic", "video.mp4", "opus.ogg"} {
		b := sample(t, name)
		if name == "opus.ogg" {
			b = b[:60]
		} else {
			b = b[:len(b)/2]
		}
		if _, err := Scrub(bytes.NewReader(b), int64(len(b))); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

func TestFormatsThatCannotBeCleanedAreNamed(t *testing.T) {
	for head, want := range map[string]string{
		"II*\x00": rawPicture, "\x00\x00\x00\x18ftypcrx ": rawPicture, "ID3\x04": taggedSound,
		"\x1a\x45\xdf\xa3": "a Matroska or WebM file", "RIFF....AVI LIST": "an AVI video",
		strings.Repeat("G"+strings.Repeat("\x00", 187), 3): "an MPEG video",
		"the free text": "", "ID3 tags": "", strings.Repeat("G", 400): "", "": "",
	} {
		if got := Unsupported([]byte(head)); got != want || IsContainer([]byte(head)) {
			t.Errorf("%.20q: got %q, want %q and no container", head, got, want)
		}
	}
}

func clean(t testing.TB, b []byte) []byte {
	t.Helper()
	c, err := Clean(b)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Clean(c.Data); err != nil || !bytes.Equal(again.Data, c.Data) || again.Found != nil {
		t.Errorf("a second pass found %q, %v; want no change", again.Found, err)
	}
	if bytes.Contains(c.Data, []byte("SECRET")) {
		t.Error("metadata was kept")
	}
	return c.Data
}

func plainJPEG(t testing.TB, img image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestFlawsThatBrowsersIgnoreAreAccepted(t *testing.T) {
	j := plainJPEG(t, photo())
	all := pictures(t)
	p, g := clean(t, all["image/png"]), clean(t, all["image/gif"])
	frame := bytes.Index(j, []byte("\xff\xc0"))
	for name, c := range map[string]struct{ flawed, want []byte }{
		"zeros between segments": {slices.Insert(slices.Clone(j), frame, 0, 0), j},
		"fill bytes":             {slices.Insert(slices.Clone(j), frame, 0xff, 0xff), j},
		"a stray restart marker": {slices.Insert(slices.Clone(j), frame, 0xff, 0xd0), j},
		"JPEG without its end":   {j[:len(j)-2], j},
		"PNG without its end":    {p[:len(p)-12], p},
		"GIF without its end":    {g[:len(g)-1], g},
	} {
		if _, _, small := Preview(c.flawed, MaxPixels); !bytes.Equal(clean(t, c.flawed), c.want) || small == nil {
			t.Errorf("%s: want the intact picture and a preview", name)
		}
	}
}

func TestColourSpaceIsKept(t *testing.T) {
	s := stripper{in: clean(t, sample(t, "adobe.jpg"))}
	if !s.jpeg() || !s.look.adobeRGB || s.look.orientation != 6 || s.look.gamma == nil {
		t.Errorf("got %+v, want Adobe RGB, its gamma and orientation 6", s.look)
	}
}

// ultraHDR returns a JPEG that is followed by a preview and a gain map, all with metadata.
func ultraHDR(t testing.TB) []byte {
	with := func(attrs, elements string) []byte {
		xmp := `<x:xmpmeta xmlns:x="adobe:ns:meta/"><r:RDF xmlns:r="http://www.w3.org/1999/02/22-rdf-syntax-ns#">` +
			`<r:Description xmlns:g="` + adobeGainMap + `" xmlns:e="exif" e:GPSLatitude="SECRET" ` + attrs + ">" +
			elements + "</r:Description></r:RDF></x:xmpmeta>"
		return slices.Insert(plainJPEG(t, photo()), 2, slices.Concat(segment(app1, exifSignature, []byte(exifOf)),
			segment(app1, xmpSignature, []byte(xmp)))...)
	}
	return slices.Concat(with(`g:Version="1.0"`, ""), with("", ""), with(`g:Version="1.0" g:HDRCapacityMax="2.5"`,
		"<g:GainMapMax><r:Seq><r:li>1</r:li><r:li>2</r:li><r:li>3</r:li></r:Seq></g:GainMapMax>"), []byte("SECRET"))
}

func TestGainMapIsKept(t *testing.T) {
	out := clean(t, ultraHDR(t))
	index := out[bytes.Index(out, []byte(mpfSignature))+len(mpfSignature):]
	entries := only(readDirectory(index, be, 8), typeBytes, 0xb002)[0].value
	gainMap := index[be.Uint32(entries[24:]):]
	if first, second := int(be.Uint32(entries[4:])), int(be.Uint32(entries[20:])); second != len(gainMap) ||
		first+second != len(out) {
		t.Errorf("the index lists %d and %d bytes, want %d in all and %d", first, second, len(out), len(gainMap))
	}
	if _, err := jpeg.Decode(bytes.NewReader(gainMap)); err != nil {
		t.Error(err)
	}
	for _, want := range []string{`hdrgm:HDRCapacityMax="2.5"`, "<rdf:li>2</rdf:li>"} {
		if !bytes.Contains(gainMap, []byte(want)) {
			t.Errorf("the gain map lacks %s", want)
		}
	}
}

func TestLargeAndAnimatedPicturesHaveAPreview(t *testing.T) {
	testenv.Slow(t)
	large := plainJPEG(t, image.NewGray(image.Rect(0, 0, 8192, 6144)))
	for want, b := range map[image.Point][]byte{{8192, 6144}: large, {64, 64}: sample(t, "animated.webp")} {
		if w, h, small := Preview(b, MaxPixels); image.Pt(w, h) != want || small == nil {
			t.Errorf("got %d x %d and %d bytes, want %v and a preview", w, h, len(small), want)
		}
	}
}

func TestVoiceIsMeasuredFromItsAudio(t *testing.T) {
	b := sample(t, "offset.ogg")
	for range 2 { // the first pass moves the timestamps to zero
		d, wave, err := Voice(b)
		if err != nil || (d-3*time.Second).Abs() > 20*time.Millisecond {
			t.Fatalf("got %v, %v; want 3s", d, err)
		}
		if slices.Max(wave[:20]) > 5 || slices.Min(wave[23:41]) < 150 || slices.Max(wave[45:]) > 5 {
			t.Errorf("got %v, want silence, a tone and silence", wave)
		}
	}
	if end := oggPage(b[bytes.LastIndex(b, []byte("OggS")):]).granule(); end > 4*48_000 {
		t.Errorf("the last timestamp is %d samples, want 3 s", end)
	}
	if _, _, err := Voice(b[:900]); err == nil {
		t.Error("truncated file: got no error")
	}
}

func TestWAVIsEncoded(t *testing.T) {
	const rate = 11025
	for name, c := range map[string]struct {
		codec, bits uint16
		put         func([]byte, float64) []byte
	}{
		"8 bits":  {1, 8, func(b []byte, v float64) []byte { return append(b, byte(128+v*127)) }},
		"24 bits": {1, 24, func(b []byte, v float64) []byte { return append(b, 0, 0, byte(int8(v*127))) }},
		"float":   {3, 32, func(b []byte, v float64) []byte { return le.AppendUint32(b, math.Float32bits(float32(v))) }},
	} {
		b := le.AppendUint16([]byte("RIFF\x00\x00\x00\x00WAVEfmt \x10\x00\x00\x00"), c.codec)
		b = append(le.AppendUint32(le.AppendUint16(b, 1), rate), make([]byte, 6)...)
		b = append(le.AppendUint16(b, c.bits), "data\x00\x00\x00\x00"...)
		for i := range rate / 2 {
			b = c.put(b, float64(i/(rate/4))*math.Sin(float64(i)/5)/4)
		}
		ogg, err := EncodeWAV(t.Context(), bytes.NewReader(b), int64(len(b)))
		if err != nil {
			t.Fatal(name, err)
		}
		d, wave, err := Voice(ogg)
		if err != nil || d < 500*time.Millisecond || d > 530*time.Millisecond || wave[10] > 5 || wave[50] < 150 {
			t.Errorf("%s: got %v, %v, %v; want half a second of silence and then a tone", name, d, wave, err)
		}
	}
}

// Other programs must find no metadata, and decode the same frames as before.
func TestExiftoolFindsNothing(t *testing.T) {
	testenv.Long(t)
	run := func(args ...string) []byte {
		if _, err := exec.LookPath(args[0]); err != nil {
			t.Skip(err)
		}
		out, err := exec.Command(args[0], args[1:]...).Output()
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return out
	}
	decode := func(path string) []byte {
		if ext := filepath.Ext(path); ext == ".heic" || ext == ".avif" {
			png := filepath.Join(t.TempDir(), "decoded.png")
			run("heif-convert", path, png)
			path = png
		}
		return run("ffmpeg", "-v", "error", "-xerror", "-i", path, "-f", "md5", "-")
	}
	metadata := regexp.MustCompile(`(?i).*(GPS|location|SECRET|2020|warning|error).*`)
	for _, name := range append(containers, "adobe.jpg") {
		before, after, b := filepath.Join("testdata", name), filepath.Join(t.TempDir(), name), sample(t, name)
		if IsPicture(b) {
			b = clean(t, b)
		} else {
			b, _ = scrub(t, b)
		}
		if err := os.WriteFile(after, b, 0o600); err != nil {
			t.Fatal(err)
		}
		exiftool := []string{"exiftool", "-a", "-u", "-ee", "--File:all"}
		if !metadata.Match(run(append(exiftool, before)...)) {
			t.Errorf("%s has no metadata to remove", name)
		}
		if found := metadata.FindAll(run(append(exiftool, after)...), -1); found != nil {
			t.Errorf("%s: exiftool finds %q", name, found)
		}
		if !bytes.Equal(decode(before), decode(after)) {
			t.Errorf("%s decodes differently", name)
		}
	}
}

func FuzzScrub(f *testing.F) {
	for _, name := range containers {
		f.Add(sample(f, name))
	}
	f.Add(bytes.Replace(sample(f, "subtitles.mp4"), []byte("sbtl"), []byte("meta"), 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := Scrub(bytes.NewReader(b), int64(len(b))); err != nil {
			return
		}
		if out, s := scrub(t, b); len(out) > len(b) || (s.Found == nil) != bytes.Equal(out, b) {
			t.Fatalf("%d bytes became %d, with %q found", len(b), len(out), s.Found)
		}
	})
}

func FuzzVoice(f *testing.F) {
	f.Add(sample(f, "opus.ogg"))
	f.Add(sample(f, "sound.wav"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if IsWAV(b) {
			b, _ = EncodeWAV(t.Context(), bytes.NewReader(b), -1)
		}
		if d, wave, err := Voice(slices.Clone(b)); err == nil && (d <= 0 || len(wave) != Bars) {
			t.Fatalf("got %v and %d values", d, len(wave))
		}
	})
}
