package media

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// webpKept are the chunks that change how a WebP looks.
const webpKept = "VP8 |VP8L|VP8X|ANIM|ANMF|ALPH|ICCP"

func (s *stripper) webp() bool {
	head := s.take(12)
	size := int64(binary.LittleEndian.Uint32(head[4:])) - 4
	if size < 0 || size > int64(len(s.in)) {
		return false
	}
	behind := s.in[size:]
	s.in = s.in[:size]
	s.keep(head...)
	flags := -1 // where they are
	for len(s.in) > 0 {
		head := s.take(8)
		if head == nil {
			return false
		}
		n := int(binary.LittleEndian.Uint32(head[4:]))
		body := s.take(n + n&1)
		if body == nil {
			return false
		}
		switch name := string(head[:4]); {
		case slices.Contains(strings.Split(webpKept, "|"), name):
			if name == "VP8X" && n > 0 {
				flags = len(s.out) + 8
			}
			s.keep(append(head, body...)...)
		case name == "EXIF":
			s.exif(bytes.TrimPrefix(body, []byte("Exif\x00\x00")))
		default:
			s.note("other data")
		}
	}
	if flags >= 0 {
		s.out[flags] &^= 0x0c // neither EXIF nor XMP
		if up := s.upright(); up != nil {
			s.out[flags] |= 0x08
			s.keep(append(binary.LittleEndian.AppendUint32([]byte("EXIF"), uint32(len(up))), up...)...)
		}
	}
	binary.LittleEndian.PutUint32(s.out[4:], uint32(len(s.out)-8))
	s.in = behind
	return true
}
