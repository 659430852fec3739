package core

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A copied profile, or one restored from a disk image, would be one device in two places, and neither would
// see what the other sends. Each device therefore has a random fencing token in the account's vault. Before a
// process stores anything, it replaces the token that its profile knows with a new one. A copy finds an
// unknown token and stores nothing from then on. The new token is written to disk before it is sent, so that
// a process that crashes in between recognizes it.
//
// A copy made while a process was running knows that process's token, so its first store succeeds. Each new
// token is announced in the account's mailbox, so the running process notices and takes the device back
// permanently.

// fence is the in-memory state of a process's fencing token.
type fence struct {
	guarded atomic.Bool   // Run has started; account creation needs no fencing
	state   atomic.Uint32 // fenceOpen, fenceHeld or fenceChallenged
	turn    chan struct{} // held while the token is renewed
	woken   chan struct{}
	wanted  chan struct{}    // see RenewFenceSoon
	moved   notify.Broadcast // fires when this copy loses the device or takes it over

	mu       sync.Mutex
	replaced []envelope.Seq // positions of the tokens that other processes recently replaced
}

// maxReplaced exceeds the number of token renewals by other devices and copies during one request.
const maxReplaced = 64

func (f *fence) note(replaced envelope.Seq) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replaced = append(f.replaced[max(0, len(f.replaced)-maxReplaced+1):], replaced)
}

// hold records that this process stored the token at head. It returns false if the token may already be
// outdated: the notice of its replacement can arrive before the response to the store.
func (f *fence) hold(before uint32, head envelope.Seq) bool {
	if !f.state.CompareAndSwap(before, fenceHeld) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !slices.Contains(f.replaced, head) || !f.state.CompareAndSwap(fenceHeld, fenceChallenged)
}

const (
	fenceOpen       = iota // the token may have been replaced
	fenceHeld              // this process stored the token and would be notified of a replacement
	fenceChallenged        // a copy of the profile replaced the held token
)

func newFence() fence {
	return fence{turn: make(chan struct{}, 1), woken: make(chan struct{}, 1), wanted: make(chan struct{}, 1)}
}

// EnableFencing makes all later stores wait until no other copy of the profile can be in use.
func (c *Core) EnableFencing() {
	c.fence.guarded.Store(true)
	c.View(func(tx *store.Tx) error {
		if fenceRecordOf(tx, c.Keys.Device()).state == fenceTakeOver {
			notify.Wake(c.fence.woken)
		}
		return nil
	})
}

