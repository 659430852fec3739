package store

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/text/naming"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Search selects messages by their contents. Zero fields do not restrict.
type Search struct {
	Text         string // all of its words, anywhere in the text
	Exact        bool   // match Text literally, including case, accents and spaces
	Part         string // additional text that must occur
	Conversation string
	Sender       *ident.AccountID
	Since        unixms.Time         // placed
	Now          unixms.Time         // as in Query
	Files        bool                // only messages that may have attachments
	Keep         func(*Message) bool // nil: all
	Limit        int                 // 0: none

	// FileNames returns the names of a message's files, which are searched along with its text; nil: they are not.
	FileNames func(*Message) string
}

// filesIndex is the source of a search with Files.
const filesIndex = "messages INDEXED BY messages_with_files"

// Search returns what s selects, newest first. Deleted messages and notices are never found.
func (tx *Tx) Search(s Search) []Message {
	words := wordsOf(s.Text + " " + s.Part)
	all := source{from: "messages", order: "placed DESC, mailbox_seq DESC, id DESC"}
	if s.Files { // SQLite would rather read the whole conversation
		all.from = filesIndex
	}
	if len(words) == 0 {
		return tx.read(&s, words, all)
	}
	out := tx.searchIndex(&s, words)
	if s.FileNames == nil {
		return out
	}
	// File names are not in the text index, but an index lists the few messages that can have files.
	s.Files = true
	all.from = filesIndex
	if s.Limit > 0 && len(out) == s.Limit {
		s.Since = out[len(out)-1].Placed
	}
	out = append(out, tx.read(&s, words, all)...)
	slices.SortFunc(out, func(a, b Message) int { return cmp.Or(byPlace(b, a), cmp.Compare(b.Seq, a.Seq)) })
	out = slices.CompactFunc(out, func(a, b Message) bool { return a.Seq == b.Seq })
	return out[:min(len(out), cmp.Or(s.Limit, len(out)))]
}

// searchIndex reads the index's hits lazily, in reverse order of arrival, so that it reads no more messages
// than the limit however many match. The few that arrived earlier but are placed later are found through
// messages_placed without reading any others.
func (tx *Tx) searchIndex(s *Search, words []string) []Message {
	out := tx.read(s, words, source{from: "messages", order: "seq DESC",
		where: "seq > (SELECT seq FROM messages_text_upto)"})
	if s.Limit == 0 || len(out) < s.Limit {
		tx.eachHit(words, tx.among(s), func(first, last int64) bool {
			rest := *s
			rest.Limit -= min(len(out), s.Limit)
			out = append(out, tx.read(&rest, words, source{from: "messages NOT INDEXED", order: "seq DESC",
				where: "seq BETWEEN ? AND ?", args: []any{first, last}})...)
			return s.Limit == 0 || len(out) < s.Limit
		})
	}
	if s.Limit > 0 && len(out) == s.Limit {
		oldest := slices.MinFunc(out, byPlace)
		all := *s
		all.Limit = 0
		out = append(out, tx.read(&all, words, source{from: "messages INDEXED BY messages_placed",
			order: "placed DESC", where: "placed >= ? AND +seq < ?",
			args: []any{oldest.Placed, out[len(out)-1].Seq}})...)
	}
	slices.SortFunc(out, func(a, b Message) int { return byPlace(b, a) })
	if s.Limit > 0 {
		out = out[:min(len(out), s.Limit)]
	}
	return out
}

// among returns the set of each block's messages that pass one of the restrictions of s, or nil if it has none.
// It uses only indexes, since reading a row costs more than all its index entries.
func (tx *Tx) among(s *Search) map[int64]uint64 {
	var where string
	var args []any
	switch {
	case s.Files:
		where = mayHaveFiles
	case s.Sender != nil:
		where, args = "sender = ?", []any{s.Sender[:]}
	case s.Conversation != "":
		where, args = "conversation = ?", []any{s.Conversation}
	default:
		return nil
	}
	sets := map[int64]uint64{}
	tx.Query("SELECT seq FROM messages WHERE "+where, args, func(row *sqlite3.Stmt) bool {
		seq := row.ColumnInt64(0)
		sets[seq/blockSize] |= 1 << (seq % blockSize)
		return true
	})
	return sets
}

// byPlace compares messages in the order in which all devices show them.
func byPlace(a, b Message) int {
	return cmp.Or(cmp.Compare(a.Placed, b.Placed), cmp.Compare(a.MailboxSeq, b.MailboxSeq),
		bytes.Compare(a.ID[:], b.ID[:]))
}

// source is the FROM, WHERE and ORDER BY of a search query.
type source struct {
	from, where, order string
	args               []any
}

// read returns the first messages of a source that s selects.
func (tx *Tx) read(s *Search, words []string, f source) (out []Message) {
	where, args := "deleted = 0 AND notice = 0", f.args
	add := func(condition string, arg any) {
		where += " AND " + condition
		args = append(args, arg)
	}
	if f.where != "" {
		where = f.where + " AND " + where
	}
	if s.Conversation != "" {
		add("conversation = ?", s.Conversation)
	}
	if s.Sender != nil {
		add("sender = ?", s.Sender[:])
	}
	if s.Files {
		where += " AND " + mayHaveFiles
	}
	if s.Now > 0 {
		add(unexpired, s.Now)
	}
	if s.Since > 0 {
		add("placed >= ?", s.Since)
	}
	tx.Query("SELECT "+messageColumns+" FROM "+f.from+" WHERE "+where+" ORDER BY "+f.order, args,
		func(row *sqlite3.Stmt) bool {
			m := scanMessage(row)
			text := m.Text
			if s.FileNames != nil && len(m.Body) > len(m.Text)+64 { // as in mayHaveFiles
				text += "\n" + s.FileNames(&m)
			}
			if s.says(text, words) && (s.Keep == nil || s.Keep(&m)) {
				out = append(out, m)
			}
			return s.Limit == 0 || len(out) < s.Limit
		})
	return out
}

// says reports whether a text matches the search.
func (s *Search) says(text string, words []string) bool {
	if s.Exact && !strings.Contains(text, s.Text) {
		return false
	}
	folded := naming.Fold(text)
	for _, w := range words {
		if !strings.Contains(folded, w) {
			return false
		}
	}
	return true
}
