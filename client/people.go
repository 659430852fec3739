package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Request is a conversation started by an unapproved account, or mail whose sender is not verified.
type Request struct {
	Contact  Contact
	Messages int
	Last     Message
	// Claimed reports that the mail is not verified to be from Contact, who may be approved. It moves into the
	// conversation once verified, is deleted if forged, and stays if a removed device may have written it.
	Claimed bool
}

// Get returns the account's contact entry. Errors: NotFound (it is not a contact and has not written).
func (h ContactHandle) Get(ctx context.Context) (out Contact, err error) {
	c, id := h.c, h.id
	if err := ctx.Err(); err != nil {
		return out, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		if _, err := c.people.Get(tx, id); errors.Is(err, fault.NotFound) { // it validates an ID only once
			return err
		}
		out = c.contact(tx, id)
		known := len(tx.Peer(id).Chain) > 0 || tx.Peer(id).Name != ""
		for _, f := range []devicesync.Field{devicesync.ContactApproved, devicesync.ContactBlocked,
			devicesync.ContactNick} {
			_, ok := c.core.Docs(tx).Get(f, string(id[:]))
			known = known || ok
		}
		if rows, err := tx.Messages(store.Query{Conversation: id.String(), Limit: 1}); err != nil ||
			!known && len(rows) == 0 {
			return orNotFound(err, id)
		}
		return nil
	})
	return out, err
}

func orNotFound(err error, id ident.AccountID) error {
	if err != nil {
		return err
	}
	return fault.New(fault.NotFound, "find contact", "%s is not a known account", core.Short(id))
}

// ContactHandle provides operations on one account. Changes apply to all devices. Any method may also return
// NotFound (the ID is invalid) or Denied (this device was revoked).
type ContactHandle struct {
	c  *Client
	id ident.AccountID
}

// Contact returns a handle for id without checking that the account exists.
func (c *Client) Contact(id ident.AccountID) ContactHandle { return ContactHandle{c, id} }

// SetNick sets the account's nickname; "" removes it. Errors: Invalid (the own account, or a nickname that is
// invalid or resembles another).
func (h ContactHandle) SetNick(ctx context.Context, nick string) error {
	nick, err := h.c.checkNick(ctx, h.id, nick)
	if err != nil {
		return err
	}
	return h.change(ctx, "name contact", func(tx *store.Tx, _ *core.Effects, now unixms.Time) error {
		return h.c.core.Docs(tx).Set(now, devicesync.ContactNick, string(h.id[:]), devicesync.Text(nick))
	})
}

// Block drops all further messages from the account and stops sending to it, including queued messages.
// Errors: Invalid (the own account).
func (h ContactHandle) Block(ctx context.Context) error {
	return h.setBlocked(ctx, true)
}

// Unblock undoes Block. Messages dropped meanwhile are not recovered. If the cluster has not answered since Open and does not
// now, the block ends at its last answer. Errors: Invalid (the own account).
func (h ContactHandle) Unblock(ctx context.Context) error {
	h.c.awaitTime(ctx)
	return h.setBlocked(ctx, false)
}

func (h ContactHandle) setBlocked(ctx context.Context, on bool) error {
	if h.id == h.c.core.Me {
		return fault.New(fault.Invalid, "block", "the ID is your own account").Because(reason.OwnAccount)
	}
	return h.change(ctx, "block", func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		if p, err := h.c.people.Get(tx, h.id); err == nil && p.Approved && on {
			if err := h.c.docs.RenewAccess(tx, fx); err != nil {
				return err
			}
		}
		fx.Kick(h.id) // cancel the queued messages
		return h.c.people.SetBlocked(tx, h.id, on, now)
	})
}

