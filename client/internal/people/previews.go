package people

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A device that shows previews gives each contact a chain of daily keys, with which the contact encrypts the notes of its
// messages. A chain never reaches the account's other devices or the backup, and both sides erase its past days.
//
// The device replaces a chain when the contact has a new generation, which may exclude a device that knows the chain. The contact
// drops all chains when the access key changes, as it does after a revocation, and when the account is recovered.

const (
	// ownChainLife is the age at which a device replaces a chain that the contact has used.
	ownChainLife = 7 * core.Day
	// usedChainLife is the lifetime of a chain after its first use. It limits what a stolen chain opens if nobody replaces it.
	usedChainLife = 2 * ownChainLife
)

// An ownChain is the chain that this device has given a contact.
type ownChain struct {
	pushwire.Chain
	Since  unixms.Time
	Access unixms.Time // when the access key that it came with was set
	Used   bool        // the contact has written since
}

// A readerChain is the chain of one of a contact's devices.
type readerChain struct {
	pushwire.Chain
	Device    []byte
	Since     unixms.Time
	FirstUsed unixms.Time // 0: not yet
}

func (r readerChain) expired(now unixms.Time) bool {
	return r.FirstUsed != 0 && now.Sub(r.FirstUsed) > usedChainLife
}

// OwnChain returns the chain that this device has given a contact.
func (c *People) OwnChain(tx *store.Tx, id ident.AccountID) (pushwire.Chain, bool) {
	own, ok := metaOwnChain.For(id.String()).Lookup(tx)
	return own.Chain, ok
}

// OwnChains returns the accounts that have a chain of this device, and a number that changes with any of those.
func (c *People) OwnChains(tx *store.Tx) (holders []ident.AccountID, version uint64) {
	for _, text := range metaOwnChain.Suffixes(tx) {
		if id, err := ident.ParseAccountID(text); err == nil {
			holders = append(holders, id)
		}
	}
	return holders, metaChainsVersion.Get(tx)
}

// HasWritten reports whether this device has any sign that an account has sent mail to this one.
func (c *People) HasWritten(tx *store.Tx, p *Person) bool {
	_, _, tagged := c.TagKeyOf(tx, p.Account)
	return tagged || p.Named || !p.Access.IsZero() || tx.HasReceived(p.Account.String())
}

// NeedsChain reports whether a contact lacks a chain of this device, or has one that should be replaced.
func (c *People) NeedsChain(tx *store.Tx, id ident.AccountID) bool {
	own, ok := metaOwnChain.For(id.String()).Lookup(tx)
	_, access, _ := c.OwnAccess(tx)
	return !ok || own.Used && (own.Access != access || c.core.NowMS().Sub(own.Since) > ownChainLife)
}

// NewChain replaces this device's chain for a contact, who gets it with the next receipt or greeting.
func (c *People) NewChain(tx *store.Tx, id ident.AccountID) {
	own := ownChain{Since: c.core.NowMS()}
	own.Day = own.Since.Day() - 1 // the contact's clock may be behind
	rand.Read(own.Key[:])
	_, own.Access, _ = c.OwnAccess(tx)
	metaOwnChain.For(id.String()).Set(tx, own)
	metaChainsVersion.Add(tx, 1)
}

// DropOwnChain ends this device's chain for an account, and reports whether there was one.
func (c *People) DropOwnChain(tx *store.Tx, id ident.AccountID) bool {
	_, ok := c.OwnChain(tx, id)
	if ok {
		metaOwnChain.For(id.String()).Drop(tx)
		metaChainsVersion.Add(tx, 1)
	}
	return ok
}

// NoteOwnChainUsed records that a contact has sent a message that may have had a preview.
func (c *People) NoteOwnChainUsed(tx *store.Tx, id ident.AccountID) {
	key := metaOwnChain.For(id.String())
	if own, ok := key.Lookup(tx); ok && !own.Used {
		own.Used = true
		key.Set(tx, own)
	}
}

