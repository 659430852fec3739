package media

import (
	"hash/crc32"
	"slices"
	"strings"
)

const pngHead = "\x89PNG\r\n\x1a\n"

// pngKept lists the chunks that affect a PNG's appearance.
var pngKept = strings.Fields(
	"IHDR PLTE IDAT IEND tRNS gAMA cHRM sRGB iCCP sBIT bKGD pHYs acTL fcTL fdAT cICP mDCV cLLI")

func (s *stripper) png() bool {
	s.keep(s.take(len(pngHead)))
	for pixels := false; ; {
		head := s.take(8)
		if head == nil {
			s.pngChunk("IEND", nil)
			return pixels
		}
		name := string(head[4:])
		if name == "IEND" {
			s.take(4)
			s.pngChunk(name, nil)
			return true
		}
		body := s.take(int(be.Uint32(head)) + 4) // with its checksum
		if len(body) < 4 {
			return false
		}
		if name == "IDAT" && !pixels {
			if exif := s.look.exif(false); exif != nil {
				s.pngChunk("eXIf", exif)
			}
			pixels = true
		}
		switch {
		case slices.Contains(pngKept, name):
			s.keep(head, body)
		case name == "eXIf":
			s.look.readExif(body[:len(body)-4], &s.findings)
		case name == "tIME":
			s.note(foundTime)
		case strings.HasSuffix(name, "Xt"):
			s.note(foundComments)
		default:
			s.note(foundOther)
		}
	}
}

func (s *stripper) pngChunk(name string, body []byte) {
	s.out = be.AppendUint32(s.out, uint32(len(body)))
	start := len(s.out)
	s.keep([]byte(name), body)
	s.out = be.AppendUint32(s.out, crc32.ChecksumIEEE(s.out[start:]))
}