// IsDeleted reports whether the account was deleted. It asks the cluster, and uses what the device knows if that does not answer
// before ctx ends. It needs Run.
func (h ContactHandle) IsDeleted(ctx context.Context) bool {
	_ = h.c.people.Fetch(ctx, h.id, 0) // it records a deletion
	p, err := h.c.people.Lookup(h.id)
	return err == nil && p.Certs != nil && p.Certs.Deleted()
}

// Remove deletes the contact and clears the conversation, so that their next message is a request. A block
// remains. Errors: Invalid (the own account).
func (h ContactHandle) Remove(ctx context.Context) error {
	c, id := h.c, h.id
	if id == c.core.Me {
		return fault.New(fault.Invalid, "remove contact", "the ID is your own account").Because(reason.OwnAccount)
	}
	c.tryConfirm(ctx, id)
	return h.change(ctx, "remove contact", func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		fx.Kick(id) // cancel the queued messages
		block := c.people.Block(tx, id)
		if err := c.clear(tx, fx, id); err != nil {
			return err
		}
		if err := c.convs.EndTimer(tx, id, now); err != nil {
			return err
		}
		for _, doc := range []devicesync.Doc{devicesync.Contacts, devicesync.Conversations} {
			if err := c.core.Docs(tx).Remove(now, doc, string(id[:])); err != nil {
				return err
			}
		}
		if block.Holds() {
			if err := c.core.Docs(tx).Set(now, devicesync.ContactBlocked, string(id[:]), block.Pack()); err != nil {
				return err
			}
		}
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		known := p.Approved && !block.Holds()
		p.Approved, p.Named = false, false
		c.people.Save(tx, p)
		if known {
			return c.docs.RenewAccess(tx, fx)
		}
		return nil
	})
}

// change is changeDocuments that also emits an EventContact if the documents changed.
func (h ContactHandle) change(ctx context.Context, op string, f func(tx *store.Tx, fx *core.Effects,
	now unixms.Time) error) error {
	return h.c.changeDocuments(ctx, op, h.id, func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		before := h.c.core.Docs(tx).Revision()
		if err := f(tx, fx, now); err != nil || h.c.core.Docs(tx).Revision() == before {
			return err
		}
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &h.id})
		return nil
	})
}

// Requests returns the open requests of accounts that are not blocked, newest first.
func (c *Client) Requests(ctx context.Context) (out []Request, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, conversation := range tx.WithRequests() {
			id, err := ident.ParseAccountID(conversation)
			if err != nil || c.people.Blocked(tx, id) {
				continue
			}
			rows, err := tx.Messages(store.Query{Conversation: conversation, Now: c.core.HidingTime()})
			if err != nil {
				return err
			}
			if n := len(rows); n > 0 && rows[n-1].Request {
				out = append(out, Request{Contact: c.contact(tx, id), Messages: n,
					Last: c.message(tx, rows[n-1])})
			}
		}
		for _, r := range tx.UnverifiedRows() {
			if id := r.Last.Sender; !c.people.Blocked(tx, id) {
				claimed := c.contact(tx, id)
				claimed.Username = "" // the sender is not verified
				out = append(out, Request{Contact: claimed, Messages: r.Count, Claimed: true,
					Last: c.claimedMessage(tx, r.Last)})
			}
		}
		return tx.Err()
	})
	slices.SortStableFunc(out, func(a, b Request) int { return b.Last.ReceivedAt.Compare(a.Last.ReceivedAt) })
	return out, err
}

func (c *Client) claimedMessage(tx *store.Tx, m store.UnverifiedMessage) Message {
	from := c.people.Direct(tx, m.Sender)
	return Message{ID: m.ID, Conversation: m.Sender.String(), From: m.Sender, FromName: from.Name, FromNamesake: from.Namesake,
		Request: true, Unverified: true, Text: m.Text, SentAt: m.SentAt.Time(), ReceivedAt: m.ReceivedAt.Time()}
}

