package store

import (
	"encoding/hex"
	"maps"
	"slices"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func TestMetaKeysKeepTheirEncodings(t *testing.T) {
	got := map[string]string{}
	must(t, fresh(t).Update(func(tx *Tx) error {
		BytesKey("t/empty").Set(tx, nil)
		NumberKey("t/number").Add(tx, 255)
		NumberKey("t/number").Add(tx, 3)
		TimeKey("t/time").Advance(tx, 7)
		TimeKey("t/time").Advance(tx, 3)
		FlagKey("t/on").Set(tx, true)
		FlagKey("t/off").Set(tx, false)
		FlagKey("t/dropped").Set(tx, true)
		FlagKey("t/dropped").Drop(tx)
		JSONKey[[]int]("t/json").Set(tx, []int{1})
		JSONKey[[]int]("t/cleared").Set(tx, []int{1})
		JSONKey[[]int]("t/cleared").Clear(tx)
		JSONKey[[]int]("t/never").Clear(tx)
		tx.Query("SELECT substr(key, 3), value FROM meta WHERE key LIKE 't/%'", nil, func(s *sqlite3.Stmt) bool {
			got[s.ColumnText(0)] = hex.EncodeToString(s.ColumnBlob(1, nil))
			return true
		})
		return nil
	}))
	want := map[string]string{"empty": "", "number": "0000000000000102", "time": "0000000000000007",
		"on": "0000000000000001", "off": "0000000000000000", "json": "5b315d", "cleared": ""}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMalformedJSONReadsAsMissing(t *testing.T) {
	must(t, fresh(t).Update(func(tx *Tx) error {
		BytesKey("list").Set(tx, []byte(`[1, "two"]`))
		if got, ok := JSONKey[[]int]("list").Lookup(tx); ok || got != nil {
			t.Errorf("got %v, %t, want no part of the value", got, ok)
		}
		return nil
	}))
}

func TestPrefixListsOnlyItsFamily(t *testing.T) {
	const family = Prefix[BytesKey]("a/")
	must(t, fresh(t).Update(func(tx *Tx) error {
		for _, key := range []BytesKey{family.For("y"), family.For("x"), "a", "a0", "b/x"} {
			key.Set(tx, []byte(key))
		}
		if got := family.Suffixes(tx); !slices.Equal(got, []string{"x", "y"}) {
			t.Errorf("got suffixes %q, want x and y", got)
		}
		if got := ValuesUnder(tx, family); len(got) != 2 || string(got["x"]) != "a/x" {
			t.Errorf("got values %q, want those of a/x and a/y", got)
		}
		return nil
	}))
}
