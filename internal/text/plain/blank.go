package plain

import "unicode"

// Blank reports whether nobody sees anything of a text: it is empty, or white space, or characters that are
// only there to change others.
func Blank(text string) bool {
	for _, r := range text {
		if !unicode.IsSpace(r) && r != '\u2800' && !unicode.In(r, unicode.Cc, unicode.Cf,
			unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector) {
			return false
		}
	}
	return true
}
