package devices

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// rendezvousTTL is the lifetime of an offer in seconds. A waiting device renews it.
const rendezvousTTL = 3_600

// exchangeInvite shows the invitation, waits for the answer and joins the account. of is the profile's account,
// or zero.
func (c *Manager) exchangeInvite(ctx context.Context, of ident.AccountID, o JoinOptions) error {
	j, err := c.newJoiner()
	if err != nil {
		return err
	}
	if o.Pairing != nil {
		// It is stored only once it is answered. Its author could otherwise answer a later call without the link.
		j.Pair(o.Pairing)
	}
	c.core.SetIdentity(core.Identity{Key: j.Invite().GuestKey()})
	c.core.Mailbox = j.Invite().Rendezvous().Mailbox
	if err := c.core.Reconnect(); err != nil {
		return err
	}
	return c.connected(ctx, func(ctx context.Context) error {
		a, err := c.awaitAnswer(ctx, j, o)
		if err != nil {
			return err
		}
		if of != (ident.AccountID{}) && of != a.Account {
			if err := c.profile.Joiner().Remove(); err != nil { // the invitation is used up
				return err
			}
			return fault.New(fault.Denied, "join account",
				"account %s accepted the invitation, but this profile belongs to %s",
				core.Short(a.Account), core.Short(of)).Because(reason.OtherAccount)
		}
		if o.Pairing != nil {
			if err := c.profile.Joiner().Replace(j.Marshal()); err != nil {
				return err
			}
		}
		if c.core.Mailbox, err = account.MailboxOf(a.Account, c.core.Cluster.ID); err != nil {
			return err
		}
		c.core.Me = a.Account
		state, admitting, err := c.joinLog(ctx, j, a)
		if err != nil {
			return err
		}
		if err := c.core.SetKeys(state); err != nil {
			return err
		}
		if err := c.profile.SetStage(profile.StageLink); err != nil {
			return err
		}
		return c.finishJoin(ctx, admitting)
	})
}

// newJoiner generates the new device's keys, or loads those of an earlier call.
func (c *Manager) newJoiner() (*account.Joiner, error) {
	b, err := c.profile.Joiner().Load()
	if err == nil {
		return account.UnmarshalJoiner(b)
	}
	if !errors.Is(err, fault.NotFound) {
		return nil, profile.DamageOf("joiner", err)
	}
	j, err := account.NewJoiner(rand.Reader, c.core.Cluster.ID, c.core.Label, time.Now())
	if err != nil {
		return nil, err
	}
	return j, c.profile.Joiner().Replace(j.Marshal())
}

// errAnswered ends the subscription once the answer has arrived.
var errAnswered = errors.New("answered")

// awaitAnswer stores the offer in the invitation's mailbox and waits for an answer.
func (c *Manager) awaitAnswer(ctx context.Context, j *account.Joiner,
	o JoinOptions) (answer *account.Answer, err error) {
	box := boxOf(j.Invite())
	shown := false
	for delay := time.Duration(0); ; {
		err = c.putOffer(ctx, box, j)
		// The device that reads the invitation admits this one.
		waiting := errors.Is(err, fault.ErrNotAdmitted)
		if !shown && (err == nil || waiting) {
			shown = true
			o.OnInvite(j.Invite().String(), j.Device())
		}
		if waiting {
			delay = 0
			_ = retry.Sleep(ctx, time.Second)
		}
		if err == nil {
			err = box.Subscribe(ctx, c.core, 0, func() {}, func(e envelope.Envelope) error {
				if e.Key != account.AnswerKey {
					return nil
				}
				var aerr error
				if answer, aerr = j.OpenAnswer(e.Body); aerr != nil {
					c.core.Log.Debug("answer not opened", "error", aerr)
					return nil // junk, or meant for another device
				}
				return errAnswered
			})
		}
		switch {
		case answer != nil:
			return answer, nil
		case ctx.Err() != nil:
			return nil, fault.Wrap(fault.Unavailable, "wait for an answer", ctx.Err())
		case !shown && !errors.Is(err, fault.Unavailable):
			return nil, err
		}
		delay = min(retry.NextDelay(delay, err), 5*time.Second)
		retry.Sleep(ctx, delay)
	}
}

// boxOf returns the one-time mailbox of an invitation.
func boxOf(i account.Invite) onetime.Box {
	r := i.Rendezvous()
	return onetime.Box{Mailbox: r.Mailbox, Key: r.Key, Authority: r.Authority, Purpose: core.PurposeFetch,
		TTL: rendezvousTTL}
}