// Claimed returns the texts in the account's name that are in no conversation, oldest first. See [Request.Claimed].
func (h ContactHandle) Claimed(ctx context.Context) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		for _, m := range tx.UnverifiedTexts(h.id) {
			out = append(out, h.c.claimedMessage(tx, m))
		}
		return tx.Err()
	})
	return out, err
}

// CheckRequest looks up whether a removed device wrote the account's request, and marks such messages as Unverified.
// The lookup can reveal to the sender that this device is online, so call it when the user opens the request. Accepting
// it or marking it as read does so too. Without a connection, the lookup is made later.
func (h ContactHandle) CheckRequest(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.in.CheckRequest(ctx, h.id)
}

// Accept approves the sender of a request and notifies them. Errors: NotFound (no request), Denied (they are
// blocked).
func (h ContactHandle) Accept(ctx context.Context) (out Contact, err error) {
	c := h.c
	if err := h.CheckRequest(ctx); err != nil {
		return out, err
	}
	err = h.change(ctx, "accept request", func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		if c.people.Blocked(tx, h.id) {
			return people.ErrBlocked("accept request", h.id)
		}
		p, err := c.requester(tx, h.id)
		if err != nil {
			return err
		}
		if _, err := c.people.Approve(tx, &p, now); err != nil {
			return err
		}
		if err := c.sendAccepted(tx, &p, now); err != nil {
			return err
		}
		c.people.Save(tx, p)
		fx.Kick(h.id)
		fx.Then(c.in.Verify)
		out = c.contact(tx, h.id)
		return nil
	})
	return out, err
}

// Decline deletes the messages of a request without notifying the sender. Errors: NotFound (no request).
func (h ContactHandle) Decline(ctx context.Context) error {
	h.c.tryConfirm(ctx, h.id)
	return h.change(ctx, "decline request", func(tx *store.Tx, fx *core.Effects, _ unixms.Time) error {
		return h.c.decline(tx, fx, h.id)
	})
}

// DeclineAndBlock is like Decline, and also blocks the sender. Errors: NotFound (no request).
func (h ContactHandle) DeclineAndBlock(ctx context.Context) error {
	h.c.tryConfirm(ctx, h.id)
	return h.change(ctx, "decline request", func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		if err := h.c.decline(tx, fx, h.id); err != nil {
			return err
		}
		fx.Kick(h.id) // as for Block
		return h.c.people.SetBlocked(tx, h.id, true, now)
	})
}

func (c *Client) decline(tx *store.Tx, fx *core.Effects, id ident.AccountID) error {
	p, err := c.people.Get(tx, id)
	if err == nil && p.Approved && tx.HideUnverified(id) {
		return nil // keep the conversation with a contact
	}
	if _, err := c.requester(tx, id); err != nil {
		return err
	}
	return c.clear(tx, fx, id)
}

// requester returns the person with an open request, which may be unverified.
func (c *Client) requester(tx *store.Tx, id ident.AccountID) (people.Person, error) {
	p, err := c.people.Get(tx, id)
	if err != nil {
		return p, err
	}
	rows, err := tx.Messages(store.Query{Conversation: id.String(), Newest: true, Limit: 1})
	if err != nil {
		return p, err
	}
	if len(rows) > 0 && rows[0].Request || !p.Approved && tx.HasUnverified(id) {
		return p, nil
	}
	return p, fault.New(fault.NotFound, "find request", "%s has no open request", core.Short(id)).
		Because(reason.NoRequest)
}

// awaitTime gives a client that is starting the time to learn the cluster's clock.
func (c *Client) awaitTime(ctx context.Context) {
	const starting, connecting = time.Second, 10 * time.Second
	if c.core.TimeInDoubt() == 0 {
		return
	}
	limit := connecting
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2) // the caller still needs ctx
	}
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	select {
	case <-c.running:
		if c.core.WaitOnline(ctx) == nil {
			_ = c.core.ConfirmTime(ctx) // the caller goes on without it
		}
	case <-time.After(starting):
	case <-ctx.Done():
	}
}
