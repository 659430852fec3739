package media

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
)

const pngHead = "\x89PNG\r\n\x1a\n"

// pngKept are the chunks that change how a PNG looks.
const pngKept = "IHDR PLTE IDAT IEND tRNS gAMA cHRM sRGB iCCP sBIT bKGD pHYs acTL fcTL fdAT cICP mDCV cLLI"

func (s *stripper) png() bool {
	s.keep(s.take(len(pngHead))...)
	marked := false
	for {
		head := s.take(8)
		if head == nil {
			return false
		}
		body := s.take(int(binary.BigEndian.Uint32(head)) + 4) // and its checksum
		if body == nil {
			return false
		}
		name := string(head[4:])
		switch {
		case strings.Contains(pngKept, name) && !strings.Contains(name, " "):
			if up := s.upright(); name == "IDAT" && up != nil && !marked {
				s.pngChunk("eXIf", up)
				marked = true
			}
			s.keep(slices.Concat(head, body)...)
		case name == "eXIf":
			s.exif(body[:len(body)-4])
		case name == "tIME":
			s.note("when it was made")
		case strings.HasSuffix(name, "Xt"):
			s.note("comments")
		default:
			s.note("other data")
		}
		if name == "IEND" {
			return true
		}
	}
}

func (s *stripper) pngChunk(name string, body []byte) {
	s.out = binary.BigEndian.AppendUint32(s.out, uint32(len(body)))
	start := len(s.out)
	s.keep(append([]byte(name), body...)...)
	s.out = binary.BigEndian.AppendUint32(s.out, crc32.ChecksumIEEE(s.out[start:]))
}
