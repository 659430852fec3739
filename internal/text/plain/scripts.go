package plain

import "unicode"

// JoinsWords reports whether r is a letter of a script that puts no space between words or, as Korean, before a
// particle. Next to one, a mark or a mention needs no space.
func JoinsWords(r rune) bool {
	const prolonged = 'ー' // Unicode assigns it to neither kana
	return r == prolonged || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai,
		unicode.Lao, unicode.Khmer, unicode.Myanmar, unicode.Tibetan)
}
