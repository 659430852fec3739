package people

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// ErrDeleted returns the NotFound error for op on an account that its owner has deleted.
func ErrDeleted(op string, id ident.AccountID) error {
	return fault.New(fault.NotFound, op, "account %s "+reason.TextRecipientDeleted, core.Short(id)).Because(reason.RecipientDeleted)
}

// LearnMark applies the mark of a deleted account, as account.DecodeMark returns it. It ignores unknown accounts.
func (c *People) LearnMark(tx *store.Tx, fx *core.Effects, mark *account.Chain) error {
	p, err := c.Get(tx, mark.Account())
	if err != nil || p.Certs.Deleted() || p.Certs == nil && !p.Approved {
		return err
	}
	if err := c.pin(tx, fx, &p, mark, []account.Event{mark.Head().Event()}); err != nil {
		return err
	}
	c.Save(tx, p)
	return tx.Err()
}

// ShareMarks gives the other devices the marks of deleted contacts, which the cluster may have lost. They would otherwise accept
// the mail of any device that brings such an account back.
func (c *People) ShareMarks(tx *store.Tx, _ *core.Effects) error {
	docs := c.core.Docs(tx)
	for _, id := range c.Contacts(tx) {
		p, err := c.Get(tx, id)
		if _, shared := docs.Get(devicesync.ContactMark, string(id[:])); shared || err != nil || !p.Certs.Deleted() {
			continue
		}
		if err := docs.Set(c.core.NowMS(), devicesync.ContactMark, string(id[:]), p.Certs.Head().Bytes()); err != nil {
			return err
		}
	}
	return c.core.SaveDocuments(tx)
}

// LearnSharedMark applies the mark that another device has shared for a contact, if there is one.
func (c *People) LearnSharedMark(tx *store.Tx, fx *core.Effects, id ident.AccountID) error {
	shared, _ := c.core.Docs(tx).Get(devicesync.ContactMark, string(id[:]))
	mark, ok := account.DecodeMark(id, shared)
	if !ok {
		return nil
	}
	if err := c.LearnMark(tx, fx, mark); err != nil {
		return err
	}
	return c.Hooks.LateMail(tx, fx, id, mark.Head().Created)
}

// Contacts returns the approved accounts that are not blocked.
func (c *People) Contacts(tx *store.Tx) (ids []ident.AccountID) {
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Contacts) {
		if len(subject) != len(ident.AccountID{}) || !c.core.IsTrue(tx, devicesync.ContactApproved, subject) {
			continue
		}
		if id := ident.AccountID([]byte(subject)); !c.Blocked(tx, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
