// Package input reads what people type and save: text files, passwords, times, durations and sizes. Every
// command and interface uses these parsers, so that all accept the same spellings.
package input

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/dustin/go-humanize"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/starling-swarm/starling/internal/fault"
)

// ReadAll reads at most limit bytes. size is the expected length, or 0 if it is unknown; if it is over the
// limit, nothing is read. Errors: Invalid (too large), those of r.
func ReadAll(r io.Reader, size, limit int64) ([]byte, error) {
	var b bytes.Buffer
	if size <= limit {
		b.Grow(int(size) + bytes.MinRead)
		if _, err := b.ReadFrom(io.LimitReader(r, limit+1)); err != nil || int64(b.Len()) <= limit {
			return b.Bytes(), err
		}
	}
	return nil, fault.New(fault.Invalid, "", "it is larger than %s", humanize.IBytes(uint64(limit)))
}

// ReadFile returns a text file of at most limit bytes, decoded by Text. Its errors name the file. Errors: Invalid
// (too large, or no text), those of package os.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := ReadAll(f, 0, limit)
	if err == nil {
		b, err = Text(b)
	}
	if _, invalid := err.(*fault.Error); invalid {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, err
}

// Text returns b as UTF-8 without a byte order mark. b is UTF-8, or UTF-16 with a byte order mark. Other encodings
// are refused, because a guess would misread other alphabets. Errors: Invalid.
func Text(b []byte) ([]byte, error) {
	text, _, err := transform.Bytes(transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator), b)
	// No text has a NUL, but UTF-16 without a mark has many, and is often valid UTF-8.
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil, fault.New(fault.Invalid, "", "it is not UTF-8 text: save it with the encoding UTF-8")
	}
	return text, nil
}

// Prose returns the output of a program or a file as the text of a message: decoded by Text, with line feeds, and without
// the last one. Errors: Invalid.
func Prose(b []byte) (string, error) {
	text, err := Text(b)
	return strings.TrimSuffix(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n"), err
}

// Lines returns text with every kind of line break as \n, no empty lines, and no space around any line. It is
// for formats in which indentation means nothing.
func Lines(text []byte) []byte {
	var out []byte
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}
