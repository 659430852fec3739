package naming

import (
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// maxFoldedMarks is how many marks on one letter Fold keeps. No language has as many, and from 30 on Unicode's
// normalization depends on where a text begins (UAX #15, "Stream-Safe Text Format").
const maxFoldedMarks = 20

// Fold makes texts comparable that differ only in case, accents, typography and forms of the same character.
// Profiles index folded text, so a change needs a migration that empties the index.
func Fold(s string) string {
	if isASCII(s) {
		return strings.ToLower(s)
	}
	var kept strings.Builder
	marks, whole := 0, norm.NFKD.String(s)
	for i, r := range whole {
		if isAccent(r) {
			continue
		}
		marks++
		if norm.NFKC.PropertiesString(whole[i:]).BoundaryBefore() {
			marks = 0
		}
		if marks <= maxFoldedMarks {
			kept.WriteRune(r)
		}
	}
	return substitutes.Replace(cases.Fold().String(norm.NFKC.String(kept.String())))
}

// Substitutes lists pairs of a character and what people type for it, where Unicode defines no decomposition.
var Substitutes = []string{"ł", "l", "ø", "o", "đ", "d", "ð", "d", "ħ", "h", "ŧ", "t", "ı", "i", "æ", "ae",
	"œ", "oe", "þ", "th", "ß", "ss", "ς", "σ", "’", "'", "‘", "'", "ʼ", "'", "ʻ", "'", "′", "'", "“", `"`, "”", `"`,
	"„", `"`, "‐", "-", "–", "-", "—", "-", "−", "-", "\u00ad", "", "\u200b", "", "\ufe0f", ""}

var substitutes = strings.NewReplacer(Substitutes...)

// Contains reports whether name contains the search text typed, after folding both.
func Contains(name, typed string) bool {
	return strings.Contains(Fold(name), Fold(strings.TrimSpace(typed)))
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= 0x80 })
}

// isAccent reports whether r is a mark that people often omit: the accents of Latin, Greek and Cyrillic, and
// the vowels of Hebrew and Arabic. Vowel signs of Indic scripts distinguish words, and are not included.
func isAccent(r rune) bool {
	combining := r >= 0x300 && r <= 0x36f
	hebrewVowel := r >= 0x591 && r <= 0x5c7 && unicode.Is(unicode.Mn, r)
	arabicVowel := (r >= 0x64b && r <= 0x65f) || r == 0x670
	return combining || hebrewVowel || arabicVowel
}
