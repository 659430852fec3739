package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
)

// slotWitnesses is how many replicas must lack a slot before the account concludes that it was removed.
const slotWitnesses = 3

// scouted is the result of reading the log ahead of the state: the newest read key, which is needed to fetch
// messages, and the slots up to it.
type scouted struct {
	generation ident.GroupGeneration
	read       private.Key // seed
	slots      map[groups.Locator][]byte
}

// setAhead keeps the read key of s, which is ahead of the group's state, and the slots that lead to it.
func (w *worker) setAhead(s *groups.State, slots map[groups.Locator][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ahead = &scouted{generation: s.Generation(), read: s.ReadKey(), slots: slots}
}

// forgetAhead undoes setAhead.
func (w *worker) forgetAhead() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ahead = nil
}

func (w *worker) aheadOf(generation ident.GroupGeneration) (key private.Key, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ahead == nil || w.ahead.generation <= generation {
		return key, false
	}
	return w.ahead.read, true
}

func (w *worker) scoutedSlot(at groups.Locator) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ahead == nil {
		return nil
	}
	return w.ahead.slots[at]
}

// heldLog is a log in memory. Ten years of a thousand members take less than 200 MB, and nodes then refuse most
// commits, so a log beyond Tunables.GroupLog was fabricated by the nodes or an admin.
type heldLog struct {
	commits []envelope.Envelope
	size    int
}

// add appends commits. Errors: Corrupt (the log would exceed most bytes).
func (l *heldLog) add(most int, all ...envelope.Envelope) error {
	for _, e := range all {
		if l.size += len(e.Body) + 128; l.size > most {
			return fault.New(fault.Corrupt, "read group log",
				"the log exceeds %d MiB", most>>20)
		}
		l.commits = append(l.commits, e)
	}
	return nil
}

// fetchLog returns the commits that follow after, from a replica that has reached head. Errors: Corrupt (the
// log does not end).
func (w *worker) fetchLog(ctx context.Context, key account.Signer, after,
	head envelope.Seq) ([]envelope.Envelope, error) {
	return w.fetchAll(ctx, key, envelope.GroupLog, after, head)
}

// fetchAll is fetchLog for any namespace.
func (w *worker) fetchAll(ctx context.Context, key account.Signer, ns envelope.Namespace, after,
	head envelope.Seq) ([]envelope.Envelope, error) {
	var log heldLog
	for {
		page, err := w.fetchPage(ctx, key, ns, after, head)
		if err != nil {
			return nil, err
		}
		if err := log.add(w.c.core.Tunables.GroupLog, page.Envelopes...); err != nil {
			return nil, err
		}
		if !page.More {
			return log.commits, nil
		}
		if page.Seq <= after {
			return nil, fault.New(fault.Corrupt, "read group log", "a page does not advance")
		}
		after = page.Seq
	}
}

var errLostCommits = fault.New(fault.Corrupt, "read group log",
	"the cluster has lost a part of the group's log to a damaged disk, so nobody can join: "+
		"an admin has to create a new group")

func (w *worker) fetchPage(ctx context.Context, key account.Signer, ns envelope.Namespace, after,
	head envelope.Seq) (page envelope.Result, err error) {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: w.mailbox, MinSeq: head,
		Ops: []envelope.Op{envelope.Retrieve{Namespaces: []envelope.Namespace{ns}, After: after}}}
	resp, _, err := w.c.core.Request(ctx, core.PurposeInbox, r, key)
	if refusal, ok := errors.AsType[*fault.Error](err); ok && refusal.Detail == envelope.LostCommits {
		w.c.core.Net.Elsewhere(w.mailbox) // one replica of several may lie
		return page, errLostCommits
	}
	if err != nil {
		return page, err
	}
	return resp.Results[0], nil
}