// TakeOverDevice makes this copy of the profile the device and fences off all others.
func (c *Core) TakeOverDevice() error {
	err := c.Update(func(tx *store.Tx, _ *Effects) error {
		p := fenceRecordOf(tx, c.Keys.Device())
		p.state = fenceTakeOver
		p.save(tx)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	if c.Keys.copied.Swap(false) {
		c.Link.Reset() // it holds the error of a displaced copy
		c.fence.moved.Fire()
	}
	c.InvalidateFence()
	notify.Wake(c.fence.woken)
	return nil
}

// WaitCopied waits until Keys.Copied returns copied. It returns false if ctx ends first.
func (c *Core) WaitCopied(ctx context.Context, copied bool) bool {
	for {
		moved := c.fence.moved.Watch()
		if c.Keys.Copied() == copied {
			return true
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return false
		}
	}
}

// WaitActive waits until ctx ends, or this device is active again: the user has made this copy the device, or NoteActive was called.
func (c *Core) WaitActive(ctx context.Context) {
	for ctx.Err() == nil {
		moved := c.fence.moved.Watch()
		if c.Keys.CheckActive("") == nil {
			return
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
}

// NoteActive ends WaitActive after this removed device has recovered the account.
func (c *Core) NoteActive() { c.fence.moved.Fire() }

// InvalidateFence makes the next store renew the token, because this process may have missed a fence notice.
func (c *Core) InvalidateFence() { c.fence.state.Store(fenceOpen) }

// prepareTimeout bounds the renewal of RenewFenceSoon, which a store would have to wait for.
const prepareTimeout = 10 * time.Second

// RenewFenceSoon renews the token in the background if the next store would have to.
func (c *Core) RenewFenceSoon() {
	if !c.Exclusive() {
		notify.Wake(c.fence.wanted)
	}
}

// RunFencing renews the token after RenewFenceSoon and whenever a copy of the profile replaces it, until ctx ends.
func (c *Core) RunFencing(ctx context.Context) error {
	for {
		attempt, stop := ctx, func() {}
		select {
		case <-c.fence.woken:
		case <-c.fence.wanted: // nothing may be sent after all, so it does not retry for as long as an outage lasts
			attempt, stop = context.WithTimeout(ctx, prepareTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
		err := c.WaitOnline(attempt)
		if err == nil {
			err = c.EnsureExclusive(attempt)
		}
		stop()
		if err != nil { // the next store retries
			c.Log.Debug("place not taken", "error", err)
		}
	}
}

// renewing marks the context of requests that renew the token.
type renewing struct{}

// Fenced returns the context for a store that does not wait for a new token: one that is harmless from a copy, or that
// completes an operation which has just passed EnsureExclusive and has itself ended the subscription.
func Fenced(ctx context.Context) context.Context { return context.WithValue(ctx, renewing{}, true) }

// Exclusive reports whether EnsureExclusive would return immediately.
func (c *Core) Exclusive() bool { return !c.fence.guarded.Load() || c.fence.state.Load() == fenceHeld }

// EnsureExclusive renews the fencing token if necessary and fails if a copy of this profile holds it. It must
// precede every store. Errors: Denied (another copy holds the device), those of Request.
func (c *Core) EnsureExclusive(ctx context.Context) error {
	f := &c.fence
	if c.Exclusive() || ctx.Value(renewing{}) != nil {
		return nil
	}
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "check for copies of the profile", ctx.Err())
	}
	_, _, revoked := c.Keys.Summary()
	switch {
	case c.Keys.Copied():
		return errCopied("store")
	case revoked, f.state.Load() == fenceHeld: // a revoked device may still store a contest
		return nil
	}
	return c.renew(context.WithValue(ctx, renewing{}, true))
}

// renew stores a token that no copy of the profile can know.
func (c *Core) renew(ctx context.Context) error {
	checked := false
	for range 8 {
		before := c.fence.state.Load()
		p, fresh, err := c.nextToken(before == fenceChallenged)
		if err != nil {
			return err
		}
		resp, err := c.storeToken(ctx, p)
		if refuses(err) && !checked { // a restore of the cluster may be the reason
			if err := c.CheckRestore(ctx); err != nil {
				return err
			}
			checked = true
			if !errors.Is(err, fault.Stale) && c.RecentlyRestored() {
				continue
			}
		}
		switch {
		case err == nil:
			landmark := envelope.Envelope{Namespace: envelope.Vault, Key: account.FenceKey(p.device),
				Body: slices.Clone(p.next[:]), StoredAt: resp.Clock}
			if len(p.acked) >= maxAcked { // see storeToken
				p.confirm(p.next)
			} else {
				p.acked = append(p.acked, p.next)
			}
			p.head, p.next = resp.Results[0].Seq, token{}
			if fresh {
				p.state = fenceOurs
			}
			if err := c.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
				p.save(tx)
				c.NoteLandmark(tx, metaLandmarkToken, &landmark)
				return tx.Err()
			}); err != nil {
				return err
			}
			if fresh && c.fence.hold(before, p.head) {
				return nil
			}
			// Renew again: a crashed process sent this token, so a copy may know it, or it was replaced.
		case fault.HasReason(err, reason.MailboxFull):
			// The nodes check the token before the room, so no copy has the device. A stolen device that has filled the
			// mailbox must not stop this one's writes elsewhere. The next store checks again.
			return nil
		case !errors.Is(err, fault.Stale):
			return err
		default:
			if err := c.resolveTokenConflict(ctx, p, before == fenceChallenged); err != nil {
				return err
			}
		}
	}
	return fault.New(fault.Unavailable, "check for copies of the profile", "the nodes give contradictory "+
		"answers")
}

// nextToken returns the record with the token to send. fresh reports that it has never been sent.
func (c *Core) nextToken(firm bool) (p fenceRecord, fresh bool, err error) {
	if err := c.View(func(tx *store.Tx) error {
		p = fenceRecordOf(tx, c.Keys.Device())
		return tx.Err()
	}); err != nil || p.next != (token{}) {
		return p, false, err
	}
	rand.Read(p.next[:16])
	binary.BigEndian.PutUint64(p.next[24:], uint64(p.head))
	p.next[0] &^= 1
	if firm || p.state == fenceTakeOver {
		p.next[0] |= 1
	}
	return p, true, c.saveFenceRecord(p)
}

func (c *Core) saveFenceRecord(p fenceRecord) error {
	return c.Update(func(tx *store.Tx, _ *Effects) error {
		p.save(tx)
		return tx.Err()
	})
}

// noticeLife is the TTL of a fence notice in seconds. A process that was offline for longer renews its token
// before it stores anything.
const noticeLife = 600

// storeToken replaces the token that the profile knows and notifies other copies, which have the same keys.
func (c *Core) storeToken(ctx context.Context, p fenceRecord) (*envelope.Response, error) {
	return c.ownRequestVerified(ctx, func() (*envelope.Request, error) {
		var notice []byte
		var err error
		c.Keys.Read(func(s *account.State) {
			notice, err = s.SealCopy(rand.Reader, account.CopyFence,
				binary.BigEndian.AppendUint64(p.next[:], uint64(p.head)), c.Net.Now())
		})
		return &envelope.Request{Ops: []envelope.Op{
			envelope.Store{Namespace: envelope.Vault, Key: account.FenceKey(p.device), IfHead: &p.head,
				Body: p.next[:]},
			envelope.Store{Namespace: envelope.Sync, TTL: noticeLife, Body: notice},
		}}, err
	}, func(r *envelope.Request, _ *envelope.Response) *proof {
		if len(p.acked) < maxAcked {
			return nil // resolveTokenConflict detects a false acknowledgement
		}
		return storedProof(r)
	})
}

// resolveTokenConflict examines the token that is stored instead of the expected one. Unless it is one of
// this profile's or older than those, another copy holds the device. Errors: Denied.
func (c *Core) resolveTokenConflict(ctx context.Context, p fenceRecord, challenged bool) error {
	e, err := c.OwnKey(ctx, envelope.Vault, account.FenceKey(p.device), nil)
	if err != nil {
		return err
	}
	var there token
	p.head = 0
	if e != nil {
		copy(there[:], e.Body)
		p.head = e.Seq
	}
	// A copy's token is newer than any of this profile's. One from before the token that two replicas have
	// confirmed means that the cluster was restored from a backup.
	restored := len(p.acked) > 0 && p.acked[0].follows(p.head)
	switch {
	case e == nil, restored: // another restore may bring any of the earlier tokens back
		p.next = token{}
		return c.saveFenceRecord(p)
	case p.knows(there), p.state == fenceTakeOver, challenged && !there.firm():
		p.confirm(there)
		p.next = token{}
		return c.saveFenceRecord(p)
	}
	return c.markDisplaced("store")
}

// markDisplaced records that another copy of the profile holds the device, and returns that
// error.
func (c *Core) markDisplaced(op string) error {
	if err := c.Update(func(tx *store.Tx, _ *Effects) error {
		p := fenceRecordOf(tx, c.Keys.Device())
		p.state = fenceLost
		p.save(tx)
		return tx.Err()
	}); err != nil {
		return err
	}
	if !c.Keys.copied.Swap(true) {
		c.fence.moved.Fire()
	}
	return c.Keys.CheckActive(op)
}

// ApplyFenceNotice handles a notice that a process has renewed its fencing token.
func (c *Core) ApplyFenceNotice(tx *store.Tx, fx *Effects, notice []byte, _ unixms.Time) error {
	var t token
	var replaced envelope.Seq
	s := cryptobyte.String(notice)
	if !s.CopyBytes(t[:]) || !s.ReadUint64((*uint64)(&replaced)) {
		return nil
	}
	p := fenceRecordOf(tx, c.Keys.Device())
	if p.knows(t) {
		return tx.Err()
	}
	c.fence.note(replaced)
	if replaced == p.head && c.fence.state.CompareAndSwap(fenceHeld, fenceChallenged) {
		fx.Then(func() { notify.Wake(c.fence.woken) })
	}
	return tx.Err()
}
