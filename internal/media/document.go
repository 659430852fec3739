package media

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/zlib"
	"encoding/ascii85"
	"encoding/hex"
	"io"
	"regexp"

	"github.com/starling-swarm/starling/internal/fault"
)

// Documents embed photos as they came from the camera. They are not cleaned, because that would need a writer for each format,
// and would break signatures. They are searched for the positions of photos instead.

const zipSignature = "PK\x03\x04"

// IsDocument reports whether CheckDocument accepts the format of a file that begins with head: PDF, RTF, or the ZIP and
// compound files that office programs write.
func IsDocument(head []byte) bool {
	text := bytes.TrimLeft(head, "\ufeff \r\n")
	return has(head, 0, zipSignature) || has(head, 0, "\xd0\xcf\x11\xe0") || has(text, 0, "%PDF-") || has(text, 0, `{\rtf`)
}

// CheckDocument looks for an embedded photo with a position. It cannot see into encrypted parts. Its work is proportional to
// size. Errors: Invalid (there is one, or the document needs more work); those of r.
func CheckDocument(r io.ReaderAt, size int64) error { return checkDocument(r, size, 4*size+512<<20) }

func checkDocument(r io.ReaderAt, size, budget int64) error {
	s := documentSearch{budget: budget}
	if archive := s.openArchive(r, size); archive != nil {
		s.searchArchive(archive, true)
	} else if err := s.searchBytes(io.NewSectionReader(r, 0, size), 0); err != nil {
		return err
	}
	switch {
	case s.found:
		return fault.New(fault.Invalid, "check document", "it contains a photo or video with its location")
	case s.budget < 0:
		return fault.New(fault.Invalid, "check document", "it has too many parts to look for photos in them")
	case s.unreadable:
		return fault.New(fault.Invalid, "check document", "it has a part that cannot be searched for a location")
	}
	return nil
}

// A documentSearch is the state of CheckDocument.
type documentSearch struct {
	budget     int64 // bytes that may still be examined
	found      bool
	unreadable bool      // a part that may be a photo or a document was not searched
	buffers    [2][]byte // by depth
}

func (s *documentSearch) done() bool { return s.found || s.budget < 0 }

const (
	// searchStep is how far searchBytes advances at a time, and lookahead how much more it sees. An EXIF segment has at
	// most 64 KiB, and twice that in hexadecimal.
	searchStep = 1 << 20
	lookahead  = 256 << 10
	// decoderCost is the work of starting to decompress, in bytes.
	decoderCost = 32 << 10
	// encodedCost is the work of decoding one byte of a picture in a PDF or RTF file, which may yield nothing.
	encodedCost = 4
)

// maxInnerArchive limits a ZIP file in another one, which is read into memory.
const maxInnerArchive = 32 << 20

// maxDirectory limits the list of a ZIP file's entries, which takes up to ten times its size in memory.
const maxDirectory = 16 << 20

// openArchive returns r as a ZIP file, or nil if it is none. Its entries can be read only about once in all, because they may
// share their data.
func (s *documentSearch) openArchive(r io.ReaderAt, size int64) *zip.Reader {
	limited := &archiveReader{r: r, left: maxDirectory, search: s}
	archive, _ := zip.NewReader(limited, size) // unsafe names are an error, but do not matter here
	limited.left = 2 * size
	return archive
}

// An archiveReader ends a search once it is asked for too many bytes.
type archiveReader struct {
	r      io.ReaderAt
	left   int64
	search *documentSearch
}

// ReadAt implements io.ReaderAt. Errors: io.ErrUnexpectedEOF (too many bytes), those of r.
func (a *archiveReader) ReadAt(b []byte, at int64) (int, error) {
	a.left -= int64(len(b))
	if a.left < 0 {
		a.search.budget = -1
		return 0, io.ErrUnexpectedEOF
	}
	return a.r.ReadAt(b, at)
}

// mayHavePosition matches the names of entries that count as unreadable if they are encrypted, or compressed in a rare way.
var mayHavePosition = regexp.MustCompile(`(?i)\.(jpe?g|png|webp|hei[cf]|tiff?|dng|mp4|mov|pdf|docx|xlsx|pptx|od[tspg])$`)

// searchArchive searches the pictures, videos and documents in a ZIP file. A damaged entry is searched as far as it can be read.
func (s *documentSearch) searchArchive(archive *zip.Reader, outermost bool) {
	for _, entry := range archive.File {
		s.budget -= 1024 + int64(min(entry.UncompressedSize64, decoderCost))
		if s.done() {
			return
		}
		contents, err := entry.Open()
		if isEncrypted := entry.Flags&1 != 0; err != nil || isEncrypted {
			s.unreadable = s.unreadable || mayHavePosition.MatchString(entry.Name)
			continue
		}
		in := bufio.NewReader(contents)
		switch head, _ := in.Peek(HeadSize); {
		case has(head, 0, zipSignature) && outermost && entry.UncompressedSize64 <= maxInnerArchive:
			s.searchInnerArchive(in)
		case has(head, 0, zipSignature):
			s.unreadable = s.unreadable || mayHavePosition.MatchString(entry.Name)
			_ = s.searchBytes(in, 0) // it finds the entries that are not compressed
		case IsPicture(head) || isISO(head) || Unsupported(head) == rawPicture || IsDocument(head):
			_ = s.searchBytes(in, 0)
		}
		_ = contents.Close()
	}
}