// fetchSlot returns the slot at a locator, or nil if the swarm's leader reports that there is none.
func (w *worker) fetchSlot(ctx context.Context, key account.Signer, at groups.Locator) ([]byte, error) {
	resp, _, err := w.c.request(ctx, w.id, key, envelope.RetrieveKey{Namespace: envelope.GroupSlots, Key: at})
	switch {
	case errors.Is(err, fault.NotFound):
		return nil, nil
	case err != nil:
		return nil, err
	case len(resp.Results[0].Envelopes) != 1:
		return nil, fault.New(fault.Corrupt, "fetch slot", "%d envelopes, want 1",
			len(resp.Results[0].Envelopes))
	}
	return resp.Results[0].Envelopes[0].Body, nil
}

// slotRequest describes the slot that a commit has for this account.
type slotRequest struct {
	at    groups.Locator
	must  bool // there is a slot
	fresh bool // it holds a new generation's keys: without it the account is excluded

	before groups.Locator // the account's previous slot
}

// slotRequestOf returns this account's slotRequest for the commit that follows s.
func slotRequestOf(s *groups.State, commit []byte) (out slotRequest) {
	c, err := envelope.DecodeCommit(commit)
	if index, _ := s.Head(); err != nil || c.Index != index+1 {
		return out // Apply reports the error
	}
	if out.at, out.must, err = s.Needs(commit); err != nil {
		return slotRequest{}
	}
	out.fresh, out.before = out.must && c.Generation != s.Generation(), s.Slot()
	return out
}

// slot fetches the requested slot, or returns nil. A single node could withhold a slot to make a member
// believe that it was removed, so other replicas must confirm that it is missing.
func (w *worker) slot(ctx context.Context, wish slotRequest, key account.Signer) ([]byte, error) {
	if !wish.must {
		return nil, nil
	}
	if b := w.scoutedSlot(wish.at); b != nil {
		return b, nil
	}
	b, err := w.fetchSlot(ctx, key, wish.at)
	for asked := 1; err == nil && b == nil && wish.fresh && asked < slotWitnesses; asked++ {
		w.c.core.Net.Elsewhere(w.mailbox)
		b, err = w.fetchSlot(ctx, key, wish.at)
	}
	return b, err
}

// scout reads the log ahead of the state to find the newest generation's read key, since nodes serve no
// messages to older keys. The state itself applies the commits in order with the messages.
func (w *worker) scout(ctx context.Context, head envelope.Seq) error {
	var s *groups.State
	var cursor envelope.Seq
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return err
		}
		cursor, s = g.Cursor, g.state.Clone()
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if s == nil {
		return fault.New(fault.Unavailable, "follow group", "this device lacks the group's keys")
	}
	was, key := s.Generation(), seedKey{s.ReadKey()}
	log, err := w.fetchLog(ctx, key, cursor, head)
	if err != nil {
		return err
	}
	slots := map[groups.Locator][]byte{}
	for _, e := range log {
		wish := slotRequestOf(s, e.Body)
		slot, err := w.slot(ctx, wish, key)
		if err != nil {
			return err
		}
		if wish.fresh && slot == nil {
			return w.leftOut(ctx, e, wish, key)
		}
		if err := s.Apply(w.c.core.Net.Now(), e.Body, slot); err != nil {
			return w.refused(ctx, e, wish, err)
		}
		if slot != nil {
			slots[wish.at] = slot
		}
	}
	if s.Generation() == was {
		return fault.New(fault.Unavailable, "follow group", "the log does not show the new keys yet")
	}
	w.setAhead(s, slots)
	w.c.Moved.Fire()
	return nil
}

// refuse warns, once, that the log from the nodes differs from this device's.
func (w *worker) refuse(cause error) error {
	return w.warn(errOtherLog.Detail + ": " + cause.Error())
}

// warn sets the group's warning and notifies the user once. It returns an error, so that the subscription
// ends and is retried on another replica.
func (w *worker) warn(text string) error {
	if err := w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		w.c.warn(tx, fx, g, text)
	}); err != nil {
		return err
	}
	w.stuck.Store(true)
	w.c.Moved.Fire()
	return fault.New(fault.Unavailable, "follow group", "%s", text)
}
