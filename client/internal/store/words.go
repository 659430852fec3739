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

// A search term may begin and end anywhere in a word, and some languages have no spaces. The index therefore
// holds trigrams, called pieces: each character with the next two in its word. Pieces are truncated at the
// end of a word, and a shorter term matches as a prefix of a piece. The index yields candidates, which are
// then checked against their text.

// pieceSize is the length of a piece in characters.
const pieceSize = 3

// wordsOf returns the words of a text, folded.
func wordsOf(text string) []string {
	return strings.FieldsFunc(naming.Fold(text), func(r rune) bool { return r == 0 || unicode.IsSpace(r) })
}

// pieces returns the distinct pieces of a text; the index stores no counts.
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

// tokenizer is the FTS5 tokenizer that splits texts into pieces; matchOf splits queries. Indexed texts must
// always give the same pieces, so any change needs a migration that rebuilds the index.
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

// registerSearch registers the tokenizer that the text index needs on a connection.
func registerSearch(c *sqlite3.Conn) error {
	return fts5.RegisterCustom(c, func(api *fts5.API) error {
		return api.CreateTokenizer("pieces", func([]string) (fts5.Tokenizer, error) { return tokenizer{}, nil })
	})
}