func (s *documentSearch) searchInnerArchive(r io.Reader) {
	b, _ := io.ReadAll(r) // package zip stops at the declared size
	s.budget -= int64(len(b))
	if archive := s.openArchive(bytes.NewReader(b), int64(len(b))); archive != nil {
		s.searchArchive(archive, false)
	}
}

// searchBytes searches a stream. At depth 0 it also searches the encoded pictures in it.
func (s *documentSearch) searchBytes(r io.Reader, depth int) error {
	if s.buffers[depth] == nil {
		s.buffers[depth] = make([]byte, searchStep+lookahead)
	}
	window, kept := s.buffers[depth], 0
	for !s.done() {
		n, err := io.ReadFull(r, window[kept:])
		s.budget -= int64(n)
		starts := searchStep
		if err != nil {
			starts = kept + n
		}
		s.searchWindow(window[:kept+n], starts, depth)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return nil
		}
		if err != nil {
			return err
		}
		kept = copy(window, window[searchStep:])
	}
	return nil
}

// positionSigns maps the beginnings of metadata to the function that looks for a position in it.
var positionSigns = map[string]func([]byte) bool{"II*\x00": exifHasPosition, "MM\x00*": exifHasPosition, "GPSLatitude": xmpPosition.Match,
	"\xa9xyz\x00": videoHasPosition, "quicktime.location.ISO6709": videoHasPosition, "loci\x00\x00\x00\x00": videoHasPosition}

var xmpPosition = regexp.MustCompile(`^GPSLatitude(?:=["']|>)[0,.-]{0,20}[1-9]`)

// videoHasPosition examines a box of MP4 that exists only to hold a position. Its sign can also occur by chance in compressed data, so
// the shortest needs the sign of a latitude behind it.
func videoHasPosition(b []byte) bool { return b[0] != 0xa9 || has(b, 8, "+") || has(b, 8, "-") }

// A pictureDecoder decodes the next picture in a document's bytes, or returns nil. used reports how many of them it has examined.
type pictureDecoder func([]byte) (picture io.Reader, used func() int)

// encodingSigns maps the words that can precede an encoded picture to its decoder.
var encodingSigns = map[string]pictureDecoder{"/DCTDecode": decodePDFStream, "/EmbeddedFile": decodePDFStream,
	`\jpegblip`: decodeRTFPicture}

// signCost is the work of examining one occurrence of a sign, in bytes.
const signCost = 4 << 10

// searchWindow examines the signs that begin in the first starts bytes of window.
func (s *documentSearch) searchWindow(window []byte, starts, depth int) {
	each := func(sign string, examine func(rest []byte)) {
		for at := 0; !s.done(); at += len(sign) {
			skipped := bytes.Index(window[at:], []byte(sign))
			at += skipped
			if skipped < 0 || at >= starts {
				return
			}
			s.budget -= signCost
			examine(window[at:])
		}
	}
	for sign, hasPosition := range positionSigns {
		each(sign, func(rest []byte) { s.found = hasPosition(rest) })
	}
	if depth > 0 {
		return
	}
	for sign, decode := range encodingSigns {
		each(sign, func(rest []byte) {
			if picture, used := decode(rest[:min(len(rest), lookahead)]); picture != nil {
				_ = s.searchBytes(io.LimitReader(picture, lookahead/2), depth+1) // it ends with an error where rest does
				s.budget -= decoderCost + encodedCost*int64(used())
			}
		})
	}
}

// decodePDFStream decodes the next stream in b if it is compressed, or a JPEG file in ASCII85.
func decodePDFStream(b []byte) (io.Reader, func() int) {
	at := bytes.Index(b[:min(len(b), signCost)], []byte("stream"))
	if at < 0 {
		return nil, nil
	}
	data := bytes.TrimLeft(b[at+len("stream"):], "\r\n")
	if has(data, 0, "s4I") {
		data, _, _ = bytes.Cut(data, []byte("~>"))
		return ascii85.NewDecoder(bytes.NewReader(data)), func() int { return len(data) }
	}
	compressed := bytes.NewReader(data)
	inflated, err := zlib.NewReader(compressed)
	if err != nil {
		return nil, nil
	}
	return inflated, func() int { return len(data) - compressed.Len() }
}

var hexJPEG = regexp.MustCompile(`ffd8ff|FFD8FF`)

// decodeRTFPicture decodes the next JPEG file in b, which has it in lines of hexadecimal digits.
func decodeRTFPicture(b []byte) (io.Reader, func() int) {
	start := hexJPEG.FindIndex(b[:min(len(b), signCost)])
	if start == nil {
		return nil, nil
	}
	digits, _, _ := bytes.Cut(b[start[0]:], []byte("}"))
	return hex.NewDecoder(bytes.NewReader(bytes.Join(bytes.Fields(digits), nil))), func() int { return len(digits) }
}
