package media

func (s *stripper) gif() bool {
	const image, extension, trailer = 0x2c, 0x21, 0x3b
	head := s.take(13)
	if head == nil || !s.keepColours(head, head[10]) {
		return false
	}
	for pixels := false; ; {
		switch kind := s.take(1); {
		case kind == nil || kind[0] != image && kind[0] != extension: // browsers stop here too
			s.keep([]byte{trailer})
			return pixels
		case kind[0] == image:
			descriptor := s.take(9)
			s.keep(kind)
			if descriptor == nil || !s.keepColours(descriptor, descriptor[8]) {
				return false
			}
			size, blocks := s.take(1), s.blocks()
			if size == nil || blocks == nil {
				return false
			}
			s.keep(size, blocks)
			pixels = true
		default:
			label, blocks := s.take(1), s.blocks()
			if label == nil || blocks == nil {
				return false
			}
			if affectsDisplay(label[0], blocks) {
				s.keep(kind, label, blocks)
			} else {
				s.note(foundComments)
			}
		}
	}
}

// affectsDisplay reports whether a GIF extension controls the frames, the looping or the colours.
func affectsDisplay(label byte, blocks []byte) bool {
	const graphicControl, application = 0xf9, 0xff
	if label == application {
		return has(blocks, 0, "\x0bNETSCAPE2.0") || has(blocks, 0, "\x0bANIMEXTS1.0") || has(blocks, 0, "\x0bICCRGBG1012")
	}
	return label == graphicControl
}

// keepColours keeps a header and the colour table that its flags announce.
func (s *stripper) keepColours(head []byte, flags byte) bool {
	s.keep(head)
	if flags&0x80 == 0 {
		return true
	}
	table := s.take(3 << (flags&7 + 1))
	s.keep(table)
	return table != nil
}

// blocks takes data blocks up to the empty one. It returns nil if that is missing.
func (s *stripper) blocks() []byte {
	for n := 0; n < len(s.in); n += 1 + int(s.in[n]) {
		if s.in[n] == 0 {
			return s.take(n + 1)
		}
	}
	return nil
}
