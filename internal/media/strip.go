package media

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
)

// MaxPicture is the largest picture that is read, in bytes.
const MaxPicture = 64 << 20

// Cleaned is a picture without what its pixels do not need.
type Cleaned struct {
	Data  []byte
	Type  string   // media type
	Found []string // what was taken out, in words: "where it was taken"
}

// IsPicture reports whether a file that begins so is of a kind that Clean takes.
func IsPicture(begin []byte) bool { return kindOf(begin) != "" }

func kindOf(b []byte) string {
	switch {
	case bytes.HasPrefix(b, []byte{0xff, 0xd8, 0xff}):
		return "image/jpeg"
	case bytes.HasPrefix(b, []byte(pngHead)):
		return "image/png"
	case bytes.HasPrefix(b, []byte("GIF87a")), bytes.HasPrefix(b, []byte("GIF89a")):
		return "image/gif"
	case len(b) >= 12 && string(b[:4]) == "RIFF" && string(b[8:12]) == "WEBP":
		return "image/webp"
	}
	return ""
}

// Talks returns what a file that begins so is, in words, if its kind can say where and with what it was made
// and Clean does not take it; "" for any other.
func Talks(begin []byte) string {
	switch {
	case bytes.HasPrefix(begin, []byte("II*\x00")), bytes.HasPrefix(begin, []byte("MM\x00*")):
		return "a TIFF or a raw picture"
	case bytes.HasPrefix(begin, []byte("\x1a\x45\xdf\xa3")):
		return "a video"
	case len(begin) < 12 || string(begin[4:8]) != "ftyp":
		return ""
	}
	switch string(begin[8:12]) {
	case "heic", "heix", "heim", "heis", "hevc", "mif1", "msf1", "avif":
		return "a HEIC or AVIF picture"
	case "M4A ", "M4B ":
		return ""
	}
	return "a video"
}

// Clean takes metadata, comments and trailing bytes out of a JPEG, PNG, GIF or WebP. Pixels, colours and
// animation stay as they are, byte for byte, and so does which side is up. Errors: Invalid (no such picture,
// or a malformed one).
func Clean(b []byte) (Cleaned, error) {
	s := stripper{in: b, out: make([]byte, 0, len(b))}
	kind := kindOf(b)
	strip := map[string]func() bool{"image/jpeg": s.jpeg, "image/png": s.png, "image/gif": s.gif,
		"image/webp": s.webp}[kind]
	if strip == nil || len(b) > MaxPicture || !strip() {
		return Cleaned{}, fault.New(fault.Invalid, "clean picture", "not a complete JPEG, PNG, GIF or WebP "+
			"file of at most %d MB", MaxPicture>>20)
	}
	if len(s.in) > 0 {
		s.note("trailing data")
	}
	return Cleaned{Data: s.out, Type: kind, Found: s.found}, nil
}

// stripper moves what stays from in to out.
type stripper struct {
	in, out []byte
	found   []string
	up      uint16 // orientation, 1 to 8 as EXIF has it; 0: not said
}

func (s *stripper) note(what string) {
	if !slices.Contains(s.found, what) {
		s.found = append(s.found, what)
	}
}

// take returns the next n bytes, nil if there are fewer.
func (s *stripper) take(n int) []byte {
	if n < 0 || n > len(s.in) {
		return nil
	}
	b := s.in[:n:n]
	s.in = s.in[n:]
	return b
}

func (s *stripper) keep(b ...byte) { s.out = append(s.out, b...) }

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