// putOffer creates the one-time mailbox and stores the offer. Repeating it extends the offer's lifetime.
func (c *Manager) putOffer(ctx context.Context, box onetime.Box, j *account.Joiner) error {
	c.core.WarmPair(box.Purpose, box.Mailbox) // the mailbox is emptied through two replicas
	if err := box.Open(ctx, c.core); err != nil {
		return err
	}
	blob, err := j.SealOffer(rand.Reader)
	if err != nil {
		return err
	}
	return box.Put(ctx, c.core, account.OfferKey, blob)
}

// joinLog reads the account's certificates up to the one that the answer names. The change that it returns holds
// only that generation's device group, unverified; it can be nil.
func (c *Manager) joinLog(ctx context.Context, j *account.Joiner,
	a *account.Answer) (s *account.State, admitting *account.Change, err error) {
	for delay := time.Duration(0); ; {
		certs, group, err := c.core.ReadAll(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: c.core.Mailbox,
			Namespaces: []envelope.Namespace{envelope.Certs},
			Extra:      []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Devices, Key: account.GroupKey(a.G)}}})
		if len(group) == 1 && len(group[0].Envelopes) == 1 {
			admitting = &account.Change{G: a.G, Group: group[0].Envelopes[0].Body}
		}
		if err == nil || core.IsGone(err) {
			if s, err = j.Join(a, certs); err == nil {
				return s, admitting, nil
			}
		}
		if !errors.Is(err, fault.Stale) && !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return nil, nil, err
		}
		delay = min(retry.NextDelay(delay, err), 5*time.Second)
		retry.Sleep(ctx, delay)
	}
}

// finishJoin adopts the generation, loads the shared documents and empties the one-time mailbox. admitting
// is the result of joinLog.
func (c *Manager) finishJoin(ctx context.Context, admitting *account.Change) error {
	var beside sync.WaitGroup
	defer beside.Wait()
	if b, err := c.profile.Joiner().Load(); err == nil {
		if j, err := account.UnmarshalJoiner(b); err == nil {
			// The answer is on disk. The mailbox expires by itself within the hour: not worth failing for.
			beside.Go(func() { c.core.Log.Debug("rendezvous closed", "error", boxOf(j.Invite()).Empty(ctx, c.core)) })
		}
	}
	err := c.core.AdoptKnown(ctx, admitting)
	for delay := time.Duration(0); ; {
		if _, g, _ := c.core.Keys.Summary(); g > 0 {
			break
		}
		if err != nil && !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		delay = min(retry.NextDelay(delay, err), 5*time.Second)
		retry.Sleep(ctx, delay)
		err = c.core.CatchUpOwn(ctx, 0)
	}
	beside.Go(func() { c.histories.Prefetch(ctx) })
	return c.loadAccountState(ctx, nil, "")
}

// JoinOptions is client.JoinOptions.
type JoinOptions struct {
	OnInvite func(invite string, device ident.DeviceID)
	Pairing  *account.Pairing // of Config.DeviceLink; nil: none
}

// Join implements client.Join. old is the profile's keyring, if it has one. Join reports whether the
// invitation was shown, after which it may be answered at any time.
func (c *Manager) Join(ctx context.Context, old *core.Keyring, o JoinOptions) (shown bool, err error) {
	p := c.profile
	stage, err := p.Stage()
	if err != nil {
		return false, err
	}
	if old == nil || stage == profile.StageReady && old.CheckActive("") != nil {
		show := o.OnInvite
		o.OnInvite = func(invite string, device ident.DeviceID) {
			shown = true
			if show != nil {
				show(invite, device)
			}
		}
		of := p.Account()
		if old != nil {
			of = old.Account()
		}
		err = c.exchangeInvite(ctx, of, o)
	} else { // an earlier call received the answer, but did not finish
		c.core.Keys = old
		if b, err := p.Joiner().Load(); err == nil {
			if j, err := account.UnmarshalJoiner(b); err == nil {
				c.core.SetIdentity(core.Identity{Key: j.Invite().GuestKey()})
			}
		}
		if err = c.core.SetAccount(old.Account()); err == nil {
			err = c.connected(ctx, func(ctx context.Context) error { return c.finishJoin(ctx, nil) })
		}
	}
	if err == nil {
		err = c.core.Update(dropAudit)
	}
	if err != nil {
		return shown, err
	}
	if c.core.WasCopied() {
		c.histories.Share()
	}
	if err := c.markReady(); err != nil {
		return shown, err
	}
	return shown, c.profile.Joiner().Remove()
}
