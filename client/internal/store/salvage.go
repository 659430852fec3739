package store

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// Salvaged is the result of Salvage.
type Salvaged struct {
	Rows     int      // of all tables
	Messages int      // of them, messages
	Gaps     []string // tables with unreadable rows, and "log" if recent transactions are lost
}

// Salvage creates a database at to from all readable rows of the one at from, which it does not modify.
// Errors: Corrupt (even the list of tables is unreadable), Limited (the disk is full), Internal.
func Salvage(from, to string, key private.Key) (s Salvaged, err error) {
	for _, ending := range []string{"", "-wal", markEnding, spareEnding} {
		if err := os.Remove(to + ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return s, classify("salvage store", err)
		}
	}
	copied := loadSpare(from+spareEnding, key)
	if copied == nil {
		copied = spare{} // not nil: the file may be truncated
	}
	old, err := connect(from, key, copied)
	if err != nil {
		return s, err
	}
	defer old.Close()
	version, tables, err := contentsOf(old)
	if err != nil {
		return s, classify("salvage store", err)
	}
	if version == 0 {
		return s, fault.New(fault.Corrupt, "salvage store", "the file has no tables")
	}
	file := markFile{path: from + markEnding, key: key}
	last, err := file.load()
	if err != nil {
		return s, classify("salvage store", err)
	}
	db, err := openAs(to, key, version)
	if err != nil {
		return s, err
	}
	err = db.Update(func(tx *Tx) error {
		for _, name := range tables {
			t, err := newCopier(old, tx, name)
			if err != nil {
				return err
			}
			whole := t.run()
			s.Rows += t.rows
			if name == "messages" {
				s.Messages = t.rows
			}
			if !whole {
				s.Gaps = append(s.Gaps, name)
			}
		}
		if metaCommits.Get(tx) < last.least(thisBoot()) {
			s.Gaps = append(s.Gaps, "log")
		}
		return tx.Err()
	})
	return s, errors.Join(err, db.Close())
}

// DropOrphans deletes rows that are harmful once others are lost: the keys of unknown groups, and the seen
// records of missing messages. It also ensures that event numbers known to readers are not reused.
func (tx *Tx) DropOrphans() {
	tx.Exec("DELETE FROM seen WHERE NOT EXISTS (SELECT 1 FROM messages AS m " +
		"WHERE m.id = seen.id AND m.sender = seen.sender)")
	tx.Exec("DELETE FROM group_states WHERE grp NOT IN (SELECT id FROM closed_groups)")
	tx.Exec("INSERT INTO events (seq, at, kind, message, state, text) "+
		"SELECT max(seq) + 1, max(acked_at), ?, 0, 0, '' FROM consumers HAVING max(seq) > (SELECT coalesce(max(seq), 0) FROM events)", EventGap)
}

// Check reads the whole database. Errors: Corrupt.
func (db *DB) Check() error {
	return db.View(func(tx *Tx) error {
		tx.Query("PRAGMA integrity_check(1)", nil, func(s *sqlite3.Stmt) bool {
			if found := s.ColumnText(0); found != "ok" {
				tx.err = tx.db.fail(fault.New(fault.Corrupt, "check store", "the file's pages are "+
					"inconsistent"))
			}
			return false
		})
		return nil
	})
}

// HasMessages reports whether there is any message. Unlike CountMessages, it reads one row.
func (tx *Tx) HasMessages() (found bool) {
	tx.Query("SELECT 1 FROM messages LIMIT 1", nil, func(*sqlite3.Stmt) bool {
		found = true
		return false
	})
	return found
}

// CountMessages returns how many messages there are.
func (tx *Tx) CountMessages() (n int) {
	tx.Query("SELECT count(*) FROM messages", nil, func(s *sqlite3.Stmt) bool {
		n = s.ColumnInt(0)
		return false
	})
	return n
}

