package usernames

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/username"
)

// Own returns the names that the account holds or has lost, and the one that it shows.
func (n *Names) Own(tx *store.Tx) (all []Holding, shown username.Name) {
	return slices.DeleteFunc(n.holdings(tx), func(h Holding) bool { return !h.owned() && h.State != Lost }),
		n.shown(tx)
}

func (n *Names) get(name username.Name) (h Holding, offers []store.NameOffer, err error) {
	err = n.core.View(func(tx *store.Tx) error {
		h, offers = n.holding(tx, name.Skeleton()), n.Offers(tx)
		return tx.Err()
	})
	return h, offers, err
}

func errNotHeld(name username.Name) error {
	return fault.New(fault.NotFound, "", "@%s is not one of your usernames", name)
}

func errTaken(name username.Name, e entry) error {
	if e.record != nil && e.record.Name != name {
		return fault.New(fault.Exists, "", "@%s looks too much like @%s, which is taken", name, e.record.Name).
			Because(reason.UsernameAlike, "username", "@"+fmt.Sprint(e.record.Name))
	}
	return fault.New(fault.Exists, "", "the username @%s is taken", name).
		Because(reason.UsernameTaken, "username", "@"+fmt.Sprint(name))
}

// Claim implements client.UsernameHandle.Claim.
func (n *Names) Claim(ctx context.Context, name username.Name, progress func(done, total int)) error {
	unlock, err := n.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	e, err := n.read(ctx, name, 0)
	if err != nil {
		return err
	}
	was, offers, err := n.get(name)
	if err != nil {
		return err
	}
	offer := offerFor(e.record, offers)
	mine := was.controls(e.record) != nil && e.record.Account == n.core.Me
	if e.stored != nil && !mine && offer == nil {
		return errTaken(name, e)
	}
	h, err := n.change(name, func(h *Holding) {
		if offer != nil {
			n.addKey(h, offer)
		}
		if !mine || h.State != Held { // a new key also withdraws an offer
			n.addKey(h, nil)
			h.State, h.Peer = claiming, ident.AccountID{}
		}
		h.Name = name
		if mine {
			h.State = Held
		}
	})
	if err == nil {
		err = n.backUp(ctx)
	}
	h.State = Held
	if err == nil {
		e, err = n.reconcile(ctx, &h, progress)
	}
	if err != nil {
		return err
	}
	won := e.record != nil && e.record.Account == n.core.Me
	if _, err := n.change(name, func(h *Holding) {
		h.State = none
		if won {
			h.State, h.Until = Held, e.record.Until
		}
	}); err != nil {
		return err
	}
	if !won {
		return errTaken(name, e)
	}
	_, err = n.closeOffers(name)
	return err
}

// Offers returns the offers that no device of the account has accepted or declined.
func (n *Names) Offers(tx *store.Tx) []store.NameOffer {
	return slices.DeleteFunc(tx.NameOffers(), func(o store.NameOffer) bool {
		sum := sha256.Sum256(o.Seed)
		answered := n.core.Docs(tx).Elements(devicesync.NameAnswered, username.Name(o.Name).Skeleton())
		return slices.ContainsFunc(answered, func(e []byte) bool { return bytes.Equal(e, sum[:]) })
	})
}

// closeOffers marks the offers of a name as answered on all devices, and reports whether there were any. Their rows
// stay, because reconciliation would add them again.
func (n *Names) closeOffers(name username.Name) (found bool, err error) {
	err = n.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for _, o := range n.Offers(tx) {
			if o.Name != string(name) {
				continue
			}
			found = true
			sum := sha256.Sum256(o.Seed)
			if err := n.core.Docs(tx).Add(devicesync.NameAnswered, name.Skeleton(), sum[:]); err != nil {
				return err
			}
		}
		return n.core.SaveDocuments(tx)
	})
	return found, err
}

// offerFor returns the seed of the offered key that controls the name of r, or nil.
func offerFor(r *username.Record, offers []store.NameOffer) []byte {
	for _, o := range offers {
		if r != nil && private.KeyOf([private.Size]byte(o.Seed)).Signing().Public() == r.Authority {
			return o.Seed
		}
	}
	return nil
}

// Show makes name the one that other accounts see; "" shows none. Errors: NotFound.
func (n *Names) Show(name username.Name) error {
	return n.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if h := n.holding(tx, name.Skeleton()); name != "" && (!h.owned() || h.Name != name) {
			return errNotHeld(name)
		}
		fx.Emit(core.Event{Kind: core.EventAccount, Text: "profile"})
		return n.show(tx, name)
	})
}

// alter applies f to a name of the account, and reconciles its mailbox. The caller holds the lock.
func (n *Names) alter(ctx context.Context, name username.Name, f func(*Holding)) (Holding, entry, error) {
	h, _, err := n.get(name)
	if err == nil && (h.Name != name || !h.owned() && h.State != Lost) {
		err = errNotHeld(name)
	}
	if err == nil {
		h, err = n.change(name, f)
	}
	if err == nil {
		err = n.backUp(ctx)
	}
	if err != nil {
		return h, entry{}, err
	}
	e, err := n.reconcile(ctx, &h, nil)
	return h, e, err
}

// Release implements client.UsernameHandle.Release.
func (n *Names) Release(ctx context.Context, name username.Name) error {
	unlock, err := n.lock(ctx)
	if err != nil {
		return err
	}
	_, _, err = n.alter(ctx, name, func(h *Holding) { h.State = released })
	unlock()
	if !errors.Is(err, fault.NotFound) {
		return err
	}
	if declined, closeErr := n.closeOffers(name); declined || closeErr != nil {
		return closeErr
	}
	return err
}

// SummarizeOffer is the inbox.Summary of an offer.
func SummarizeOffer(*store.Tx, *inbox.Claim) string { return "(an offer of a username)" }

// HandleOffer applies another account's offer of one of its usernames.
func (n *Names) HandleOffer(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	offer := m.Body.GetNameOffer()
	name, err := username.Parse(offer.GetName())
	if err != nil || len(offer.GetSeed()) != private.Size || n.holding(tx, name.Skeleton()).State == Held {
		return nil
	}
	tx.AddNameOffer(store.NameOffer{Sender: m.Sender, Name: string(name), Seed: offer.GetSeed()})
	if m.From.Approved { // a stranger's offer only appears in the list
		fx.Emit(core.Event{Kind: core.EventNotice, Contact: &m.Sender,
			Text: fmt.Sprintf("%s offers you the username @%s; claim it to accept", core.Short(m.Sender),
				name),
			Reason: reason.Of(reason.UsernameOffered, "username", "@"+fmt.Sprint(name))})
	}
	return tx.Err()
}
