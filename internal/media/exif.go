package media

import (
	"encoding/binary"
)

// exif notes what a block of EXIF says, from its TIFF header on.
func (s *stripper) exif(b []byte) {
	var order binary.ByteOrder = binary.LittleEndian
	if len(b) < 8 {
		return
	}
	if b[0] == 'M' {
		order = binary.BigEndian
	}
	at := int64(order.Uint32(b[4:]))
	if at+2 > int64(len(b)) {
		return
	}
	n := int(order.Uint16(b[at:]))
	for rows := b[at+2:]; n > 0 && len(rows) >= 12; n, rows = n-1, rows[12:] {
		switch order.Uint16(rows) {
		case 0x0112:
			if up := order.Uint16(rows[8:]); up >= 1 && up <= 8 {
				s.up = up
			}
		case 0x010f, 0x0110:
			s.note("the camera")
		case 0x0132, 0x8769:
			s.note("when it was taken")
		case 0x8825:
			s.note("where it was taken")
		default:
			s.note("other data")
		}
	}
}

// upright returns a block of EXIF that says only which side is up; nil if that needs no word.
func (s *stripper) upright() []byte {
	if s.up <= 1 {
		return nil
	}
	return append([]byte("MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00"),
		byte(s.up), 0, 0, 0, 0, 0, 0)
}
