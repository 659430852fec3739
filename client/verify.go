package client

import (
	"context"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Safety holds the numbers that two people compare to rule out a man in the middle.
type Safety struct {
	Number    string    // 60 digits, equal on both sides and independent of devices
	Verified  bool      // the numbers were compared
	Contested bool      // compare Theirs instead of Number
	Theirs    string    // 30 digits of the peer's chain as it is known here
	Mine      string    // 30 digits of the own chain, which the peer sees as Theirs
	Since     time.Time // when the peer's account was created or recovered
	Recovered bool      // Since is a recovery
}

// Safety returns the numbers to compare with the account's owner. Errors: NotFound (no such account, or it is
// unknown and cannot be looked up), Invalid (the own account), Unavailable.
func (h ContactHandle) Safety(ctx context.Context) (Safety, error) {
	c, id := h.c, h.id
	if id == c.core.Me {
		return Safety{}, fault.New(fault.Invalid, "verify contact", "the ID is your own account").
			Because(reason.OwnAccount)
	}
	if err := account.CheckID(id); err != nil {
		return Safety{}, err
	}
	if err := c.people.Fetch(ctx, id, 0); err != nil {
		// Fall back to the pinned certificates.
		if p, lerr := c.people.Lookup(id); lerr != nil || p.Certs == nil {
			return Safety{}, err
		}
	}
	out := Safety{Number: account.SafetyNumber(c.core.Me, id)}
	c.core.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			out.Mine = account.ChainNumber(c.core.Me, id, ownHead(s, chain))
		}
	})
	err := c.core.View(func(tx *store.Tx) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		first := p.Certs.Certs()[0]
		out.Theirs = account.ChainNumber(c.core.Me, id, p.Certs.Head())
		out.Since, out.Recovered = first.Created.Time(), first.Kind == account.CertRecover
		contact := c.contact(tx, id)
		out.Verified, out.Contested = contact.Verified, contact.Contested
		return nil
	})
	return out, err
}

// ownHead returns the certificate of this device's generation. A device that a recovery excluded thus
// represents the chain before the recovery.
func ownHead(s *account.State, chain *account.Chain) *account.Cert {
	if cert, ok := s.Cert(); ok {
		return cert
	}
	return chain.Head()
}

// Verify marks the account as verified, and sends its stranded messages again. If given is not empty, it must equal
// the safety number, ignoring spaces. Errors: Denied (the numbers differ), those of Safety.
func (h ContactHandle) Verify(ctx context.Context, given string) (Contact, error) {
	s, err := h.Safety(ctx)
	if err != nil {
		return Contact{}, err
	}
	want := s.Number
	if s.Contested {
		want = s.Theirs
	}
	if given != "" && onlyDigits(given) != onlyDigits(want) {
		return Contact{}, fault.New(fault.Denied, "verify contact",
			"the safety numbers differ: this is not the account that the other side shows")
	}
	verified, err := h.setVerified(ctx, h.c.core.NowMS())
	if err != nil {
		return verified, err
	}
	if _, err := h.ResendStranded(ctx); err != nil {
		h.c.core.Log.Debug("stranded messages not sent again", "error", err) // they stay failed
	}
	return verified, nil
}

// Unverify undoes Verify.
func (h ContactHandle) Unverify(ctx context.Context) (Contact, error) { return h.setVerified(ctx, 0) }

func (h ContactHandle) setVerified(ctx context.Context, at unixms.Time) (out Contact, err error) {
	if err := ctx.Err(); err != nil {
		return out, err
	}
	c, id := h.c, h.id
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		if at != 0 {
			if _, err := c.people.Approve(tx, &p, at); err != nil {
				return err
			}
			c.people.Save(tx, p)
			at = max(at, p.ContestedAt+1) // order it after the contest, regardless of clock skew
		}
		if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.ContactVerified, string(id[:]),
			devicesync.Uint(uint64(at))); err != nil {
			return err
		}
		out = c.contact(tx, id)
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &id, Text: "verified"})
		fx.Kick(c.core.Me, id) // send the messages that were waiting for this
		return c.core.SaveDocuments(tx)
	})
	return out, err
}

func onlyDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, s)
}
