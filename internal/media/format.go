package media

import (
	"bytes"
	"strings"
)

// HeadSize is the number of leading bytes that identify a file's format.
const HeadSize = 400

// IsPicture reports whether Clean accepts the format of a file that begins with head.
func IsPicture(head []byte) bool { return kindOf(head) != "" }

// IsContainer reports whether Scrub accepts the format of a file that begins with head.
func IsContainer(head []byte) bool {
	return Unsupported(head) == "" && (isISO(head) || has(head, 0, "OggS") || IsWAV(head))
}

// IsWAV reports whether a file that begins with head is a WAV file.
func IsWAV(head []byte) bool { return has(head, 0, "RIFF") && has(head, 8, "WAVE") }

func has(b []byte, at int, magic string) bool {
	return len(b) >= at && bytes.HasPrefix(b[at:], []byte(magic))
}

func kindOf(b []byte) string {
	switch {
	case has(b, 0, "\xff\xd8\xff"):
		return "image/jpeg"
	case has(b, 0, pngHead):
		return "image/png"
	case has(b, 0, "GIF87a"), has(b, 0, "GIF89a"):
		return "image/gif"
	case has(b, 0, "RIFF") && has(b, 8, "WEBP"):
		return "image/webp"
	}
	return ""
}

// isISO recognizes the ISO base media format. Old QuickTime files have no ftyp box; the first byte of the size
// tells them from a text.
func isISO(b []byte) bool {
	if len(b) < 12 {
		return false
	}
	notText := b[0] < ' ' && b[0] != '\n' && b[0] != '\r' && b[0] != '\t'
	knownBox := strings.Contains("|ftyp|moov|mdat|wide|free|skip|styp|", "|"+string(b[4:8])+"|")
	return knownBox && (notText || has(b, 4, "mdat"))
}

// unsupported lists the media formats that can hold a location and cannot be cleaned.
var unsupported = []struct {
	at          int
	magic, name string
}{
	{0, "II*\x00", rawPicture}, {0, "MM\x00*", rawPicture}, {0, "II+\x00", rawPicture},
	{0, "MM\x00+", rawPicture}, {0, "IIRO\x08", rawPicture}, {0, "IIRS\x08", rawPicture},
	{0, "MMOR\x00", rawPicture}, {0, "IIU\x00", rawPicture}, {0, "FUJIFILMCCD-RAW", rawPicture},
	{0, "\x00MRM", rawPicture}, {6, "HEAPCCDR", rawPicture}, {4, "ftypcrx ", rawPicture},
	{0, "\x00\x00\x00\x0cJXL ", "a JPEG XL picture"}, {0, "\x00\x00\x00\x0cjP  ", "a JPEG 2000 picture"},
	{0, "II\xbc", "a JPEG XR picture"}, {0, "8BPS\x00", "a Photoshop picture"}, {0, "gimp xcf ", "a GIMP picture"},
	{0, "\x1a\x45\xdf\xa3", "a Matroska or WebM file"}, {8, "AVI LIST", "an AVI video"},
	{0, "FLV\x01", "a Flash video"}, {0, "\x30\x26\xb2\x75", "a Windows Media file"},
	{0, "\x00\x00\x01\xba", "an MPEG video"}, {0, "\x06\x0e\x2b\x34", "an MXF video"},
	{0, "ID3\x02", taggedSound}, {0, "ID3\x03", taggedSound}, {0, "ID3\x04", taggedSound},
	{0, "fLaC", "a FLAC file"}, {8, "AIFF", "an AIFF file"}, {8, "AIFC", "an AIFF file"},
	{0, "caff\x00", "a Core Audio file"}, {0, "RF64\xff", "an RF64 file"}, {0, "wvpk", "a WavPack file"},
}

const (
	rawPicture  = "a TIFF or raw picture"
	taggedSound = "a sound file with ID3 tags"
)

// Unsupported names the format of a file that begins with head, if it is a media format that can hold a
// location and cannot be cleaned. Otherwise it returns "".
func Unsupported(head []byte) string {
	for _, f := range unsupported {
		if has(head, f.at, f.magic) {
			return f.name
		}
	}
	// A transport stream has no signature but the first byte of each packet. Camcorders add four bytes.
	for _, at := range [][3]int{{0, 188, 376}, {4, 196, 388}} {
		if has(head, at[0], "G") && has(head, at[1], "G") && has(head, at[2], "G") && bytes.Contains(head, []byte{0}) {
			return "an MPEG video"
		}
	}
	return ""
}
