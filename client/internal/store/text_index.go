package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"strings"
	"unicode"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"

	"github.com/starling-swarm/starling/internal/text/naming"
)

// The text index is ordered by message, not by term. An inverted index spreads each message over dozens of pages
// and repeats terms in its keys, so that erasing a few messages rewrites most of it.
//
// A block is blockSize consecutive seqs. The index has the folded words of a block's messages, a line for each,
// and a Bloom filter of them, with which a search skips most blocks. Triggers delete both when a text of the block
// changes, so the index never has anything but live texts. Such a block is stale: searches read its messages until
// IndexTexts has indexed it again. They also read the messages after messages_text_upto, which is the end of a block.

// blockSize is 64 so that a set of a block's messages is a uint64. The triggers repeat it.
const blockSize = 64

// textIndex creates the index. Salvage skips the tables whose names begin with messages_text.
const textIndex = `
CREATE TABLE messages_text_words (block INTEGER PRIMARY KEY, words BLOB NOT NULL);
CREATE TABLE messages_text_filters (block INTEGER PRIMARY KEY, filter BLOB); -- NULL: stale
CREATE INDEX messages_text_stale ON messages_text_filters (block) WHERE filter IS NULL;
CREATE TRIGGER messages_text_update AFTER UPDATE OF text ON messages
  WHEN old.text <> new.text AND old.seq <= (SELECT seq FROM messages_text_upto) BEGIN` + staleBlock + `END;
CREATE TRIGGER messages_text_delete AFTER DELETE ON messages
  WHEN old.seq <= (SELECT seq FROM messages_text_upto) BEGIN` + staleBlock + `END;
CREATE TRIGGER messages_text_insert AFTER INSERT ON messages
  WHEN new.seq <= (SELECT seq FROM messages_text_upto) BEGIN
  DELETE FROM messages_text_words WHERE block = new.seq / 64;
  INSERT INTO messages_text_filters (block) VALUES (new.seq / 64) ON CONFLICT DO UPDATE SET filter = NULL;
END;
`

const staleBlock = `
  DELETE FROM messages_text_words WHERE block = old.seq / 64;
  UPDATE messages_text_filters SET filter = NULL WHERE block = old.seq / 64;
`

// schema29 replaces the FTS5 index. The new one is built in the background.
const schema29 = `
DROP TRIGGER messages_text_update;
DROP TRIGGER messages_text_delete;
DROP TABLE messages_text;
UPDATE messages_text_upto SET seq = 0;
` + textIndex

// firstWithoutFTS is the first schema that has no FTS5 table.
const firstWithoutFTS = 29

// registerFTS lets a connection migrate and drop the FTS5 table of earlier schemas, without indexing anything.
func registerFTS(c *sqlite3.Conn) error {
	return fts5.RegisterCustom(c, func(api *fts5.API) error {
		return api.CreateTokenizer("pieces", func([]string) (fts5.Tokenizer, error) { return noTokens{}, nil })
	})
}

type noTokens struct{}

func (noTokens) Tokenize(fts5.TokenizeFlag, string, string, fts5.TokenCallback) error { return nil }

// wordsOf returns the words of a text, folded. Any change to its result needs a migration that empties the index.
func wordsOf(text string) []string {
	return strings.FieldsFunc(naming.Fold(text), func(r rune) bool { return r == 0 || unicode.IsSpace(r) })
}

// filter is a Bloom filter of the pieces of some words. A search term may begin and end anywhere in a word, and
// some languages have no spaces, so a piece is any pieceSize consecutive bytes.
type filter []byte

const (
	pieceSize   = 4
	filterRatio = 6 // bytes of words for each byte of their filter
)

// places returns the two bits of the piece at the start of b.
func (f filter) places(b []byte) [2]uint64 {
	hash := uint64(binary.LittleEndian.Uint32(b)) * 0x9e3779b97f4a7c15
	hash = (hash ^ hash>>32) * 0xd6e8feb86659fd93
	size := 8 * uint64(len(f))
	return [2]uint64{(hash >> 32) * size >> 32, (hash & math.MaxUint32) * size >> 32}
}

// filterOf returns the filter of words that are separated by spaces and line breaks.
func filterOf(words []byte) filter {
	f := make(filter, 1+len(words)/filterRatio)
	for word := range bytes.FieldsSeq(words) {
		for ; len(word) >= pieceSize; word = word[1:] {
			for _, bit := range f.places(word) {
				f[bit/8] |= 1 << (bit % 8)
			}
		}
	}
	return f
}

// mayHave reports whether each term can be part of one of the filter's words.
func (f filter) mayHave(terms [][]byte) bool {
	for _, term := range terms {
		for ; len(term) >= pieceSize; term = term[1:] {
			for _, bit := range f.places(term) {
				if f[bit/8]&(1<<(bit%8)) == 0 {
					return false
				}
			}
		}
	}
	return true
}