// contentsOf returns a database's schema version and its base tables. Indexes, counts and the text index are
// derived from those.
func contentsOf(c *sqlite3.Conn) (version int, names []string, err error) {
	if err := registerFTS(c); err != nil {
		return 0, nil, err
	}
	s, _, err := c.Prepare("SELECT name, (SELECT user_version FROM pragma_user_version) FROM sqlite_schema " +
		"WHERE type = 'table' AND name NOT LIKE 'messages\\_text%' ESCAPE '\\' " +
		"AND name NOT IN ('message_counts', 'message_times', 'record_sums', 'digest_sums', 'message_files') ORDER BY name")
	if err != nil {
		return 0, nil, err
	}
	defer s.Close()
	for s.Step() {
		names, version = append(names, s.ColumnText(0)), s.ColumnInt(1)
	}
	return version, names, s.Err()
}

// copier copies one table's rows in key ranges. Rows beyond a damaged page are reached by scanning from the
// other end, or by bisecting the range.
type copier struct {
	old    *sqlite3.Conn
	tx     *Tx
	table  string
	key    []string // its columns, or rowid
	first  []any    // the smallest possible key
	cols   []string
	insert string
	reads  map[string]*sqlite3.Stmt // statements on old; a damaged table takes hundreds of scans
	rows   int
}

// maxStretches limits the ranges scanned per table. One damaged page takes some tens.
const maxStretches = 2_000

func newCopier(old *sqlite3.Conn, tx *Tx, table string) (*copier, error) {
	t := &copier{old: old, tx: tx, table: table, reads: map[string]*sqlite3.Stmt{}}
	var ranks []int
	has := map[string]bool{}
	tx.Query("SELECT name FROM pragma_table_info(?)", []any{table}, func(s *sqlite3.Stmt) bool {
		has[s.ColumnText(0)] = true
		return true
	})
	s, _, err := old.Prepare("SELECT name, pk, type, (SELECT wr FROM pragma_table_list(?1)) " +
		"FROM pragma_table_info(?1)")
	if err != nil {
		return nil, classify("salvage store", err)
	}
	defer s.Close()
	if err := s.BindText(1, table); err != nil {
		return nil, err
	}
	t.key, t.first = []string{"rowid"}, []any{int64(0)}
	zeros := map[string]any{"INTEGER": int64(0), "TEXT": "", "BLOB": []byte{}}
	for s.Step() {
		name, rank := s.ColumnText(0), s.ColumnInt(1)
		if has[name] {
			t.cols = append(t.cols, name)
		}
		if rank > 0 && s.ColumnBool(3) { // WITHOUT ROWID
			t.key = append(t.key[:len(ranks)], name)
			t.first = append(t.first[:len(ranks)], zeros[s.ColumnText(2)])
			ranks = append(ranks, rank)
		}
	}
	if !slices.IsSorted(ranks) {
		return nil, fault.New(fault.Internal, "salvage store", "the key of %s is not in order", table)
	}
	t.insert = "INSERT OR IGNORE INTO " + table + " (" + strings.Join(t.cols, ", ") + ") VALUES (?" +
		strings.Repeat(", ?", len(t.cols)-1) + ")"
	return t, s.Err()
}

// stretch is a range of keys, both ends included; nil: no end.
type stretch struct{ low, high []any }

// run copies the readable rows and reports whether all were readable.
func (t *copier) run() (whole bool) {
	defer func() {
		for _, s := range t.reads {
			s.Close()
		}
	}()
	whole = true
	todo := []stretch{{}}
	for tries := 0; len(todo) > 0 && tries < maxStretches && t.tx.Err() == nil; tries++ {
		s := todo[0]
		todo = todo[1:]
		last, err := t.scan(s, false)
		if err == nil {
			continue
		}
		whole = false
		if last != nil {
			s.low = last
		}
		if last, err = t.scan(s, true); last != nil {
			s.high = last
		}
		if tries == 0 {
			ends := t.ends()
			if s.low == nil {
				s.low = ends.low
			}
			if s.high == nil {
				s.high = ends.high
			}
		}
		if mid := t.between(s.low, s.high); err != nil && mid != nil {
			todo = append(todo, stretch{s.low, mid}, stretch{mid, s.high})
		}
	}
	return whole
}

