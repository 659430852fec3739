// Package plain makes untrusted text safe to print. It replaces terminal control sequences and invisible
// characters with visible marks, or with escapes in JSON.
//
// The package is pure.
package plain

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Mark stands for a character that is not shown.
const Mark = '�'

// Line returns s for a place within a line.
func Line(s string) string { return replaced(s, "", mark) }

// Text returns s with its tabs, and its line breaks as line feeds.
func Text(s string) string { return replaced(strings.ReplaceAll(s, "\r\n", "\n"), "\n\t", mark) }

// JSON returns a document that means the same, and in which everything can be seen.
func JSON(s string) string {
	return replaced(s, "\n\t", func(r rune) string {
		if r < 0x10000 {
			return fmt.Sprintf(`\u%04x`, r)
		}
		high, low := utf16.EncodeRune(r)
		return fmt.Sprintf(`\u%04x\u%04x`, high, low)
	})
}

func mark(rune) string { return string(Mark) }

// replaced returns s with instead of every character that is hidden and not in keep.
func replaced(s, keep string, instead func(rune) string) string {
	if strings.IndexFunc(s, func(r rune) bool { return hidden(r) || r == Mark }) < 0 {
		return s
	}
	in := []rune(s) // a byte that is no UTF-8 becomes a mark
	var b strings.Builder
	for i, r := range in {
		if hidden(r) && !strings.ContainsRune(keep, r) && !joins(in, i) {
			b.WriteString(instead(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// hidden reports whether a character is not drawn by itself: controls, what changes the direction of writing,
// what has no width, and line breaks by other names.
func hidden(r rune) bool {
	if r >= ' ' && r < 0x7f {
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector,
		unicode.Other_Default_Ignorable_Code_Point) && !unicode.Is(unicode.Prepended_Concatenation_Mark, r)
}

// joins reports whether the hidden character at i shapes its neighbours, as it does in emoji and in several
// scripts: it can be seen by what it does to them.
func joins(in []rune, i int) bool {
	at := func(i int) rune {
		if i < 0 || i >= len(in) {
			return ' '
		}
		return in[i]
	}
	const nonJoiner, joiner, asText, asEmoji, keycap = '\u200C', '\u200D', '\uFE0E', '\uFE0F', '\u20E3'
	before, after := at(i-1), at(i+1)
	emoji := unicode.IsSymbol(before) && before >= 0x80
	switch in[i] {
	case asText, asEmoji:
		return emoji || after == keycap || before == '‼' || before == '⁉'
	case joiner:
		afterSelector := before == asEmoji && unicode.IsSymbol(at(i-2))
		joinsEmoji := (emoji || afterSelector) && unicode.IsSymbol(after)
		joinsLetters := shaped(before) && (shaped(after) || after == ' ')
		return joinsEmoji || joinsLetters
	case nonJoiner:
		return shaped(before) && shaped(after)
	}
	return false
}

// shaped reports whether a character is there to be seen, and of a script whose letters change with their
// neighbours.
func shaped(r rune) bool {
	return r >= 0x0600 && (unicode.IsLetter(r) || unicode.IsMark(r)) && !hidden(r) && !unicode.In(r, unicode.Han,
		unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Latin, unicode.Greek, unicode.Cyrillic)
}
