package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ImportedContact is one entry of an address book.
type ImportedContact struct {
	ID   ident.AccountID
	Nick string // may be empty
}

// ImportContacts approves all accounts in an address book atomically, on all devices. Unlike AddContact it
// neither looks them up nor checks for duplicate nicknames. Errors: NotFound (an invalid ID), Invalid (the
// own account, or an invalid nickname), Denied (this device was revoked).
func (c *Client) ImportContacts(ctx context.Context, book []ImportedContact) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.core.Keys.CheckActive("import contacts"); err != nil {
		return err
	}
	nicks := make([]string, len(book))
	for i, b := range book {
		if err := account.CheckID(b.ID); err != nil {
			return err
		}
		if b.ID == c.core.Me {
			return fault.New(fault.Invalid, "import contacts", "%s is your own account", b.ID)
		}
		if b.Nick == "" {
			continue
		}
		var err error
		if nicks[i], err = naming.Check("import contact "+core.Short(b.ID), b.Nick); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		ms := unixms.Of(fx.Now)
		for i := range book {
			b := &book[i]
			p, err := c.people.Get(tx, b.ID)
			if err != nil {
				return err
			}
			if _, err := c.people.Approve(tx, &p, ms); err != nil {
				return err
			}
			c.people.Save(tx, p)
			if nicks[i] != "" {
				if err := c.core.Docs(tx).Set(ms, devicesync.ContactNick, string(b.ID[:]),
					devicesync.Text(nicks[i])); err != nil {
					return err
				}
			}
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &b.ID})
		}
		return c.core.SaveDocuments(tx)
	})
}
