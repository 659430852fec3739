package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// The deletions that users have made are permanent: a device keeps them after their messages are gone, and compares them with
// its siblings at any age. The removals of timers are not, because every device runs those itself.

// maxForEveryone limits the permanent deletions for everyone, since other accounts can invent any number of them.
const maxForEveryone = 50_000

// rankedForEveryone selects the deletions for everyone before ?1, those to keep first. Conversations take turns with their
// newest, so that a flood in one displaces only its own. The order is the same on all devices, and further deletions move none
// forward.
const rankedForEveryone = "SELECT message, author, kind, at FROM changes WHERE " + isDeletion + " AND kind = 2 AND at < ?1 " +
	"ORDER BY row_number() OVER (PARTITION BY conversation ORDER BY at DESC, message, author), conversation"

// permanentDeletions is the table of the permanent deletions before ?1, with maxForEveryone as ?2.
const permanentDeletions = "(SELECT message, author, kind, at FROM changes WHERE " + byUser + " AND at < ?1 " +
	"UNION ALL SELECT * FROM (" + rankedForEveryone + " LIMIT ?2))"

// SumDeletions returns the sum of the fingerprints of the permanent deletions before a time.
func (tx *Tx) SumDeletions(before unixms.Time) uint64 {
	return tx.sumRows("SELECT 'deletion', message, author, kind, at FROM "+permanentDeletions, before, maxForEveryone)
}

// PlanDeletions returns the permanent deletions before a time.
func (tx *Tx) PlanDeletions(before unixms.Time) []Ref {
	return tx.planDeletions(permanentDeletions, before, maxForEveryone)
}

func (tx *Tx) planDeletions(from string, args ...any) (refs []Ref) {
	tx.Query("SELECT DISTINCT message, author FROM "+from, args, func(s *sqlite3.Stmt) bool {
		r := Ref{Kind: RefDeletions, Size: 200}
		copy(r.ID[:], s.ColumnRawBlob(0))
		copy(r.Account[:], s.ColumnRawBlob(1))
		refs = append(refs, r)
		return true
	})
	return refs
}

// forgetSurplusDeletions deletes the deletions for everyone before a time that exceed maxForEveryone and mark no message.
func (tx *Tx) forgetSurplusDeletions(before unixms.Time) {
	tx.Exec("DELETE FROM changes WHERE (message, author, kind) IN "+
		"(SELECT message, author, kind FROM ("+rankedForEveryone+" LIMIT -1 OFFSET ?2)) AND "+withoutMessage,
		before, maxForEveryone)
}

// SumDrafts returns the sum of the fingerprints of the drafts before a time that are not empty.
func (tx *Tx) SumDrafts(before unixms.Time) uint64 {
	return tx.sumRows("SELECT 'draft', conversation, changed_at FROM drafts WHERE text <> '' AND changed_at < ?", before)
}

// SumDraftTimes returns a number that changes with any draft, and with its end.
func (tx *Tx) SumDraftTimes() uint64 {
	return tx.sumRows("SELECT conversation, changed_at FROM drafts")
}

// PlanDraftEnds returns the end of the former drafts of each conversation.
func (tx *Tx) PlanDraftEnds() []Ref {
	refs := tx.planDrafts(0)
	for i := range refs {
		refs[i].Kind = RefDraftEnd
		refs[i].Size = 100
	}
	return refs
}