// linesWith returns the set of the lines that contain all terms, of which there is at least one.
func linesWith(words []byte, terms [][]byte) uint64 {
	all := uint64(math.MaxUint64)
	for _, term := range terms {
		var found uint64
		for line, rest := 0, words; ; {
			at := bytes.Index(rest, term)
			if at < 0 {
				break
			}
			line += bytes.Count(rest[:at], []byte("\n"))
			found |= 1 << line
			_, rest, _ = bytes.Cut(rest[at:], []byte("\n"))
			line++
		}
		all &= found
		if all == 0 {
			break
		}
	}
	return all
}

// eachHit calls f, in descending order and until it returns false, with the ranges of seqs up to
// messages_text_upto whose texts may have all words. Unless among is nil, it has the set of each block's messages that
// are of interest.
func (tx *Tx) eachHit(words []string, among map[int64]uint64, f func(first, last int64) bool) {
	var terms [][]byte
	for _, word := range words {
		terms = append(terms, []byte(word))
	}
	tx.Query("SELECT block, filter FROM messages_text_filters ORDER BY block DESC", nil, func(s *sqlite3.Stmt) bool {
		block, hits := s.ColumnInt64(0), uint64(math.MaxUint64)
		first := block * blockSize
		if among != nil {
			hits = among[block]
		}
		if hits == 0 {
			return true
		}
		pieces := filter(s.ColumnRawBlob(1))
		if len(pieces) == 0 {
			return f(first, first+blockSize-1)
		}
		if !pieces.mayHave(terms) {
			return true
		}
		tx.Query("SELECT words FROM messages_text_words WHERE block = ?", []any{block}, func(s *sqlite3.Stmt) bool {
			hits &= linesWith(s.ColumnRawBlob(0), terms)
			return false
		})
		for hits != 0 {
			line := bits.Len64(hits) - 1
			hits &^= 1 << line
			if !f(first+int64(line), first+int64(line)) {
				return false
			}
		}
		return true
	})
}

// nextBlock returns the first block with messages after a seq, unless new messages may still be added to it.
func (tx *Tx) nextBlock(after int64) (block int64, ok bool) {
	tx.Query("SELECT seq FROM messages WHERE seq > ? ORDER BY seq LIMIT 1", []any{after}, func(s *sqlite3.Stmt) bool {
		block, ok = s.ColumnInt64(0)/blockSize, true
		return false
	})
	return block, ok && (block+1)*blockSize-1 <= tx.LastSeq()
}

// unindexed returns the blocks for up to most messages that IndexTexts has yet to index, stale ones first.
func (tx *Tx) unindexed(most int) (blocks []int64) {
	tx.Query("SELECT block FROM messages_text_filters WHERE filter IS NULL", nil, func(s *sqlite3.Stmt) bool {
		blocks = append(blocks, s.ColumnInt64(0))
		return len(blocks)*blockSize < most
	})
	var upTo int64
	tx.Query("SELECT seq FROM messages_text_upto", nil, func(s *sqlite3.Stmt) bool {
		upTo = s.ColumnInt64(0)
		return false
	})
	for len(blocks)*blockSize < most {
		block, ok := tx.nextBlock(upTo)
		if !ok {
			break
		}
		blocks = append(blocks, block)
		upTo = (block+1)*blockSize - 1
	}
	return blocks
}

// Unindexed returns about how many messages await IndexTexts, up to most. Search finds them by scanning.
func (tx *Tx) Unindexed(most int) int { return min(most, blockSize*len(tx.unindexed(most))) }

// IndexTexts indexes about most of the unindexed messages. It runs in the background, so that storing a message
// writes nothing to the index.
func (tx *Tx) IndexTexts(most int) {
	for _, block := range tx.unindexed(most) {
		first, last := block*blockSize, (block+1)*blockSize-1
		var lines [blockSize]string
		empty := true
		tx.Query("SELECT seq, text FROM messages WHERE seq BETWEEN ? AND ?", []any{first, last},
			func(s *sqlite3.Stmt) bool {
				lines[s.ColumnInt64(0)-first] = strings.Join(wordsOf(s.ColumnText(1)), " ")
				empty = false
				return true
			})
		if empty {
			tx.Exec("DELETE FROM messages_text_filters WHERE block = ?", block)
			continue
		}
		words := []byte(strings.Join(lines[:], "\n"))
		tx.Exec("INSERT INTO messages_text_words (block, words) VALUES (?, ?)", block, words)
		tx.Exec("INSERT OR REPLACE INTO messages_text_filters (block, filter) VALUES (?, ?)", block,
			[]byte(filterOf(words)))
		tx.Exec("UPDATE messages_text_upto SET seq = ?1 WHERE seq < ?1", last)
	}
}
