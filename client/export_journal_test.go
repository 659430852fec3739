package client

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Journal returns the journal of the account's mailbox.
func (c *Client) Journal() (entries []store.JournalEntry) {
	c.core.View(func(tx *store.Tx) error {
		entries = tx.Journal(c.core.Mailbox)
		return nil
	})
	return entries
}

// PruneWholeJournal deletes the account's old entries too, as releases up to 0.5 do.
func (c *Client) PruneWholeJournal() error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.PruneJournal(c.core.NowMS().Add(-core.JournalLife), ident.MailboxID{})
		return tx.Err()
	})
}

// SkipJournalEntry leaves the journal as release 0.5 does when it skips generation g: the next entry has g's signer.
func (c *Client) SkipJournalEntry(g uint64) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		skipped, _ := tx.JournalEntry(c.core.Mailbox, g)
		next, _ := tx.JournalEntry(c.core.Mailbox, g+1)
		next.Signer = skipped.Signer
		tx.PutJournal(next)
		tx.DropJournalEntry(c.core.Mailbox, g)
		return tx.Err()
	})
}
