package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A KeptCommit is a recent commit of a group, which this device can store again after a loss.
type KeptCommit struct {
	envelope.KeptCommit
	Index    uint64
	After    envelope.Seq // the number of its predecessor, which its slots follow
	At       unixms.Time  // when the nodes stored it
	Admin    []byte       // the seed of the admin key before it, if this device had that
	Complete bool         // it has all of its slots
}

// KeepCommit adds a commit, or replaces the one with the same index.
func (tx *Tx) KeepCommit(id ident.GroupID, k KeptCommit) {
	tx.Exec("INSERT OR REPLACE INTO kept_commits (grp, n, seq, after, at, admin, complete, slots, data) VALUES (?,?,?,?,?,?,?,?,?)",
		id[:], k.Index, k.Seq, k.After, k.At, append([]byte{}, k.Admin...), k.Complete, len(k.Slots), k.Append(nil))
}

// MoveKeptCommit records the number under which the nodes have stored a commit again.
func (tx *Tx) MoveKeptCommit(id ident.GroupID, index uint64, seq envelope.Seq) {
	tx.Exec("UPDATE kept_commits SET seq = ? WHERE grp = ? AND n = ?", seq, id[:], index)
	tx.Exec("UPDATE kept_commits SET after = ? WHERE grp = ? AND n = ?", seq, id[:], index+1)
}

// KeptCommits returns a group's commits after an index, in order.
func (tx *Tx) KeptCommits(id ident.GroupID, after uint64) []KeptCommit {
	return tx.keptCommits("grp = ? AND n > ?", id[:], after)
}

// IncompleteCommits returns those of KeptCommits that lack their slots.
func (tx *Tx) IncompleteCommits(id ident.GroupID) []KeptCommit {
	return tx.keptCommits("grp = ? AND NOT complete", id[:])
}

func (tx *Tx) keptCommits(where string, args ...any) (all []KeptCommit) {
	tx.Query("SELECT n, seq, after, at, admin, complete, data FROM kept_commits WHERE "+where+" ORDER BY n", args,
		func(s *sqlite3.Stmt) bool {
			decoded, err := envelope.DecodeKeptCommits(s.ColumnBlob(6, nil))
			if err != nil || len(decoded) != 1 { // other members have it too
				return true
			}
			k := KeptCommit{KeptCommit: decoded[0], Index: uint64(s.ColumnInt64(0)), After: envelope.Seq(s.ColumnInt64(2)),
				At: timeOf(s, 3), Admin: s.ColumnBlob(4, nil), Complete: s.ColumnBool(5)}
			k.Seq = envelope.Seq(s.ColumnInt64(1))
			all = append(all, k)
			return true
		})
	return all
}

// TrimKeptCommits drops a group's oldest commits until the rest fits one repair, together with the commit before it.
func (tx *Tx) TrimKeptCommits(id ident.GroupID) {
	tx.Exec("DELETE FROM kept_commits WHERE grp = ?1 AND n <= (SELECT max(n) FROM "+
		"(SELECT n, sum(length(data)) OVER newer AS bytes, sum(slots > 0) OVER newer AS sets FROM kept_commits WHERE grp = ?1 "+
		"WINDOW newer AS (ORDER BY n DESC)) WHERE bytes > ?2 OR sets > ?3)",
		id[:], envelope.MaxRepairBytes-envelope.MaxBody, envelope.MaxRepairSets)
}

// DropKeptCommits drops a group's commits after an index.
func (tx *Tx) DropKeptCommits(id ident.GroupID, after uint64) {
	tx.Exec("DELETE FROM kept_commits WHERE grp = ? AND n > ?", id[:], after)
}

// ForgetKeptCommits drops the commits that were stored before a time.
func (tx *Tx) ForgetKeptCommits(before unixms.Time) {
	tx.Exec("DELETE FROM kept_commits WHERE at < ?", before)
}