// offeredChain returns this device's chain for a contact as a message carries it, or nil.
func (c *People) offeredChain(tx *store.Tx, id ident.AccountID) *bodyv1.NoteChain {
	own, ok := metaOwnChain.For(id.String()).Lookup(tx)
	if !ok {
		return nil
	}
	entry := pushwire.Entry(id.Key(), c.core.Me, c.core.Keys.Device())
	return &bodyv1.NoteChain{Device: entry[pushwire.OwnerSize:], Since: int64(own.Since), Day: own.Day, Key: own.Key[:]}
}

// learnChain stores the chain of one of a contact's devices, unless a newer one is known.
func (c *People) learnChain(tx *store.Tx, id ident.AccountID, offer *bodyv1.NoteChain) {
	learned := readerChain{Device: offer.GetDevice(), Since: unixms.Time(offer.GetSince())}
	if len(learned.Device) != pushwire.OwnerSize || len(offer.GetKey()) != len(learned.Key) {
		return
	}
	today := c.core.NowMS().Day()
	chain, ok := pushwire.Chain{Day: offer.GetDay(), Key: [32]byte(offer.GetKey())}.At(today)
	key := metaReaderChains.For(id.String())
	all := key.Get(tx)
	sameDevice := func(r readerChain) bool { return bytes.Equal(r.Device, learned.Device) }
	if i := slices.IndexFunc(all, sameDevice); !ok || i >= 0 && all[i].Since >= learned.Since {
		return
	}
	learned.Chain = chain
	all = append(slices.DeleteFunc(all, sameDevice), learned)
	slices.SortFunc(all, func(a, b readerChain) int { return cmp.Compare(b.Since, a.Since) })
	key.Set(tx, all[:min(len(all), pushwire.MaxReaders)])
}

// noteChainsUsed starts the life of a contact's chains.
func (c *People) noteChainsUsed(tx *store.Tx, id ident.AccountID) {
	key := metaReaderChains.For(id.String())
	all := key.Get(tx)
	if !slices.ContainsFunc(all, func(r readerChain) bool { return r.FirstUsed == 0 }) {
		return
	}
	for i := range all {
		all[i].FirstUsed = cmp.Or(all[i].FirstUsed, c.core.NowMS())
	}
	key.Set(tx, all)
}

// readerKeys returns today's keys of the contact's devices that show previews.
func (c *People) readerKeys(tx *store.Tx, id ident.AccountID) (keys []pushwire.Key) {
	now := c.core.NowMS()
	for _, r := range metaReaderChains.For(id.String()).Get(tx) {
		if today, ok := r.At(now.Day()); ok && !r.expired(now) {
			keys = append(keys, today.NoteKey())
		}
	}
	return keys
}

// ChainErasureDue reports whether EraseChainKeys has work.
func (c *People) ChainErasureDue(tx *store.Tx) bool {
	return metaChainsDay.Get(tx) != uint64(c.core.NowMS().Day()) &&
		len(metaOwnChain.Suffixes(tx))+len(metaReaderChains.Suffixes(tx)) > 0
}

// EraseChainKeys advances this device's chains to yesterday, and those of contacts to today.
func (c *People) EraseChainKeys(context.Context) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		now := c.core.NowMS()
		for _, id := range metaOwnChain.Suffixes(tx) {
			own := metaOwnChain.For(id).Get(tx)
			var ok bool
			if own.Chain, ok = own.At(now.Day() - 1); ok {
				metaOwnChain.For(id).Set(tx, own)
			} else {
				metaOwnChain.For(id).Drop(tx)
			}
		}
		for _, id := range metaReaderChains.Suffixes(tx) {
			var kept []readerChain
			for _, r := range metaReaderChains.For(id).Get(tx) {
				var ok bool
				if r.Chain, ok = r.At(now.Day()); ok && !r.expired(now) {
					kept = append(kept, r)
				}
			}
			if len(kept) > 0 {
				metaReaderChains.For(id).Set(tx, kept)
			} else {
				metaReaderChains.For(id).Drop(tx)
			}
		}
		metaChainsDay.Set(tx, uint64(now.Day()))
		return tx.Err()
	})
}
