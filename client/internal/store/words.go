package store

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// What is searched for may begin and end anywhere in a word, and languages without spaces have no words to
// begin with. So the index holds pieces: every character with the two that follow it in its word. A piece is
// cut short at the end of a word, and what is shorter than a piece is found as the beginning of one. The
// index says which messages have the pieces; whether they make the word is read in the text.

// pieceSize is the length of a piece in characters.
const pieceSize = 3

// maxMarks is how many marks on one letter count. No language has as many, and from 30 on Unicode's
// normalization depends on where a text begins (UAX #15, "Stream-Safe Text Format").
const maxMarks = 20

// Fold makes texts comparable that differ in case, accents and forms of the same character only.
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
		if marks++; norm.NFKC.PropertiesString(whole[i:]).BoundaryBefore() {
			marks = 0
		}
		if marks <= maxMarks {
			kept.WriteRune(r)
		}
	}
	return cases.Fold().String(norm.NFKC.String(kept.String()))
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= 0x80 })
}

// isAccent reports whether people leave a mark out when they are in a hurry: those of Latin, Greek and
// Cyrillic, and the vowels of Hebrew and Arabic. The vowels of Indian scripts make other words.
func isAccent(r rune) bool {
	return r >= 0x300 && r <= 0x36f || r >= 0x591 && r <= 0x5c7 && unicode.Is(unicode.Mn, r) ||
		r >= 0x64b && r <= 0x65f || r == 0x670
}

// wordsOf returns the words of a text, folded.
func wordsOf(text string) []string {
	return strings.FieldsFunc(Fold(text), func(r rune) bool { return r == 0 || unicode.IsSpace(r) })
}

// pieces returns the pieces of a text, each once: the index does not count them.
func pieces(text string) (out []string) {
	for _, word := range wordsOf(text) {
		for i := range word {
			end := i
			for range pieceSize {
				_, n := utf8.DecodeRuneInString(word[end:])
				end += n
			}
			out = append(out, word[i:end])
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// matchOf returns an FTS5 query for the messages that may have all words; "" for none.
func matchOf(words []string) string {
	var out []string
	for _, word := range words {
		w := []rune(word)
		if len(w) < pieceSize {
			out = append(out, quoted(word)+"*")
		}
		for ; len(w) >= pieceSize; w = w[1:] {
			out = append(out, quoted(string(w[:pieceSize])))
		}
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), " AND ")
}

func quoted(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }

// tokenizer is what FTS5 asks for the pieces of texts; those of queries come from matchOf. The texts that are
// in an index must always give the same pieces: whoever changes them adds a migration that rebuilds it.
type tokenizer struct{}

func (tokenizer) Tokenize(flags fts5.TokenizeFlag, text, _ string, emit fts5.TokenCallback) error {
	if flags&fts5.TOKENIZE_QUERY != 0 {
		return emit(0, text, 0, len(text))
	}
	for _, p := range pieces(text) {
		if err := emit(0, p, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

// registerSearch lets a connection use the index of texts.
func registerSearch(c *sqlite3.Conn) error {
	return fts5.RegisterCustom(c, func(api *fts5.API) error {
		return api.CreateTokenizer("pieces", func([]string) (fts5.Tokenizer, error) { return tokenizer{}, nil })
	})
}
