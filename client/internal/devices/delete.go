package devices

import (
	"context"
	"crypto/rand"
	"maps"
	"math"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// contactsAtOnce is the number of contacts that are told of a recovery, a contest or a deletion at a time.
const contactsAtOnce = 8

// Delete stores the mark of a deleted account unless it is there, erases the backup and the mailbox, and tells the
// contacts and others. Every step after the mark needs only the phrase and the keys that a revoked device keeps, so
// Delete can be repeated. Errors: Unavailable.
func (c *Manager) Delete(ctx context.Context, root *account.Root, others []ident.AccountID) error {
	if err := c.storeMark(ctx, root); err != nil {
		return err
	}
	key := root.LastAuthority()
	newest := map[envelope.Namespace][]byte{}
	if _, err := c.core.Read(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: c.core.Mailbox, Key: key, Current: true,
		Namespaces: []envelope.Namespace{envelope.Vault, account.BackupCopies}}, func(page []envelope.Envelope) error {
		for _, e := range page {
			if e.Key == account.BackupKey() || e.Namespace == account.BackupCopies {
				newest[e.Namespace] = e.Body
			}
		}
		return nil
	}); err != nil {
		return err
	}
	if err := c.backups.Erase(ctx, root, slices.Collect(maps.Values(newest))); err != nil {
		return err
	}
	if err := c.eraseMailbox(ctx, key); err != nil {
		return err
	}
	return c.tellOfDeletion(ctx, others)
}

func (c *Manager) storeMark(ctx context.Context, root *account.Root) error {
	for range 8 {
		if c.core.Keys.Deleted() {
			return nil
		}
		var change *account.Change
		var key *account.MailboxKey
		var err error
		c.core.Keys.Read(func(s *account.State) { change, key, err = s.Deletion(rand.Reader, root, c.core.Net.Now()) })
		if err != nil {
			return err
		}
		// Success is reported as this device's revocation, and Stale means that another device has changed the account.
		if err := c.storeChange(ctx, change, key); !core.Superseded(err) && !c.core.Keys.Deleted() {
			return err
		}
	}
	return fault.New(fault.Unavailable, "delete account", "other devices keep changing the account: try again")
}

// eraseMailbox deletes everything but the certificates.
func (c *Manager) eraseMailbox(ctx context.Context, key account.Signer) error {
	for range core.MaxDeleteRounds { // a full inbox is too much for one request
		resp, _, err := c.core.Request(ctx, core.PurposeInbox, &envelope.Request{Mailbox: c.core.Mailbox,
			Ops: []envelope.Op{envelope.DeleteBefore{Namespace: envelope.Inbox, Before: math.MaxInt64}}}, key)
		if err != nil {
			return err
		}
		if !resp.Results[0].More {
			break
		}
	}
	return onetime.Box{Mailbox: c.core.Mailbox, Authority: key, Purpose: core.PurposeInbox}.Empty(ctx, c.core)
}

// tellOfDeletion sends the mark to the contacts. One that it does not reach finds the mark with its next message.
func (c *Manager) tellOfDeletion(ctx context.Context, others []ident.AccountID) error {
	var mark []byte
	c.core.Keys.Read(func(s *account.State) {
		chain, _ := s.Chain()
		mark = chain.Head().Bytes()
	})
	var contacts []ident.AccountID
	if err := c.core.View(func(tx *store.Tx) error {
		contacts = c.people.Contacts(tx)
		return tx.Err()
	}); err != nil {
		return err
	}
	for _, id := range others {
		if !slices.Contains(contacts, id) {
			contacts = append(contacts, id)
		}
	}
	c.tellContacts(ctx, contacts, mark)
	return ctx.Err()
}
