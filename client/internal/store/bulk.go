package store

import "strconv"

// Sizes of the page cache in KiB. A page that is not cached costs a read and a decryption.
const (
	usualCache = 8 << 10
	// bulkCache holds the indexes by message ID of a few hundred thousand messages. Their order is random, so with a
	// smaller cache each row that is added or deleted writes a page of its own.
	bulkCache = 48 << 10
)

func cachePragma(kib int) string { return "PRAGMA cache_size=-" + strconv.Itoa(kib) }

// Bulk enlarges the page cache for a transaction that changes many messages. It shrinks again when the log is emptied.
// A browser keeps its cache, because it cannot return memory.
func (tx *Tx) Bulk() {
	if inBrowser || tx.err != nil {
		return
	}
	if err := tx.db.conn.Exec(cachePragma(bulkCache)); err != nil {
		tx.err = tx.db.fail(err)
	}
}
