package usernames

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
)

const (
	renewAfter = 30 * 24 * time.Hour
	attempts   = 6
)

// An action is the request that brings a name's mailbox closer to its Holding.
type action int

const (
	nothing action = iota
	create
	replace // the record, and the key if there is a newer one
	remove
)

// nextAction returns the action for h, given the mailbox's entry. A claim that the user is waiting for counts
// as Held.
func (n *Names) nextAction(h *Holding, e entry) action {
	key := h.controls(e.record)
	switch {
	case e.stored == nil && (h.owned() || h.State == Lost):
		return create
	case key == nil:
		return nothing
	case h.State == released:
		return remove
	case h.State == transferred && (e.record.Account != n.core.Me || key == h.newest()):
		return nothing
	case key != h.newest(), e.record.Account != n.core.Me, e.record.Name != h.Name,
		e.record.Until.Sub(n.core.NowMS()) < username.Life-renewAfter:
		return replace
	}
	return nothing
}

// reconcile makes the mailbox of h match it and returns the resulting entry. It believes no answer to a
// write: only a verified read ends it. progress, if not nil, is told about the stamp of a claim.
func (n *Names) reconcile(ctx context.Context, h *Holding, progress func(done, total int)) (entry, error) {
	e, err := n.read(ctx, h.Name, 0)
	if err != nil {
		return e, err
	}
	return n.reconcileFrom(ctx, h, e, progress)
}

// reconcileFrom is reconcile for a caller that has just read the entry.
func (n *Names) reconcileFrom(ctx context.Context, h *Holding, e entry, progress func(done, total int)) (entry, error) {
	mailbox := n.keysOf(h.Name).Mailbox
	var claim *envelope.Request // kept between attempts, because its stamp is expensive
	var claimBits uint8
	var refusal error
	for attempt := 0; ; attempt++ {
		act := n.nextAction(h, e)
		if act == nothing {
			return e, nil
		}
		if attempt == attempts {
			return e, cmp.Or(refusal, error(fault.New(fault.Unavailable, "store username",
				"the nodes acknowledge the change but do not show it; try again")))
		}
		if attempt > 0 {
			n.core.Net.Elsewhere(mailbox)
			retry.Sleep(ctx, time.Duration(attempt)*100*time.Millisecond)
		}
		var r *envelope.Request
		var key account.Signer
		var err error
		switch bits := n.core.Net.Directory().Params.NameStampBits(); act {
		case create:
			if claim == nil || bits != claimBits {
				claim, err = n.claimRequest(ctx, h, bits, progress)
			}
			r, key, claimBits = claim, n.keysOf(h.Name).Claim, bits
		case replace:
			r, err = n.replaceRequest(h, e)
			key = h.controls(e.record).signer()
		case remove:
			hash := envelope.HashOf(mailbox, envelope.Name, e.stored.Key, e.stored.Body)
			r = &envelope.Request{Mailbox: mailbox,
				Ops: []envelope.Op{envelope.Delete{Namespace: envelope.Name, Hashes: []envelope.Hash{hash}}}}
			key = h.controls(e.record).signer()
		}
		if err != nil {
			return e, err
		}
		resp, _, err := n.core.Request(ctx, core.PurposeSend, r, key)
		if act == create && h.owned() && errors.Is(err, fault.Stale) {
			n.refill(ctx, h)
		}
		if ctx.Err() != nil {
			return e, ctx.Err()
		}
		refusal = err
		var written envelope.Seq
		if err == nil {
			written = resp.Results[len(resp.Results)-1].Seq
		}
		if e, err = n.read(ctx, h.Name, written); err != nil {
			return e, err
		}
	}
}

// refill stores a record in a mailbox that has lost it to a damaged disk, and has kept one of h's keys as its authority.
// The caller reads the result.
func (n *Names) refill(ctx context.Context, h *Holding) {
	for _, key := range slices.Backward(h.keys) {
		lost := entry{stored: new(envelope.Envelope), record: &username.Record{Authority: key.signer().Public()}}
		r, err := n.replaceRequest(h, lost)
		if err == nil {
			_, _, err = n.core.Request(ctx, core.PurposeSend, r, key.signer())
		}
		if !errors.Is(err, fault.Denied) {
			return
		}
	}
}

// storeRecord returns the operation that stores a new record of h in place of the envelope with number head.
func (n *Names) storeRecord(h *Holding, head envelope.Seq) (put envelope.Store, err error) {
	keys := n.keysOf(h.Name)
	r := &username.Record{Name: h.Name, Account: n.core.Me, Authority: h.newest().signer().Public(),
		Until: unixms.Of(n.core.Net.Now().Add(username.Life))}
	var vouch []byte
	n.core.Keys.Read(func(s *account.State) { vouch, err = s.Vouch(keys.Statement(r)) })
	if err != nil {
		return put, err
	}
	copy(r.Vouch[:], vouch)
	put = envelope.Store{Namespace: envelope.Name, TTL: uint32(envelope.MaxNameLife / time.Second),
		IfHead: &head}
	put.Body, err = keys.Seal(rand.Reader, r)
	return put, err
}

