// Package pasted finds IDs and links in text that people have copied from mail, chat programs and terminals.
package pasted

import (
	"regexp"
	"strings"
	"unicode"
)

// Clean returns an ID or a link as it was before somebody copied it out of a text: without white space, line
// breaks, marks of a quotation and characters that nobody sees, wherever they are, and without what stands
// around it. Of a web link, https://HOST/#LINK, only LINK remains. A name or a text is not to be read like this.
func Clean(s string) string {
	s = strings.Map(func(r rune) rune {
		if r == '>' || unicode.IsSpace(r) || !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, s)
	s = unwrapWebLink(strings.TrimLeftFunc(s, func(r rune) bool { return !isPlain(r) }))
	return strings.TrimRightFunc(s, isNotCoded)
}

// webLink matches the part of a web link before the link itself. Chat programs drop the scheme or add a query.
var webLink = regexp.MustCompile(`(?i)^(https?://)?[a-z0-9.-]+(:[0-9]+)?(/[^#]*)?#starling`)

// unescapeLink undoes the escaping that some programs apply to a fragment.
var unescapeLink = strings.NewReplacer("%3A", ":", "%3a", ":", "%2F", "/", "%2f", "/")

func unwrapWebLink(s string) string {
	if !webLink.MatchString(s) {
		return s
	}
	_, link, _ := strings.Cut(s, "#")
	return unescapeLink.Replace(link)
}

// ID is like Clean for an ID of hexadecimal digits, which it returns in lower case.
func ID(s string) string {
	return strings.ToLower(strings.TrimRight(Clean(s), "-_"))
}

// isPlain reports whether r is a letter or a digit as IDs and links have them.
func isPlain(r rune) bool {
	digit := '0' <= r && r <= '9'
	lower := 'a' <= r && r <= 'z'
	upper := 'A' <= r && r <= 'Z'
	return digit || lower || upper
}
