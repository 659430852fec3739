// Package input reads what people type and save: text files, passwords, times, durations and sizes. Every
// command and interface uses these parsers, so that all accept the same spellings.
package input

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"

	"github.com/starling-swarm/starling/internal/fault"
)

const bom = "\ufeff"

var utf16 = xunicode.UTF16(xunicode.LittleEndian, xunicode.UseBOM)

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
	bound := fmt.Sprintf("%d KiB", limit>>10)
	if limit >= 1<<20 {
		bound = fmt.Sprintf("%d MiB", limit>>20)
	}
	return nil, fault.New(fault.Invalid, "", "it is larger than %s", bound)
}

// ReadFile returns a text file of at most limit bytes, decoded by Text. Errors: Invalid (too large), those of
// package os.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := ReadAll(f, 0, limit)
	if _, tooLarge := err.(*fault.Error); tooLarge {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return Text(b), err
}

// Text returns b as UTF-8 without a byte order mark. It understands what editors and shells on Windows save:
// UTF-16 with a byte order mark, and Windows-1252.
func Text(b []byte) []byte {
	switch {
	case bytes.HasPrefix(b, []byte("\xff\xfe")), bytes.HasPrefix(b, []byte("\xfe\xff")):
		b, _ = utf16.NewDecoder().Bytes(b) // both decoders replace what is invalid
	case !utf8.Valid(b):
		b, _ = charmap.Windows1252.NewDecoder().Bytes(b)
	}
	return bytes.TrimPrefix(b, []byte(bom))
}

// Prose returns the output of a program or a file as the text of a message: decoded by Text, with line feeds, and without
// the last one. Data that is no text is returned unchanged, for the caller to refuse.
func Prose(b []byte) string {
	text := Text(b)
	if bytes.IndexByte(text, 0) >= 0 {
		return string(b)
	}
	return strings.TrimSuffix(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n")
}

// Lines returns b, decoded by Text, with every kind of line break as \n and no space around any line. It is
// for formats in which indentation means nothing.
func Lines(b []byte) []byte {
	var out []byte
	for line := range bytes.FieldsFuncSeq(Text(b), func(r rune) bool { return r == '\n' || r == '\r' }) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}

// Password returns the form of a password from which keys are derived: decoded by Text, in Unicode NFC, with
// plain spaces and none at either end. It never returns "" for another string.
func Password(s string) string {
	text := string(Text([]byte(s)))
	if strings.ContainsRune(text, utf8.RuneError) { // random bytes: decoding has lost some
		return s
	}
	text = strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Zs, r) {
			return ' '
		}
		return r
	}, text))
	if text == "" {
		return s
	}
	return norm.NFC.String(text)
}

// Spellings returns the forms to try for a password, Password(s) first. Releases that did not normalize
// passwords derived keys from the bytes as they were typed or saved.
func Spellings(s string) (all []string) {
	p := Password(s)
	wide, _ := utf16.NewEncoder().String(p + "\r\n") // as PowerShell saves it
	for _, form := range []string{p, s, bom + p, norm.NFD.String(p), wide} {
		if form != "" && !slices.Contains(all, form) {
			all = append(all, form)
		}
	}
	return all
}
