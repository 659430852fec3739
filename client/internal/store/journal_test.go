package store

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyAConfirmedProposalIsReplayed(t *testing.T) {
	m := ident.MailboxID{1}
	commit := func(i int) []byte { return []byte{0, 'c', byte(i), 0} }
	err := fresh(t).Update(func(tx *Tx) error {
		for i := range maxProposals + 1 {
			tx.ProposeJournal(JournalEntry{Mailbox: m, Requests: append([]byte{0, 0xff}, commit(i)...)})
		}
		tx.ConfirmJournal(m, 6, commit(0)) // the oldest was dropped
		if got := tx.Journal(m); len(got) != 0 {
			t.Errorf("got %+v, want no entry", got)
		}
		tx.ConfirmJournal(m, 7, commit(1))
		tx.DropProposals(m)
		tx.ConfirmJournal(m, 8, commit(2))
		if got := tx.Journal(m); len(got) != 1 || got[0].Index != 7 || got[0].Requests[4] != 1 {
			t.Errorf("got %+v, want the second proposal at 7", got)
		}
		return tx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
}
