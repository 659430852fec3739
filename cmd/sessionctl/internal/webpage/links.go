package webpage

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

var webLink = regexp.MustCompile(`(?i)\bhttps?://[^\s\p{Z}\p{C}<>"“”«»，。、]+`)

var openers = map[rune]string{')': "(", ']': "[", '}': "{"}

// FindLinks returns the start and the end of each http or https link in text. Punctuation that follows a link
// is not part of it, unless it closes a bracket that the link opened.
func FindLinks(text string) (spans [][2]int) {
	for _, m := range webLink.FindAllStringIndex(text, -1) {
		link := text[m[0]:m[1]]
		surplus := map[rune]int{}
		for closer, opener := range openers {
			surplus[closer] = strings.Count(link, string(closer)) - strings.Count(link, opener)
		}
		for {
			last, size := utf8.DecodeLastRuneInString(link)
			if surplus[last]--; surplus[last] < 0 && !strings.ContainsRune(".,;:!?'’*…", last) {
				break
			}
			link = link[:len(link)-size]
		}
		if !strings.HasSuffix(link, "://") {
			spans = append(spans, [2]int{m[0], m[0] + len(link)})
		}
	}
	return spans
}
