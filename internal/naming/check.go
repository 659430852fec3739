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
)

// Max is how many characters a name has at most. In UTF-8 that is up to 256 bytes.
const Max = 64

// maxMarks is how many accents one letter can have: a pile of them covers the lines around it.
const maxMarks = 4

// reserved are the keys of the words by which programs call the user.
var reserved = []string{Key("me"), Key("you")}

// idLike is what reads as the ID of an account or a group, or as the beginning of one.
var idLike = regexp.MustCompile(`^0[35][0-9A-Fa-f]{6,}…?$`)

// Check returns a name as it is kept: without space around it, and with one between words. op begins the
// error. Errors: Invalid, with what is wrong with the name.
func Check(op, name string) (string, error) {
	name = strings.Join(strings.Fields(name), " ")
	if why := wrong(name); why != "" {
		return "", fault.New(fault.Invalid, op, "the name %+q %s", name, why)
	}
	return name, nil
}

// Clean returns a name that others chose as it can be kept and shown: what cannot be seen, or is not what it
// seems, is a mark in its place, and a long name is cut. "" is what is no name: blank, or a word or an ID
// that stands for somebody else.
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
		if marks++; !unicode.Is(unicode.M, r) {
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

// wrong says what is wrong with a name; "" if nothing is.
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
	marks := maxMarks // none at the beginning: it would stand on what is printed before the name
	for _, r := range plain {
		if marks++; !unicode.Is(unicode.M, r) {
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

// visible reports whether a character of a name can be seen by itself.
func visible(r rune) bool { return precis.Nickname.Allowed().Contains(r) && !blank(r) }

// blank reports whether a character is none for people, though RFC 8266 allows it as a symbol: an empty
// Braille cell, an empty note, and the marks for what could not be shown.
func blank(r rune) bool { return r == '\u2800' || r == '\U0001D159' || r == '\uFFFC' || r == '\uFFFD' }

// mixes reports whether a word has letters of several of the alphabets that look like each other.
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

// unjoined returns a name without what only joins symbols to one emoji: RFC 8266 knows letters, and refuses
// them. The same characters anywhere else stay, and are refused.
func unjoined(name string) string {
	const joiner, emoji, keycap = '\u200D', '\uFE0F', '\u20E3'
	in := []rune(name)
	symbol := func(i int) bool { return i >= 0 && i < len(in) && unicode.IsSymbol(in[i]) }
	out := in[:0:0]
	for i, r := range in {
		switch {
		case r == emoji && (symbol(i-1) || i+1 < len(in) && in[i+1] == keycap):
		case r == joiner && (symbol(i-1) || i > 1 && in[i-1] == emoji && symbol(i-2)) && symbol(i+1):
		default:
			out = append(out, r)
		}
	}
	return string(out)
}

// Alike reports whether two names are the same, or look the same, in upper or lower case.
func Alike(a, b string) bool {
	return confusables.Confusable(unjoined(a), unjoined(b)) || Key(a) == Key(b)
}

// Key is the same for names that look the same in lower case.
func Key(name string) string { return confusables.Skeleton(folded(name)) }

// folded is a name as it is compared: case, width and the space around it do not count.
func folded(name string) string {
	if key, err := precis.Nickname.CompareKey(unjoined(name)); err == nil {
		return key
	}
	return strings.ToLower(name)
}