// ends returns the first and last rowid according to an index. If those rows are damaged, nothing else bounds
// the rowids within 0 to 2^63.
func (t *copier) ends() (all stretch) {
	if t.key[0] != "rowid" {
		return all
	}
	var indices []string
	t.tx.Query("SELECT name FROM pragma_index_list(?) WHERE partial = 0", []any{t.table},
		func(s *sqlite3.Stmt) bool {
			indices = append(indices, s.ColumnText(0))
			return true
		})
	for _, name := range indices {
		s, _, err := t.old.Prepare("SELECT min(+rowid), max(+rowid) FROM " + t.table + " INDEXED BY " + name)
		if err != nil {
			continue
		}
		if s.Step() && s.ColumnType(0) == sqlite3.INTEGER {
			all = stretch{[]any{s.ColumnInt64(0)}, []any{s.ColumnInt64(1)}}
		}
		if s.Close() == nil && all.low != nil {
			break
		}
	}
	return all
}

// scan copies the rows of a range from one end until a read fails, and returns the last key read, or nil.
func (t *copier) scan(in stretch, down bool) (last []any, err error) {
	sql := "SELECT " + strings.Join(append(slices.Clone(t.key), t.cols...), ", ") + " FROM " + t.table +
		" WHERE 1"
	var args []any
	for _, end := range []struct {
		key []any
		op  string
	}{{in.low, " >= "}, {in.high, " <= "}} {
		if end.key != nil {
			sql += " AND (" + strings.Join(t.key[:len(end.key)], ", ") + ")" + end.op + "(?" +
				strings.Repeat(", ?", len(end.key)-1) + ")"
			args = append(args, end.key...)
		}
	}
	order := ""
	if down {
		order = " DESC"
	}
	sql += " ORDER BY " + strings.Join(t.key, order+", ") + order
	s := t.reads[sql]
	if s == nil {
		if s, _, err = t.old.Prepare(sql); err != nil {
			return nil, err
		}
		t.reads[sql] = s
	}
	defer s.Reset()
	for i, a := range args {
		if err := bind(s, i+1, a); err != nil {
			return nil, err
		}
	}
	for t.tx.Err() == nil && s.Step() {
		row := make([]any, s.ColumnCount())
		for i := range row {
			row[i] = valueOf(s, i)
		}
		last = row[:len(t.key)]
		t.rows += int(t.tx.Exec(t.insert, row[len(t.key):]...))
	}
	return last, s.Err()
}

func valueOf(s *sqlite3.Stmt, i int) any {
	switch s.ColumnType(i) {
	case sqlite3.INTEGER:
		return s.ColumnInt64(i)
	case sqlite3.TEXT:
		return s.ColumnText(i)
	case sqlite3.BLOB:
		return append([]byte{}, s.ColumnRawBlob(i)...)
	}
	return nil
}

// between returns a key halfway between low and high, or nil if the range is too small to split.
func (t *copier) between(low, high []any) (mid []any) {
	for i, a := range t.first {
		if i < len(low) {
			a = low[i]
		}
		var b any // nil: no end
		if i < len(high) {
			b = high[i]
		}
		if !reflect.DeepEqual(a, b) {
			if m := halfway(a, b); m != nil {
				return append(mid, m)
			}
			return nil
		}
		mid = append(mid, a)
	}
	return nil
}

// halfway is between for one column.
func halfway(a, b any) any {
	switch low := a.(type) {
	case int64:
		high, ok := b.(int64)
		if !ok {
			high = math.MaxInt64
		}
		if mid := low + (high-low)/2; mid != low && mid != high {
			return mid
		}
	case []byte:
		high, _ := b.([]byte)
		if mid := middle(low, high, b == nil); mid != nil {
			return mid
		}
	case string:
		high, _ := b.(string)
		if mid := middle([]byte(low), []byte(high), b == nil); mid != nil {
			return string(mid)
		}
	}
	return nil
}

// middle returns a byte string between low and high: their common prefix and the midpoint of the next 8
// bytes.
func middle(low, high []byte, open bool) []byte {
	n := 0
	for !open && n < min(len(low), len(high)) && low[n] == high[n] {
		n++
	}
	next := func(b []byte) uint64 {
		var eight [8]byte
		copy(eight[:], b[min(n, len(b)):])
		return binary.BigEndian.Uint64(eight[:])
	}
	from, to := next(low), next(high)
	if open {
		to = math.MaxUint64
	}
	if to <= from+1 {
		return nil
	}
	return binary.BigEndian.AppendUint64(slices.Clone(low[:min(n, len(low))]), from+(to-from)/2)
}
