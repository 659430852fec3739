package client

import (
	"cmp"
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Stranded returns the messages to the account that have no receipt and were stored for devices that its owner has since
// replaced with the recovery phrase, oldest first. Those that the account has reported as missing have failed.
func (h ContactHandle) Stranded(ctx context.Context) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		for _, m := range h.c.out.Stranded(tx, h.id) {
			out = append(out, h.c.message(tx, m))
		}
		return tx.Err()
	})
	return out, err
}

// ResendStranded sends the stranded messages again, and the edits and reactions of the same time. Whoever has the
// contact's phrase may have made the recovery, so ask the user first; Verify calls it. It returns the messages that it
// has queued. Errors: those of [MessageHandle.Resend] for the first message that it could not; the others are sent.
func (h ContactHandle) ResendStranded(ctx context.Context) (sent []Sent, err error) {
	c := h.c
	if err := c.checkWrite("resend messages", h.id); err != nil {
		return nil, err
	}
	stranded, err := h.Stranded(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		c.out.GiveUpStranded(tx, fx, h.id)
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	var failed error
	for _, m := range stranded {
		again, err := c.Message(m.Ref()).Resend(ctx)
		if err == nil {
			sent = append(sent, again)
		}
		failed = cmp.Or(failed, err)
	}
	return sent, failed
}

// greetContacts sends the scheduled greetings. After a recovery they let the contacts resend.
func (c *Client) greetContacts(ctx context.Context) error {
	return c.devices.Greet(ctx, func(tx *store.Tx, p *people.Person, why devices.Occasion, now unixms.Time) error {
		if why == devices.ForPreviews { // the user may never have written to this contact, so it has no profile
			return c.queueQuiet(tx, p.Account, acceptance(), now.Time())
		}
		// The contact may have been recovered while this account had no device to notice it.
		if p.Certs.First().Kind == account.CertRecover {
			c.convs.RepeatDeletionsTo(tx, p.Account)
			c.convs.RepeatVotesTo(tx, p.Account)
		}
		return c.sendAccepted(tx, p, now)
	})
}
