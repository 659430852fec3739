package media

import (
	"bytes"
	"encoding/binary"
	"slices"
)

func (s *stripper) jpeg() bool {
	s.keep(s.take(2)...)
	start := len(s.out)
	for {
		m := s.take(2)
		for m != nil && m[0] == 0xff && m[1] == 0xff { // fill bytes
			if next := s.take(1); next != nil {
				m = []byte{0xff, next[0]}
			} else {
				m = nil
			}
		}
		if m == nil || m[0] != 0xff {
			return false
		}
		if m[1] == 0xd9 { // the end
			s.keep(m...)
			break
		}
		size := s.take(2)
		if size == nil || ofScan(m[1]) {
			return false
		}
		body := s.take(int(binary.BigEndian.Uint16(size)) - 2)
		if body == nil {
			return false
		}
		if s.needs(m[1], body) {
			s.keep(slices.Concat(m, size, body)...)
		}
		if m[1] == 0xda {
			s.scan()
		}
	}
	if up := s.upright(); up != nil {
		block := slices.Concat([]byte{0xff, 0xe1, 0, byte(2 + 6 + len(up))}, []byte("Exif\x00\x00"), up)
		s.out = slices.Insert(s.out, start, block...)
	}
	return true
}

// needs reports whether a segment of a JPEG changes how it looks.
func (s *stripper) needs(marker byte, body []byte) bool {
	begins := func(with string) bool { return bytes.HasPrefix(body, []byte(with)) }
	switch {
	case marker == 0xfe:
		s.note("comments")
		return false
	case marker < 0xe0 || marker > 0xef:
		return true
	case marker == 0xe1 && begins("Exif\x00\x00"):
		s.exif(body[6:])
		return false
	case marker == 0xe0 && begins("JFIF\x00") && len(body) == 14, // longer ones have a small picture
		marker == 0xe2 && begins("ICC_PROFILE\x00"), marker == 0xee && begins("Adobe"):
		return true
	}
	s.note("other data")
	return false
}

// ofScan reports whether a marker stands among coded pixels, and nowhere else.
func ofScan(marker byte) bool { return marker == 0 || marker >= 0xd0 && marker <= 0xd7 }

// scan keeps coded pixels, up to the next marker that is none of theirs.
func (s *stripper) scan() {
	for i := 0; i+1 < len(s.in); i++ {
		if s.in[i] == 0xff && !ofScan(s.in[i+1]) {
			s.keep(s.take(i)...)
			return
		}
	}
	s.in = nil
}
