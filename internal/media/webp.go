package media

import (
	"bytes"
	"image/jpeg"
	"slices"
)

// webpKept lists the chunks that affect a WebP's appearance.
var webpKept = []string{"VP8 ", "VP8L", "VP8X", "ANIM", "ANMF", "ALPH", "ICCP"}

// Flags of the VP8X chunk.
const webpAnimated, webpXMP, webpExif, webpAlpha = 0x02, 0x04, 0x08, 0x10

// takeChunk takes a RIFF chunk. The last one may lack its padding.
func (s *stripper) takeChunk() (name string, body []byte, ok bool) {
	head := s.take(8)
	if head == nil {
		return "", nil, false
	}
	body = s.take(int(le.Uint32(head[4:])))
	s.take(len(body) & 1)
	return string(head[:4]), body, body != nil
}

func (s *stripper) keepChunk(name string, body []byte) {
	s.keep(le.AppendUint32([]byte(name), uint32(len(body))), body, make([]byte, len(body)&1))
}

func (s *stripper) webp() bool {
	head := s.take(12)
	size := int64(le.Uint32(head[4:])) - 4
	if size < 0 || size > int64(len(s.in))+1 {
		return false
	}
	size = min(size, int64(len(s.in)))
	trailer := s.in[size:]
	s.in = s.in[:size]
	s.keep(head)
	flags := -1 // their offset in out
	for len(s.in) > 0 {
		switch name, body, ok := s.takeChunk(); {
		case !ok:
			return false
		case slices.Contains(webpKept, name):
			if name == "VP8X" && len(body) > 0 {
				flags = len(s.out) + 8
			}
			s.keepChunk(name, body)
		case name == "EXIF":
			s.look.readExif(bytes.TrimPrefix(body, []byte(exifSignature)), &s.findings)
		default:
			s.note(foundOther)
		}
	}
	if flags >= 0 {
		s.out[flags] &^= webpXMP | webpExif
		if exif := s.look.exif(false); exif != nil {
			s.out[flags] |= webpExif
			s.keepChunk("EXIF", exif)
		}
	}
	le.PutUint32(s.out[4:], uint32(len(s.out)-8))
	s.in = trailer
	return true
}

// firstFrame returns the first frame of a WebP as a still picture, which is all that the decoder supports. It
// returns nil if there is none.
func firstFrame(b []byte) []byte {
	const frameHeader = 16
	var alpha []byte
	for in := (stripper{in: b[12:]}); ; {
		switch name, body, ok := in.takeChunk(); {
		case !ok:
			return nil
		case name == "ANMF" && len(body) >= frameHeader:
			in.in = body[frameHeader:]
		case name == "ALPH":
			alpha = body
		case name == "VP8L" || name == "VP8 " && len(body) >= 10:
			still := stripper{out: []byte("RIFF....WEBP")}
			if alpha != nil && name == "VP8 " {
				w, h := le.Uint16(body[6:])&0x3fff-1, le.Uint16(body[8:])&0x3fff-1
				still.keepChunk("VP8X", []byte{webpAlpha, 0, 0, 0, byte(w), byte(w >> 8), 0, byte(h), byte(h >> 8), 0})
				still.keepChunk("ALPH", alpha)
			}
			still.keepChunk(name, body)
			le.PutUint32(still.out[4:], uint32(len(still.out)-8))
			return still.out
		}
	}
}

// MayBeTurned reports whether a file that begins with head is a still WebP with EXIF data. Most browsers ignore its orientation.
func MayBeTurned(head []byte) bool {
	return has(head, 8, "WEBPVP8X") && len(head) > 20 && head[20]&(webpExif|webpAnimated) == webpExif
}

// Limits of Upright, which runs for a picture from anybody, also on a phone.
const (
	uprightSide   = 2560
	uprightPixels = 26 << 20
)

// Upright returns a JPEG of a picture that has an orientation. It returns nil for another one, and for one that is too large.
func Upright(b []byte) []byte {
	p, ok := inspect(b)
	if !ok || p.orientation <= 1 {
		return nil
	}
	img, err := p.decode(uprightSide, uprightPixels)
	var out bytes.Buffer
	if err != nil || jpeg.Encode(&out, img, &jpeg.Options{Quality: 90}) != nil {
		return nil
	}
	return out.Bytes()
}
