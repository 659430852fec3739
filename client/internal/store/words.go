package store

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/internal/naming"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
)

// What is searched for may begin and end anywhere in a word, and languages without spaces have no words to
// begin with. So the index holds pieces: every character with the two that follow it in its word. A piece is
// cut short at the end of a word, and what is shorter than a piece is found as the beginning of one. The
// index says which messages have the pieces; whether they make the word is read in the text.

// pieceSize is the length of a piece in characters.
const pieceSize = 3

// wordsOf returns the words of a text, folded.
func wordsOf(text string) []string {
	return strings.FieldsFunc(naming.Fold(text), func(r rune) bool { return r == 0 || unicode.IsSpace(r) })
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