func (n *Names) claimRequest(ctx context.Context, h *Holding, bits uint8,
	progress func(done, total int)) (*envelope.Request, error) {
	mailbox := n.keysOf(h.Name).Mailbox
	put, err := n.storeRecord(h, 0)
	hash := envelope.HashOf(mailbox, put.Namespace, put.Key, put.Body)
	for part := 0; part < envelope.ClaimParts && err == nil; part++ {
		partHash, partBits := envelope.ClaimPart(hash, part, bits)
		put.Admission = append(put.Admission, grind.Stamp(mailbox, partHash, n.core.NowMS(), partBits)...)
		err = ctx.Err()
		if progress != nil {
			progress(part+1, envelope.ClaimParts)
		}
	}
	return &envelope.Request{Mailbox: mailbox, Ops: []envelope.Op{
		envelope.SetAuthority{Change: envelope.Genesis, Key: h.newest().signer().Public()}, put}}, err
}

func (n *Names) replaceRequest(h *Holding, e entry) (*envelope.Request, error) {
	put, err := n.storeRecord(h, e.stored.Seq)
	r := &envelope.Request{Mailbox: n.keysOf(h.Name).Mailbox, Ops: []envelope.Op{put}}
	if key := h.newest().signer().Public(); key != e.record.Authority {
		r.Ops = append(r.Ops, envelope.SetAuthority{Change: envelope.Rotate, Key: key})
	}
	return r, err
}

// backUp stores the documents where other devices and the recovery phrase find them. A key must be there
// before it controls a name.
func (n *Names) backUp(ctx context.Context) error {
	if err := n.docs.Flush(ctx); err != nil {
		return err
	}
	return n.docs.WriteSnapshot(ctx)
}

// maintain reconciles one own name in the background, and updates its state from the result.
func (n *Names) maintain(ctx context.Context, h Holding) (err error) {
	age := n.core.NowMS().Sub(h.Since)
	if (h.State == released || h.State == transferred) && age > core.JournalLife {
		_, err := n.change(h.Name, func(h *Holding) { h.State = none })
		return err
	}
	if (h.owned() || h.State == Lost) && n.exposed(&h) {
		offered := h.State == Offered
		if h, err = n.change(h.Name, func(h *Holding) { n.addKey(h, nil) }); err != nil {
			return err
		}
		// The state stays Offered until the read below shows whether the offer was accepted in time.
		defer func() {
			if offered && err == nil {
				err = n.withdrawOffer(h.Name)
			}
		}()
	}
	if h.State == none {
		return nil
	}
	if err := n.docs.Flush(ctx); err != nil {
		return err
	}
	e, err := n.read(ctx, h.Name, 0)
	if act := n.nextAction(&h, e); err == nil && act != nothing && h.State != claiming {
		if act == replace && h.controls(e.record) != h.newest() {
			err = n.docs.WriteSnapshot(ctx)
		}
		if err == nil {
			e, err = n.reconcileFrom(ctx, &h, e, nil)
		}
	}
	if err != nil {
		return err
	}
	var notice core.Event
	_, err = n.change(h.Name, func(now *Holding) {
		if now.State == h.State && now.Since == h.Since { // no other device has changed it meanwhile
			notice = n.conclude(now, e)
		}
	})
	if err == nil && notice.Text != "" {
		n.core.Announce(notice)
	}
	return err
}

// conclude updates h from the entry of its reconciled mailbox, and returns a notice for the user, if any.
func (n *Names) conclude(h *Holding, e entry) (notice core.Event) {
	var holder ident.AccountID
	if e.record != nil {
		holder = e.record.Account
	}
	switch {
	case h.State == released || h.State == transferred:
	case holder == n.core.Me && h.controls(e.record) != nil:
		h.Until = e.record.Until
		if h.State != Offered {
			h.State, h.Peer = Held, ident.AccountID{}
		}
	case h.State == claiming:
		if n.core.NowMS().Sub(h.Since) > 24*time.Hour {
			h.State = none
		}
	case h.State == Offered && holder == h.Peer:
		h.State = transferred
		return core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.UsernameAccepted, "username", "@"+string(h.Name)),
			Text: fmt.Sprintf("%s has accepted the username @%s", core.Short(holder), h.Name)}
	case holder == n.core.Me: // another device has added a key that has not arrived yet
	default:
		h.State, h.Peer = Lost, holder
		leadsTo := "no account"
		if e.record != nil {
			leadsTo = "another account, " + holder.String()
		}
		return core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.UsernameLost, "username", "@"+string(h.Name)),
			Text: fmt.Sprintf("your username @%s leads to %s: tell people to use your account ID until it is resolved",
				h.Name, leadsTo)}
	}
	return notice
}

// withdrawOffer records that the key in an open offer has been replaced.
func (n *Names) withdrawOffer(name username.Name) error {
	withdrawn := false
	_, err := n.change(name, func(h *Holding) {
		if withdrawn = h.State == Offered; withdrawn {
			h.State, h.Peer = Held, ident.AccountID{}
		}
	})
	if withdrawn && err == nil {
		n.core.Announce(core.Event{Kind: core.EventNotice,
			Text: fmt.Sprintf("the transfer of @%s was cancelled because a device was removed; repeat it",
				name),
			Reason: reason.Of(reason.TransferCancelled, "username", "@"+fmt.Sprint(name))})
	}
	return err
}
