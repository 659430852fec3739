package naming

import (
	"strings"
	"unicode"
)

// Spoken formats a name for use within a program's messages: a single word unchanged, anything else in quotes.
// This keeps a chosen name from passing for the program's own text.
func Spoken(name string) string {
	between := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsMark(r) && !unicode.IsDigit(r) &&
			!strings.ContainsRune("-_'’…", r)
	}
	if name != "" && !strings.ContainsFunc(name, between) {
		return name
	}
	return "“" + strings.NewReplacer("“", "'", "”", "'").Replace(name) + "”"
}
