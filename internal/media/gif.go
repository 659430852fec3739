package media

import (
	"bytes"
	"slices"
)

func (s *stripper) gif() bool {
	head := s.take(13)
	if head == nil || !s.keepColours(head, head[10]) {
		return false
	}
	for {
		kind := s.take(1)
		if kind == nil {
			return false
		}
		switch kind[0] {
		case 0x3b:
			s.keep(kind...)
			return true
		case 0x2c:
			image := s.take(9)
			if image == nil || !s.keepColours(append(kind, image...), image[8]) {
				return false
			}
			size := s.take(1)
			blocks := s.blocks()
			if size == nil || blocks == nil {
				return false
			}
			s.keep(append(size, blocks...)...)
		case 0x21:
			label := s.take(1)
			blocks := s.blocks()
			if label == nil || blocks == nil {
				return false
			}
			if label[0] == 0xf9 || label[0] == 0xff && (bytes.HasPrefix(blocks, []byte("\x0bNETSCAPE2.0")) ||
				bytes.HasPrefix(blocks, []byte("\x0bANIMEXTS1.0"))) {
				s.keep(slices.Concat(kind, label, blocks)...)
				continue
			}
			s.note("comments")
		default:
			return false
		}
	}
}

// keepColours keeps a head and the table of colours that its flags announce.
func (s *stripper) keepColours(head []byte, flags byte) bool {
	s.keep(head...)
	if flags&0x80 == 0 {
		return true
	}
	table := s.take(3 << (flags&7 + 1))
	s.keep(table...)
	return table != nil
}

// blocks takes the blocks of a GIF up to the empty one, nil if it is missing.
func (s *stripper) blocks() []byte {
	for n := 0; n < len(s.in); n += 1 + int(s.in[n]) {
		if s.in[n] == 0 {
			return s.take(n + 1)
		}
	}
	return nil
}
