package media

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"encoding/ascii85"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

// photoAt returns a JPEG file whose latitude has the given degrees.
func photoAt(t testing.TB, degrees byte) []byte {
	angle := []byte{0, 0, 0, degrees, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}
	exif := appendDirectory([]byte(tiffHeader), []field{
		{tag: tagGPS, kind: typeLong, sub: []field{{tag: tagLatitude, kind: typeRational, value: angle}}}})
	return slices.Insert(plainJPEG(t, photo()), 2, segment(app1, exifSignature, exif)...)
}

func pdfWith(padding int, dictionary string, stream []byte) []byte {
	return fmt.Appendf(nil, "%%PDF-1.7\n%s1 0 obj\n<<%s>>\nstream\r\n%s\nendstream\n", strings.Repeat(" ", padding), dictionary, stream)
}

func deflated(b []byte) []byte {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	w.Write(b)
	w.Close()
	return out.Bytes()
}

func zipWith(t testing.TB, copies int, contents []byte) []byte {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for i := range copies {
		w, err := archive.Create(fmt.Sprintf("../word/media/image%d.tmp", i))
		if err != nil {
			t.Fatal(err)
		}
		w.Write(contents)
	}
	archive.Close()
	return out.Bytes()
}

func documentsWith(t testing.TB, picture []byte) map[string][]byte {
	var text bytes.Buffer
	encoder := ascii85.NewEncoder(&text)
	encoder.Write(picture)
	encoder.Close()
	lines := bytes.Join(slices.Collect(slices.Chunk([]byte(hex.EncodeToString(picture)), 78)), []byte("\r\n"))
	all := map[string][]byte{
		"PDF":            pdfWith(0, "/Filter /DCTDecode", picture),
		"PDF, deflated":  pdfWith(0, "/Filter [/FlateDecode /DCTDecode]", deflated(picture)),
		"PDF, ASCII85":   pdfWith(0, "/Filter [/ASCII85Decode /DCTDecode]", append(text.Bytes(), "~>"...)),
		"PDF, attached":  pdfWith(0, "/Type /EmbeddedFile /Filter /FlateDecode", deflated(picture)),
		"ZIP":            zipWith(t, 1, picture),
		"PDF in ZIP":     zipWith(t, 1, pdfWith(0, "/Filter [/FlateDecode /DCTDecode]", deflated(picture))),
		"ZIP in ZIP":     zipWith(t, 1, zipWith(t, 1, picture)),
		"compound file":  append([]byte("\xd0\xcf\x11\xe0 and more"), picture...),
		"RTF":            fmt.Appendf(nil, "{\\rtf1 {\\pict\\jpegblip\\picw10\r\n%s}}", lines),
		"ZIP, cut short": append([]byte(zipSignature), picture...),
	}
	for before := 0; before < 100; before += 7 {
		all[fmt.Sprint("PDF, across two windows, ", before)] = pdfWith(searchStep-before, "/Filter /DCTDecode", picture)
	}
	return all
}

func TestPositionsInDocumentsAreFound(t *testing.T) {
	xmp := segment(app1, xmpSignature, []byte(`<rdf:Description exif:GPSLatitude="48,51.0N"/>`))
	for kind, c := range map[string]struct {
		picture []byte
		found   bool
	}{
		"EXIF":            {photoAt(t, 48), true},
		"XMP":             {slices.Insert(plainJPEG(t, photo()), 2, xmp...), true},
		"no metadata":     {plainJPEG(t, photo()), false},
		"location is off": {photoAt(t, 0), false},
	} {
		for name, b := range documentsWith(t, c.picture) {
			err := CheckDocument(bytes.NewReader(b), int64(len(b)))
			if !IsDocument(b[:HeadSize]) || errors.Is(err, fault.Invalid) != c.found {
				t.Errorf("%s in %s: got %v, want a position: %v", kind, name, err, c.found)
			}
		}
	}
}

func TestPositionOfAVideoInADocumentIsFound(t *testing.T) {
	for _, name := range []string{"video.mp4", "video.mov"} {
		clean, _ := scrub(t, sample(t, name))
		for found, video := range map[bool][]byte{true: sample(t, name), false: clean} {
			b := zipWith(t, 1, video)
			if err := CheckDocument(bytes.NewReader(b), int64(len(b))); (err != nil) != found {
				t.Errorf("%s: got %v, want a position: %v", name, err, found)
			}
		}
	}
}

// emptyBlocks is a deflate stream of 100 kB that yields nothing.
var emptyBlocks = strings.Repeat("\x02\x08\x20\x80\x00", 20_000) + "\x03\x00"

// zipOfOneStream returns a ZIP file whose n entries all have the same compressed data.
func zipOfOneStream(t *testing.T, n int, compressed string) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	entry, err := w.CreateRaw(&zip.FileHeader{Name: "a", Method: zip.Deflate, CompressedSize64: uint64(len(compressed))})
	if err != nil {
		t.Fatal(err)
	}
	_, err = entry.Write([]byte(compressed))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	b := out.Bytes()
	from, to := bytes.LastIndex(b, []byte("PK\x01\x02")), bytes.LastIndex(b, []byte("PK\x05\x06"))
	end := slices.Clone(b[to:])
	le.PutUint16(end[8:], uint16(n))
	le.PutUint16(end[10:], uint16(n))
	le.PutUint32(end[12:], uint32(n*(to-from)))
	return slices.Concat(b[:from], bytes.Repeat(b[from:to], n), end)
}

func TestDocumentThatNeedsTooMuchWorkIsNotCalledClean(t *testing.T) {
	const budget = 64 << 20
	for name, b := range map[string][]byte{
		"a bomb":                 zipWith(t, 5, append([]byte("\xff\xd8\xff"), make([]byte, 16<<20)...)),
		"many signs":             pdfWith(0, "", bytes.Repeat([]byte("II*\x00"), 50_000)),
		"entries that overlap":   zipOfOneStream(t, 10, emptyBlocks),
		"many signs of a stream": []byte("%PDF-" + strings.Repeat("/DCTDecode", 400) + "stream\n\x78\x9c" + emptyBlocks),
	} {
		if err := checkDocument(bytes.NewReader(b), int64(len(b)), budget); err == nil || !strings.Contains(err.Error(), "too many parts") {
			t.Errorf("%s: got %v, want too many parts", name, err)
		}
	}
	if b := zipOfOneStream(t, 400_000, ""); CheckDocument(bytes.NewReader(b), int64(len(b))) == nil {
		t.Error("got no error for a directory that is too large")
	}
	logs := zipWith(t, 5, bytes.Repeat([]byte("a line of a log\n"), 1<<20))
	if err := checkDocument(bytes.NewReader(logs), int64(len(logs)), budget); err != nil {
		t.Errorf("large texts: got %v, want no error", err)
	}
}

func FuzzCheckDocument(f *testing.F) {
	for _, b := range documentsWith(f, photoAt(f, 48)) {
		if len(b) < searchStep/2 {
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := CheckDocument(bytes.NewReader(b), int64(len(b))); err != nil && !errors.Is(err, fault.Invalid) {
			t.Errorf("got %v, want Invalid or no error", err)
		}
	})
}
