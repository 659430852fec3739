package naming

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mtibben/confusables"
	"golang.org/x/text/secure/precis"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// Max is the maximum length of a name in characters. In UTF-8 that is up to 256 bytes.
const Max = 64

// maxMarks limits the combining marks on one letter. A tall stack would cover adjacent lines.
const maxMarks = 4

// reserved holds the keys of the names that programs use for the user.
var reserved = []string{Key("me"), Key("you")}

// idLike matches text that looks like an account or group ID, or a prefix of one.
var idLike = regexp.MustCompile(`^0[35][0-9A-Fa-f]{6,}…?$`)

// Check validates a name and returns its stored form, trimmed and with single spaces between words. op is the
// operation in the error. Errors: Invalid, with the reason.
func Check(op, name string) (string, error) {
	name = strings.Join(strings.Fields(name), " ")
	if why := wrong(name); why != "" {
		return "", fault.New(fault.Invalid, op, "the name %+q %s", name, why).Because(reason.BadName, "limit", Max)
	}
	return name, nil
}

// Clean sanitizes a name chosen by someone else, for storage and display. It replaces invisible and deceptive
// characters with U+FFFD and truncates a long name. It returns "" for a name that is blank, reserved or looks
// like an ID.
func Clean(name string) string {
	if name == "" {
		return ""
	}
	name = strings.Join(strings.Fields(strings.ToValidUTF8(name, "�")), " ")
	if wrong(name) == "" {
		return name
	}
	words := strings.Fields(name)
	for i, word := range words {
		words[i] = cleanWord(word)
	}
	name = strings.TrimLeftFunc(strings.Join(words, " "), func(r rune) bool {
		return strings.ContainsRune("#@- ", r) || unicode.Is(unicode.M, r)
	})
	if r := []rune(name); len(r) > Max {
		name = string(r[:Max-1]) + "…"
	}
	if strings.Trim(name, "� …") == "" || isReserved(name) || readsAsID(name) {
		return ""
	}
	return name
}

func cleanWord(word string) string {
	mixed, latin := mixes(word), unicode.Is(unicode.Latin, firstLetter(word))
	marks := 0
	var b strings.Builder
	for _, r := range unjoined(word) {
		marks++
		if !unicode.Is(unicode.M, r) {
			marks = 0
		}
		switch {
		case marks > maxMarks:
		case !visible(r), mixed && unicode.IsLetter(r) && unicode.Is(unicode.Latin, r) != latin:
			if !strings.HasSuffix(b.String(), "�") {
				b.WriteRune('�')
			}
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func firstLetter(word string) rune {
	for _, r := range word {
		if unicode.IsLetter(r) {
			return r
		}
	}
	return 0
}

// wrong returns the reason why a name is invalid, or "" if it is valid.
func wrong(name string) string {
	plain := unjoined(name)
	switch {
	case !utf8.ValidString(name):
		return "is not UTF-8"
	case name == "" || strings.TrimFunc(plain, func(r rune) bool { return !visible(r) || r == ' ' }) == "":
		return "is blank"
	case utf8.RuneCountInString(name) > Max:
		return "is too long: want 64 characters at most"
	case isReserved(name):
		return "is reserved for the user's own account"
	case strings.HasPrefix(name, "#") || strings.HasPrefix(name, "@") || strings.HasPrefix(name, "-"):
		return "cannot be typed as an argument: choose another first character"
	case readsAsID(name):
		return "looks like an ID or a link"
	}
	if _, err := precis.Nickname.String(plain); err != nil || strings.ContainsFunc(plain, blank) {
		return "contains invisible characters"
	}
	marks := maxMarks // reject a leading mark, which would attach to the preceding text
	for _, r := range plain {
		marks++
		if !unicode.Is(unicode.M, r) {
			marks = 0
		}
		if marks > maxMarks {
			return "contains accents that overlap the surrounding text"
		}
	}
	for _, word := range strings.Fields(name) {
		if mixes(word) {
			return "mixes look-alike letters from different scripts"
		}
	}
	return ""
}

func readsAsID(name string) bool {
	return idLike.MatchString(name) || strings.HasPrefix(strings.ToLower(name), "starling:")
}

func isReserved(name string) bool {
	return slices.Contains(reserved, confusables.Skeleton(unjoined(name))) ||
		slices.Contains(reserved, Key(name))
}

// visible reports whether r is allowed in a name and is visible on its own.
func visible(r rune) bool { return precis.Nickname.Allowed().Contains(r) && !blank(r) }

// blank reports whether r shows nothing meaningful although RFC 8266 allows it as a symbol: the empty Braille
// cell, the null notehead, and the replacement characters.
func blank(r rune) bool { return r == '\u2800' || r == '\U0001D159' || r == '\uFFFC' || r == '\uFFFD' }

// mixes reports whether a word has letters from more than one of the look-alike scripts.
func mixes(word string) bool {
	found := 0
	for _, script := range []*unicode.RangeTable{unicode.Latin, unicode.Cyrillic, unicode.Greek,
		unicode.Armenian, unicode.Cherokee, unicode.Coptic, unicode.Lisu} {
		if strings.ContainsFunc(word, func(r rune) bool { return unicode.Is(script, r) }) {
			found++
		}
	}
	return found > 1
}

// unjoined removes the joiners and variation selectors within emoji sequences, which RFC 8266 would reject. The
// same characters elsewhere are kept, and are rejected.
func unjoined(name string) string {
	const joiner, emoji, keycap = '\u200D', '\uFE0F', '\u20E3'
	in := []rune(name)
	symbol := func(i int) bool { return i >= 0 && i < len(in) && unicode.IsSymbol(in[i]) }
	out := in[:0:0]
	for i, r := range in {
		beforeKeycap := i+1 < len(in) && in[i+1] == keycap
		afterSelector := i > 1 && in[i-1] == emoji && symbol(i-2)
		selectsEmoji := r == emoji && (symbol(i-1) || beforeKeycap)
		joinsEmoji := r == joiner && (symbol(i-1) || afterSelector) && symbol(i+1)
		if !selectsEmoji && !joinsEmoji {
			out = append(out, r)
		}
	}
	return string(out)
}

// Alike reports whether two names are equal or confusable, ignoring case.
func Alike(a, b string) bool {
	return confusables.Confusable(unjoined(a), unjoined(b)) || Key(a) == Key(b)
}

// Key returns a comparison key that is equal for names that look the same in lower case.
func Key(name string) string { return confusables.Skeleton(folded(name)) }

// folded normalizes a name for comparison, ignoring case, width and surrounding space.
func folded(name string) string {
	if key, err := precis.Nickname.CompareKey(unjoined(name)); err == nil {
		return key
	}
	return strings.ToLower(name)
}
