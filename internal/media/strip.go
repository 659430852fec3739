package media

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
)

// MaxPicture is the largest picture that is read, in bytes.
const MaxPicture = 64 << 20

// Cleaned is a picture without what its pixels do not need.
type Cleaned struct {
	Data  []byte
	Type  string   // media type
	Found []string // what was taken out, in words: "where it was taken"
}

// IsPicture reports whether a file that begins so is of a kind that Clean takes.
func IsPicture(begin []byte) bool { return kindOf(begin) != "" }

func kindOf(b []byte) string {
	switch {
	case bytes.HasPrefix(b, []byte{0xff, 0xd8, 0xff}):
		return "image/jpeg"
	case bytes.HasPrefix(b, []byte(pngHead)):
		return "image/png"
	case bytes.HasPrefix(b, []byte("GIF87a")), bytes.HasPrefix(b, []byte("GIF89a")):
		return "image/gif"
	case len(b) >= 12 && string(b[:4]) == "RIFF" && string(b[8:12]) == "WEBP":
		return "image/webp"
	}
	return ""
}

// Talks returns what a file that begins so is, in words, if its kind can say where and with what it was made
// and Clean does not take it; "" for any other.
func Talks(begin []byte) string {
	switch {
	case bytes.HasPrefix(begin, []byte("II*\x00")), bytes.HasPrefix(begin, []byte("MM\x00*")):
		return "a TIFF or a raw picture"
	case bytes.HasPrefix(begin, []byte("\x1a\x45\xdf\xa3")):
		return "a video"
	case len(begin) < 12 || string(begin[4:8]) != "ftyp":
		return ""
	}
	switch string(begin[8:12]) {
	case "heic", "heix", "heim", "heis", "hevc", "mif1", "msf1", "avif":
		return "a HEIC or AVIF picture"
	case "M4A ", "M4B ":
		return ""
	}
	return "a video"
}

// Clean takes metadata, comments and trailing bytes out of a JPEG, PNG, GIF or WebP. Pixels, colours and
// animation stay as they are, byte for byte, and so does which side is up. Errors: Invalid (no such picture,
// or a malformed one).
func Clean(b []byte) (Cleaned, error) {
	s := stripper{in: b, out: make([]byte, 0, len(b))}
	kind := kindOf(b)
	strip := map[string]func() bool{"image/jpeg": s.jpeg, "image/png": s.png, "image/gif": s.gif,
		"image/webp": s.webp}[kind]
	if strip == nil || len(b) > MaxPicture || !strip() {
		return Cleaned{}, fault.New(fault.Invalid, "clean picture", "not a complete JPEG, PNG, GIF or WebP "+
			"file of at most %d MB", MaxPicture>>20)
	}
	if len(s.in) > 0 {
		s.note("trailing data")
	}
	return Cleaned{Data: s.out, Type: kind, Found: s.found}, nil
}

// stripper moves what stays from in to out.
type stripper struct {
	in, out []byte
	found   []string
	up      uint16 // orientation, 1 to 8 as EXIF has it; 0: not said
}

func (s *stripper) note(what string) {
	if !slices.Contains(s.found, what) {
		s.found = append(s.found, what)
	}
}

// take returns the next n bytes, nil if there are fewer.
func (s *stripper) take(n int) []byte {
	if n < 0 || n > len(s.in) {
		return nil
	}
	b := s.in[:n:n]
	s.in = s.in[n:]
	return b
}

func (s *stripper) keep(b ...byte) { s.out = append(s.out, b...) }
