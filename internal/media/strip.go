package media

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// MaxPicture is the largest picture that is read, in bytes.
const MaxPicture = 64 << 20

// The kinds of metadata, as they are reported to users.
const (
	foundLocation = "where it was taken"
	foundTime     = "when it was taken"
	foundCamera   = "the camera"
	foundComments = "comments"
	foundOther    = "other data"
	foundTrailer  = "trailing data"
)

// findings lists kinds of metadata, each once.
type findings []string

func (f *findings) note(what string) {
	if !slices.Contains(*f, what) {
		*f = append(*f, what)
	}
}

// Cleaned is a picture without metadata.
type Cleaned struct {
	Data  []byte
	Type  string   // media type
	Found []string // the kinds of metadata that were removed; empty if the picture is unchanged
}

// Clean removes metadata, comments and trailing bytes from a JPEG, PNG, GIF or WebP file. It keeps the coded
// pixels, animation, orientation, colour space and HDR gain map. Like a browser, it tolerates stray bytes
// between JPEG segments and a missing end marker. Errors: Invalid.
func Clean(b []byte) (Cleaned, error) {
	if len(b) > MaxPicture {
		return Cleaned{}, fault.New(fault.Invalid, "clean picture", "it is larger than %d MiB", MaxPicture>>20).
			Because(reason.BadPicture)
	}
	s := stripper{in: b, out: make([]byte, 0, len(b)+1024)}
	if !s.strip() {
		return Cleaned{}, fault.New(fault.Invalid, "clean picture", "not a complete JPEG, PNG, GIF or WebP file").
			Because(reason.BadPicture)
	}
	if len(s.in) > 0 {
		s.note(foundTrailer)
	}
	if bytes.Equal(s.out, b) {
		s.findings = nil
	}
	return Cleaned{Data: s.out, Type: kindOf(b), Found: s.findings}, nil
}

// A stripper copies the parts of a picture that affect its appearance from in to out.
type stripper struct {
	in, out []byte
	findings
	look look

	frame        []byte   // JPEG: the frame header
	progressive  bool     // JPEG
	multiPicture bool     // JPEG: more pictures follow the end marker
	gain         xmpProps // JPEG: the gain map's parameters in XMP
	isoGain      bool     // JPEG: it has a segment of ISO 21496-1
}

func (s *stripper) strip() bool {
	switch kindOf(s.in) {
	case "image/jpeg":
		return s.jpeg()
	case "image/png":
		return s.png()
	case "image/gif":
		return s.gif()
	case "image/webp":
		return s.webp()
	}
	return false
}

// take returns the next n bytes, or nil if there are fewer.
func (s *stripper) take(n int) []byte {
	if n < 0 || n > len(s.in) {
		return nil
	}
	b := s.in[:n:n]
	s.in = s.in[n:]
	return b
}

func (s *stripper) keep(parts ...[]byte) {
	for _, b := range parts {
		s.out = append(s.out, b...)
	}
}
