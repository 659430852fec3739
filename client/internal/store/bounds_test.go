package store

import (
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestLogKeepsTheNewestMillionEvents(t *testing.T) {
	const last = (maxEvents/cutEvery + 1) * cutEvery
	const oldestKept = last - maxEvents + 1
	db := fresh(t)
	logEvents(t, db, 1, 3)
	must(t, db.Update(func(tx *Tx) error {
		for i, seq := range []int{oldestKept - 1, oldestKept, last - 1} {
			tx.Exec("UPDATE events SET seq = ? WHERE seq = ?", seq, i+1)
		}
		return tx.Err()
	}))
	logEvents(t, db, 1, 1)
	must(t, db.View(func(tx *Tx) error {
		if got := tx.Events(0, 4); len(got) != 3 || got[0].Seq != oldestKept {
			t.Errorf("got %+v, want three events from number %d on", got, oldestKept)
		}
		return nil
	}))
}

func TestOldestRenameGivesWayButNoTimerChange(t *testing.T) {
	contact := ident.AccountID{1}
	must(t, fresh(t).Update(func(tx *Tx) error {
		tx.AddContactChange(contact, ContactChange{Timer: 1})
		for i := range maxContactChanges + 1 {
			tx.AddContactChange(contact, ContactChange{NewName: fmt.Sprint(i)})
		}
		got := tx.ContactChanges(contact)
		if len(got) != maxContactChanges+1 || got[0].Timer != 1 || got[1].NewName != "1" {
			t.Errorf("got %+v, want the timer change and all renames but the first", got)
		}
		return tx.Err()
	}))
}

func TestPruningDropsOnlyOldEntriesOfGroups(t *testing.T) {
	account := ident.MailboxID{2}
	must(t, fresh(t).Update(func(tx *Tx) error {
		tx.PutJournal(JournalEntry{Mailbox: account, Index: 1, At: 99, Requests: []byte("old")})
		tx.PutJournal(JournalEntry{Mailbox: journalMailbox, Index: 1, At: 99, Requests: []byte("old")})
		tx.PutJournal(JournalEntry{Mailbox: journalMailbox, Index: 2, At: 100, Requests: []byte("new")})
		tx.PruneJournal(100, account)
		if got := tx.Journal(journalMailbox); len(got) != 1 || got[0].Index != 2 {
			t.Errorf("the group: got %+v, want only the new entry", got)
		}
		if got := tx.Journal(account); len(got) != 1 {
			t.Errorf("the account: got %+v, want its old entry", got)
		}
		return tx.Err()
	}))
}
