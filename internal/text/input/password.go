package input

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Password returns the form of a password from which new keys are derived: decoded by Text, in Unicode NFC, with
// plain spaces and none at either end. Bytes that are no text stay unchanged. It never returns "" for another string.
func Password(s string) string {
	text, err := Text([]byte(s))
	if err != nil {
		return s
	}
	return normalize(string(text), s)
}

// normalize returns the normal form of the text that raw was decoded to, or raw if that form would lose something.
func normalize(text, raw string) string {
	if strings.ContainsRune(text, utf8.RuneError) { // decoding has replaced some bytes
		return raw
	}
	text = strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Zs, r) {
			return ' '
		}
		return r
	}, text))
	if text == "" {
		return raw
	}
	return norm.NFC.String(text)
}

// FirstLine returns the first line of a text that is not empty.
func FirstLine(text []byte) string {
	line, _, _ := strings.Cut(string(Lines(text)), "\n")
	return line
}
