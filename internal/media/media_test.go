package media

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"slices"
	"testing"
)

// photo is wider than high, and red on its left.
func photo() *image.RGBA {
	img := image.NewRGBA(image.Rect(0, 0, 64, 32))
	for i := range 64 * 32 {
		c := color.RGBA{uint8(i), 80, 200, 255}
		if i%64 < 32 {
			c = color.RGBA{250, 10, 10, 255}
		}
		img.SetRGBA(i%64, i/64, c)
	}
	return img
}

// exifOf says that the picture lies on its side (6), and where it was taken.
const exifOf = "II*\x00\x08\x00\x00\x00\x03\x00" + "\x0f\x01\x02\x00\x04\x00\x00\x00CAM\x00" +
	"\x12\x01\x03\x00\x01\x00\x00\x00\x06\x00\x00\x00" + "\x25\x88\x04\x00\x01\x00\x00\x00\x32\x00\x00\x00" +
	"\x00\x00\x00\x00SECRET"

// pictures have something to hide in every place that their kind has for it.
func pictures(t testing.TB) map[string][]byte {
	t.Helper()
	var j, p, g bytes.Buffer
	if err := jpeg.Encode(&j, photo(), nil); err != nil {
		t.Fatal(err)
	}
	if err := png.Encode(&p, photo()); err != nil {
		t.Fatal(err)
	}
	if err := gif.Encode(&g, photo(), nil); err != nil {
		t.Fatal(err)
	}
	segment := func(marker byte, body string) string {
		return string([]byte{0xff, marker, 0, byte(2 + len(body))}) + body
	}
	chunk := func(name, body string) string {
		s := stripper{}
		s.pngChunk(name, []byte(body))
		return string(s.out)
	}
	insert := func(b []byte, at int, text string) []byte {
		return append(slices.Insert(slices.Clone(b), at, []byte(text)...), "SECRET behind the end"...)
	}
	webp := "VP8X\x0a\x00\x00\x00\x0c\x00\x00\x00\x3f\x00\x00\x1f\x00\x00" +
		"VP8L\x05\x00\x00\x00\x2f\x3f\xc0\x07\x00\x00" +
		"EXIF" + string(binary.LittleEndian.AppendUint32(nil, uint32(len(exifOf)))) + exifOf + "XMP \x06\x00\x00\x00SECRET"
	riff := "RIFF" + string(binary.LittleEndian.AppendUint32(nil, uint32(4+len(webp)))) + "WEBP" + webp
	return map[string][]byte{
		"image/jpeg": insert(j.Bytes(), 2, segment(0xe1, "Exif\x00\x00"+exifOf)+segment(0xfe, "SECRET")+
			segment(0xed, "SECRET")),
		"image/png":  insert(p.Bytes(), 33, chunk("eXIf", exifOf)+chunk("tEXt", "a\x00SECRET")),
		"image/gif":  insert(g.Bytes(), 13+3*256, "\x21\xfe\x06SECRET\x00"),
		"image/webp": append([]byte(riff), "SECRET"...),
	}
}

func TestNothingButThePictureStays(t *testing.T) {
	for kind, b := range pictures(t) {
		c, err := Clean(b)
		if err != nil || c.Type != kind {
			t.Errorf("%s: got %s, %v", kind, c.Type, err)
			continue
		}
		if bytes.Contains(c.Data, []byte("SECRET")) || bytes.Contains(c.Data, []byte("CAM")) {
			t.Errorf("%s keeps what it should not: %q", kind, c.Data)
		}
		if where := slices.Contains(c.Found, "where it was taken"); where != (kind != "image/gif") {
			t.Errorf("%s: found %q", kind, c.Found)
		}
		if again, err := Clean(c.Data); err != nil || !bytes.Equal(again.Data, c.Data) {
			t.Errorf("%s: cleaned again it is another: %v, %q", kind, err, again.Found)
		}
		if kind == "image/webp" {
			continue // Go writes none
		}
		before, _, err := image.Decode(bytes.NewReader(b))
		if err != nil {
			t.Fatal(kind, err)
		}
		after, _, err := image.Decode(bytes.NewReader(c.Data))
		if err != nil {
			t.Fatal(kind, err)
		}
		for i := range 64 * 32 {
			if before.At(i%64, i/64) != after.At(i%64, i/64) {
				t.Fatalf("%s: pixel %d has changed", kind, i)
			}
		}
		w, h, small := Preview(c.Data, MaxPixels)
		img, err := jpeg.Decode(bytes.NewReader(small))
		if err != nil || len(small) > MaxPreview {
			t.Fatalf("%s: preview of %d bytes, %v", kind, len(small), err)
		}
		if kind == "image/gif" { // it has no way to lie on its side
			w, h = h, w
			continue
		}
		if r, _, b, _ := img.At(16, 4).RGBA(); w != 32 || h != 64 || r < b {
			t.Errorf("%s: %d x %d, top %d red, %d blue: want it upright, red on top", kind, w, h, r>>8, b>>8)
		}
	}
}

func TestBombsHaveNoPreview(t *testing.T) {
	s := stripper{out: []byte(pngHead)}
	s.pngChunk("IHDR", []byte("\x00\x00\x4e\x20\x00\x00\x4e\x20\x08\x02\x00\x00\x00"))
	s.pngChunk("IDAT", []byte{0x78, 0x9c})
	if w, h, small := Preview(s.out, MaxPixels); w != 20_000 || h != 20_000 || small != nil {
		t.Errorf("got %d x %d and a preview of %d bytes, want the size alone", w, h, len(small))
	}
}

func FuzzClean(f *testing.F) {
	for _, b := range pictures(f) {
		f.Add(b)
	}
	f.Add(ultraHDR(f))
	f.Add(sample(f, "animated.webp"))
	f.Add(sample(f, "adobe.jpg"))
	// A comment that goes, between pixels and what would then pass for more of them.
	f.Add([]byte("\xff\xd8\xff\xda\x00\x02pixels\xff\xfe\x00\x02\xff\xd0\x00\x04\xff\x41\xff\xd9"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := Clean(b)
		if err != nil {
			return
		}
		if len(c.Data) > 2*len(b)+1024 { // the headers of a gain map are written anew
			t.Fatalf("%d bytes became %d", len(b), len(c.Data))
		}
		if _, err := Clean(c.Data); err != nil {
			t.Fatalf("what was cleaned cannot be read: %v", err)
		}
		Preview(b, 100_000)
	})
}
