package webpage

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var scheme = regexp.MustCompile(`(?i)\bhttps?://`)

// FindLinks returns the start and the end of each http or https link in text. Punctuation that follows a link
// is not part of it, unless it closes a bracket that the link opened.
func FindLinks(text string) (spans [][2]int) {
	done := 0
	for _, m := range scheme.FindAllStringIndex(text, -1) {
		if m[0] < done {
			continue
		}
		done = m[1] + extent(text[m[1]:])
		if link := trim(text[m[0]:done]); !strings.HasSuffix(link, "://") {
			spans = append(spans, [2]int{m[0], m[0] + len(link)})
		}
	}
	return spans
}

// extent returns the length of the part of text that can belong to a link.
func extent(text string) int {
	depth := 0
	for i, r := range text {
		switch r {
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			// Scripts without spaces go on directly after the bracket around a link.
			if depth--; depth < 0 && i+1 < len(text) && text[i+1] >= utf8.RuneSelf {
				return i
			}
		}
		if endsLink(r) {
			return i
		}
	}
	return len(text)
}

// endsLink reports whether r is in no link. Beyond ASCII that includes brackets, quotation marks and the punctuation
// of sentences, which no space need follow. Dashes, middle dots and apostrophes occur in the titles of pages.
func endsLink(r rune) bool {
	if unicode.In(r, unicode.Z, unicode.C) || strings.ContainsRune(`<>"…`, r) {
		return true
	}
	return r >= utf8.RuneSelf && r != '’' &&
		unicode.In(r, unicode.Ps, unicode.Pe, unicode.Pi, unicode.Pf, unicode.Terminal_Punctuation)
}

var openers = map[rune]string{')': "(", ']': "[", '}': "{"}

// trim removes the punctuation at the end of a link.
func trim(link string) string {
	surplus := map[rune]int{}
	for closer, opener := range openers {
		surplus[closer] = strings.Count(link, string(closer)) - strings.Count(link, opener)
	}
	for {
		last, size := utf8.DecodeLastRuneInString(link)
		if surplus[last]--; surplus[last] < 0 && !strings.ContainsRune(".,;:!?'’*", last) {
			return link
		}
		link = link[:len(link)-size]
	}
}
