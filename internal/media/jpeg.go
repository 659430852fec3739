package media

import (
	"bytes"
	"slices"
)

// JPEG markers, and the signatures of application segments.
const (
	soi, eoi, sos, com = 0xd8, 0xd9, 0xda, 0xfe
	app0, app1, app2   = 0xe0, 0xe1, 0xe2
	app14, app15       = 0xee, 0xef

	exifSignature = "Exif\x00\x00"
	xmpSignature  = "http://ns.adobe.com/xap/1.0/\x00"
	mpfSignature  = "MPF\x00"
)

// segment returns a marker segment. The parts must fit its 16-bit length.
func segment(marker byte, signature string, body []byte) []byte {
	head := be.AppendUint16([]byte{0xff, marker}, uint16(2+len(signature)+len(body)))
	return slices.Concat(head, []byte(signature), body)
}

func (s *stripper) jpeg() bool {
	if !s.segments() {
		return false
	}
	gainMap := s.takeGainMap()
	var added []byte
	if exif := s.look.exif(gainMap != nil); exif != nil {
		added = segment(app1, exifSignature, exif)
	}
	if gainMap != nil && s.gain != nil {
		added = append(added, segment(app1, xmpSignature, s.gain.packet(len(gainMap)))...)
	}
	at := s.afterJFIF()
	if gainMap != nil {
		size := len(s.out) + len(added) + len(pictureIndex(0, 0, 0))
		added = append(added, pictureIndex(at+len(added), size, len(gainMap))...)
	}
	s.out = append(slices.Insert(s.out, at, added...), gainMap...)
	return true
}

// afterJFIF returns the offset in out at which application segments can be added.
func (s *stripper) afterJFIF() int {
	if has(s.out, 2, "\xff\xe0") {
		return 4 + int(be.Uint16(s.out[4:]))
	}
	return 2
}

// segments copies one picture, up to its end marker.
func (s *stripper) segments() bool {
	s.keep(s.take(2))
	for scanned := false; ; {
		s.take(nextMarker(s.in))
		m := s.take(2)
		switch {
		case m == nil && !scanned:
			return false
		case m == nil || m[1] == eoi:
			s.keep([]byte{0xff, eoi})
			return true
		case m[1] == 0x01 || m[1] == soi: // they have no length
			continue
		case len(s.in) < 2:
			return false
		}
		size := s.take(2)
		body := s.take(int(be.Uint16(size)) - 2)
		if body == nil {
			return false
		}
		if m[1] == app0 && has(body, 0, "JFIF\x00") && len(body) >= 14 {
			s.keep(segment(app0, string(body[:12]), []byte{0, 0})) // without a thumbnail
		} else if s.needs(m[1], body) {
			s.keep(m, size, body)
		}
		if m[1] == sos {
			scanned = true
			s.keep(s.take(nextMarker(s.in)))
		}
	}
}

// nextMarker returns the offset of the next marker that cannot be part of coded pixels, or len(b).
func nextMarker(b []byte) int {
	for i := 0; ; i++ {
		n := bytes.IndexByte(b[i:], 0xff)
		if i += n; n < 0 || i+1 == len(b) {
			return len(b)
		}
		if m := b[i+1]; m != 0 && m != 0xff && (m < 0xd0 || m > 0xd7) {
			return i
		}
	}
}

// needs reports whether a segment is kept as it is.
func (s *stripper) needs(marker byte, body []byte) bool {
	switch {
	case marker >= 0xc0 && marker <= 0xc2:
		if s.frame == nil { // the decoder allocates for the first, and only then refuses another
			s.frame, s.progressive = body, marker == 0xc2
		}
		return true
	case marker == com:
		s.note(foundComments)
	case marker < app0 || marker > app15:
		return true
	case marker == app1 && has(body, 0, exifSignature):
		s.look.readExif(body[len(exifSignature):], &s.findings)
	case marker == app1 && has(body, 0, xmpSignature):
		if props := readXMP(body[len(xmpSignature):], &s.findings); props != nil {
			s.gain = props
		}
	case marker == app2 && has(body, 0, mpfSignature):
		s.multiPicture = true
	case marker == app2 && has(body, 0, "urn:iso:std:iso:ts:21496:-1\x00"):
		s.isoGain = true
		return true
	case marker == app2 && has(body, 0, "ICC_PROFILE\x00"), marker == app14 && has(body, 0, "Adobe"):
		return true
	default:
		s.note(foundOther)
	}
	return false
}

// takeGainMap returns the cleaned HDR gain map among the pictures that follow the first, or nil. The others,
// such as previews, can show what was cropped.
func (s *stripper) takeGainMap() []byte {
	if !s.multiPicture && s.gain == nil {
		return nil
	}
	for rest, tries := s.in, 8; tries > 0; tries-- {
		at := bytes.Index(rest, []byte{0xff, soi, 0xff})
		if at < 0 {
			break
		}
		next := stripper{in: rest[at:]}
		if !next.segments() {
			break
		}
		rest = next.in
		if !next.isoGain && !next.gain.isGainMap() {
			continue
		}
		if next.gain != nil {
			next.out = slices.Insert(next.out, next.afterJFIF(), segment(app1, xmpSignature, next.gain.packet(0))...)
		}
		for _, what := range next.findings {
			s.note(what)
		}
		s.in = rest
		return next.out
	}
	return nil
}

// pictureIndex returns the segment of CIPA DC-007 that lists two pictures. at is its own offset in the file.
func pictureIndex(at, firstSize, secondSize int) []byte {
	const primary = 0x030000
	var entries []byte
	for _, n := range []int{primary, firstSize, 0, 0, 0, secondSize, firstSize - (at + 4 + len(mpfSignature)), 0} {
		entries = be.AppendUint32(entries, uint32(n))
	}
	return segment(app2, mpfSignature, appendDirectory([]byte(tiffHeader), []field{
		{tag: 0xb000, kind: typeBytes, value: []byte("0100")},
		{tag: 0xb001, kind: typeLong, value: []byte{0, 0, 0, 2}},
		{tag: 0xb002, kind: typeBytes, value: entries}}))
}
