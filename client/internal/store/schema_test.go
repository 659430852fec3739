package store

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// TestMigrationsLeadToTheSchema: a profile of the first version that took every migration has the tables,
// columns, indices, triggers and first rows of a new one.
func TestMigrationsLeadToTheSchema(t *testing.T) {
	old, err := openAs(filepath.Join(t.TempDir(), "store.db"), testKey, 1)
	must(t, err)
	defer old.Close()
	for version := 1; version < schemaVersion; version++ {
		must(t, old.migrate(version, version+1))
	}
	got, want := contents(t, old), contents(t, fresh(t))
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("only after the migrations: %s", line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("only in a new profile: %s", line)
		}
	}
	if len(got) < 60 {
		t.Errorf("got %d lines, want all tables with their indices", len(got))
	}
}

// contents returns the version of a database, what made everything in it, and all rows of its tables.
func contents(t *testing.T, db *DB) (all []string) {
	t.Helper()
	var tables []string
	add := func(tx *Tx, sql string) {
		tx.Query(sql, nil, func(s *sqlite3.Stmt) bool {
			line := sql + ":"
			for i := range s.ColumnCount() {
				line += " " + s.ColumnText(i)
			}
			all = append(all, plain(line))
			return true
		})
	}
	must(t, db.View(func(tx *Tx) error {
		tx.Query("SELECT name FROM sqlite_schema WHERE type = 'table'", nil, func(s *sqlite3.Stmt) bool {
			tables = append(tables, s.ColumnText(0))
			return true
		})
		add(tx, "PRAGMA user_version")
		add(tx, "SELECT type, name, tbl_name, sql FROM sqlite_schema")
		for _, name := range tables {
			add(tx, "SELECT * FROM "+name)
		}
		return nil
	}))
	return all
}

var (
	comments = regexp.MustCompile(`--.*`)
	marks    = regexp.MustCompile(` ?([(),]) ?`)
)

// plain returns SQL without comments, line breaks and spaces that mean nothing.
func plain(sql string) string {
	sql = strings.Join(strings.Fields(comments.ReplaceAllString(sql, "")), " ")
	return marks.ReplaceAllString(sql, "$1")
}
