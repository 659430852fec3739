package store

import (
	"encoding/binary"
	"encoding/json"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// The table meta holds single values by name. Each name is declared once, as a constant of one of the types below, in the keys.go
// of the package that owns it. Names and encodings are stored, so they never change.

// A BytesKey names bytes.
type BytesKey string

// Get returns the value, or nil if it is missing or empty.
func (k BytesKey) Get(tx *Tx) (value []byte) {
	tx.Query("SELECT value FROM meta WHERE key = ?", []any{string(k)}, func(s *sqlite3.Stmt) bool {
		value = s.ColumnBlob(0, nil)
		return false
	})
	return value
}

// Set stores the value. nil stores an empty one.
func (k BytesKey) Set(tx *Tx, value []byte) {
	if value == nil {
		value = []byte{}
	}
	tx.Exec("INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value", string(k), value)
}

// Drop deletes the row.
func (k BytesKey) Drop(tx *Tx) { tx.Exec("DELETE FROM meta WHERE key = ?", string(k)) }

// A NumberKey names a number, stored as 8 bytes in big-endian order.
type NumberKey string

// Get returns the number, or 0 if there is none.
func (k NumberKey) Get(tx *Tx) uint64 {
	if v := BytesKey(k).Get(tx); len(v) == 8 {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// Set stores the number.
func (k NumberKey) Set(tx *Tx, n uint64) { BytesKey(k).Set(tx, binary.BigEndian.AppendUint64(nil, n)) }

// Add adds n to the number.
func (k NumberKey) Add(tx *Tx, n uint64) { k.Set(tx, k.Get(tx)+n) }

// Advance raises the number to n. A lower n changes nothing.
func (k NumberKey) Advance(tx *Tx, n uint64) {
	if n > k.Get(tx) {
		k.Set(tx, n)
	}
}

// Drop deletes the row.
func (k NumberKey) Drop(tx *Tx) { BytesKey(k).Drop(tx) }

// A TimeKey names a time, stored as a number of Unix milliseconds.
type TimeKey string

// Get returns the time, or 0 if there is none.
func (k TimeKey) Get(tx *Tx) unixms.Time { return unixms.Time(NumberKey(k).Get(tx)) }

// Set stores the time.
func (k TimeKey) Set(tx *Tx, t unixms.Time) { NumberKey(k).Set(tx, uint64(t)) }

// Advance moves the time forward to t, which must not be negative. An earlier t changes nothing.
func (k TimeKey) Advance(tx *Tx, t unixms.Time) { NumberKey(k).Advance(tx, uint64(t)) }

// Drop deletes the row.
func (k TimeKey) Drop(tx *Tx) { BytesKey(k).Drop(tx) }

// A FlagKey names a flag, stored as the number 0 or 1.
type FlagKey string

// Get reports whether the flag is set.
func (k FlagKey) Get(tx *Tx) bool { return NumberKey(k).Get(tx) != 0 }

// Set stores the flag.
func (k FlagKey) Set(tx *Tx, on bool) {
	var n uint64
	if on {
		n = 1
	}
	NumberKey(k).Set(tx, n)
}

// Drop deletes the row.
func (k FlagKey) Drop(tx *Tx) { BytesKey(k).Drop(tx) }

// A JSONKey names a value of type T, stored as JSON.
type JSONKey[T any] string

// Lookup returns the value, or the zero value and false if it is missing or malformed.
func (k JSONKey[T]) Lookup(tx *Tx) (T, bool) {
	var value, zero T
	if json.Unmarshal(BytesKey(k).Get(tx), &value) != nil {
		return zero, false
	}
	return value, true
}

// Get is Lookup for a key whose zero value means none.
func (k JSONKey[T]) Get(tx *Tx) T {
	value, _ := k.Lookup(tx)
	return value
}

// Set stores the value. One that JSON cannot express, such as a time after the year 9999, reads as missing afterwards.
func (k JSONKey[T]) Set(tx *Tx, value T) {
	b, _ := json.Marshal(value)
	BytesKey(k).Set(tx, b)
}

// Clear empties the row if it has a value, and otherwise writes nothing.
func (k JSONKey[T]) Clear(tx *Tx) {
	if len(BytesKey(k).Get(tx)) > 0 {
		BytesKey(k).Set(tx, nil)
	}
}

// Drop deletes the row.
func (k JSONKey[T]) Drop(tx *Tx) { BytesKey(k).Drop(tx) }

// A Prefix names a family of keys of type K, such as one for each account.
type Prefix[K ~string] string

// For returns the key with a suffix.
func (p Prefix[K]) For(suffix string) K { return K(string(p) + suffix) }

// Suffixes returns the suffixes of the family's rows, in order. It finds those that begin with an ASCII character.
func (p Prefix[K]) Suffixes(tx *Tx) (all []string) {
	tx.Query("SELECT key FROM meta WHERE key >= ? AND key < ? ORDER BY key", p.bounds(), func(s *sqlite3.Stmt) bool {
		all = append(all, s.ColumnText(0)[len(p):])
		return true
	})
	return all
}

// ValuesUnder is like Prefix.Suffixes, and returns the values too.
func ValuesUnder(tx *Tx, p Prefix[BytesKey]) map[string][]byte {
	values := map[string][]byte{}
	tx.Query("SELECT key, value FROM meta WHERE key >= ? AND key < ?", p.bounds(), func(s *sqlite3.Stmt) bool {
		values[s.ColumnText(0)[len(p):]] = s.ColumnBlob(1, nil)
		return true
	})
	return values
}

func (p Prefix[K]) bounds() []any { return []any{string(p), string(p) + "\x7f"} }
