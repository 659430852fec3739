package member

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// SlotWitnesses is the number of replicas that must lack a slot before the account concludes that it was removed.
const SlotWitnesses = 3

// scouted is the result of reading the log ahead of the state: the newest read key, which is needed to fetch
// messages, and the slots up to it.
type scouted struct {
	generation ident.GroupGeneration
	read       private.Key // seed
	slots      map[groups.Locator][]byte
}

// SetAhead keeps the read key of s, which is ahead of the group's state, and the slots that lead to it.
func (box *Mailbox) SetAhead(s *groups.State, slots map[groups.Locator][]byte) {
	box.mu.Lock()
	defer box.mu.Unlock()
	box.ahead = &scouted{generation: s.Generation(), read: s.ReadKey(), slots: slots}
}

// ForgetAhead undoes SetAhead.
func (box *Mailbox) ForgetAhead() {
	box.mu.Lock()
	defer box.mu.Unlock()
	box.ahead = nil
}

func (box *Mailbox) aheadOf(generation ident.GroupGeneration) (key private.Key, ok bool) {
	box.mu.Lock()
	defer box.mu.Unlock()
	if box.ahead == nil || box.ahead.generation <= generation {
		return key, false
	}
	return box.ahead.read, true
}

func (box *Mailbox) scoutedSlot(at groups.Locator) []byte {
	box.mu.Lock()
	defer box.mu.Unlock()
	if box.ahead == nil {
		return nil
	}
	return box.ahead.slots[at]
}

// HeldLog is a log in memory. Ten years of a thousand members take less than 200 MB, and nodes then refuse most
// Commits, so a log beyond Tunables.GroupLog was fabricated by the nodes or an admin.
type HeldLog struct {
	Commits []envelope.Envelope
	size    int
}

// Add appends commits. Errors: Corrupt (the log would exceed most bytes).
func (l *HeldLog) Add(most int, all ...envelope.Envelope) error {
	for _, e := range all {
		if l.size += len(e.Body) + 128; l.size > most {
			return fault.New(fault.Corrupt, "read group log",
				"the log exceeds %d MiB", most>>20)
		}
		l.Commits = append(l.Commits, e)
	}
	return nil
}

// FetchLog returns the commits that follow after, from a replica that has reached head. Errors: Corrupt (the
// log does not end).
func (box *Mailbox) FetchLog(ctx context.Context, key account.Signer, after,
	head envelope.Seq) ([]envelope.Envelope, error) {
	return box.FetchAll(ctx, key, envelope.GroupLog, after, head)
}

// FetchAll is FetchLog for any namespace.
func (box *Mailbox) FetchAll(ctx context.Context, key account.Signer, ns envelope.Namespace, after,
	head envelope.Seq) ([]envelope.Envelope, error) {
	var log HeldLog
	for {
		page, err := box.fetchPage(ctx, key, ns, after, head)
		if err != nil {
			return nil, err
		}
		if err := log.Add(box.c.Core.Tunables.GroupLog, page.Envelopes...); err != nil {
			return nil, err
		}
		if !page.More {
			return log.Commits, nil
		}
		if page.Seq <= after {
			return nil, fault.New(fault.Corrupt, "read group log", "a page does not advance")
		}
		after = page.Seq
	}
}

// ErrLostCommits is the error of a log from which a damaged disk has taken commits.
var ErrLostCommits = fault.New(fault.Corrupt, "read group log",
	"the cluster "+reason.TextGroupLogLost+" to a damaged disk, so nobody can join: "+
		"an admin has to create a new group").Because(reason.GroupLogLost)

func (box *Mailbox) fetchPage(ctx context.Context, key account.Signer, ns envelope.Namespace, after,
	head envelope.Seq) (page envelope.Result, err error) {
	ctx, stop := stall.WithTimeout(ctx, RequestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: box.ID, MinSeq: head,
		Ops: []envelope.Op{envelope.Retrieve{Namespaces: []envelope.Namespace{ns}, After: after}}}
	resp, _, err := box.c.Core.Request(ctx, core.PurposeInbox, r, key)
	if fault.HasReason(err, reason.GroupLogLost) {
		box.c.Core.Net.Elsewhere(box.ID) // one replica of several may lie
		return page, ErrLostCommits
	}
	if err != nil {
		return page, err
	}
	return resp.Results[0], nil
}

// FetchSlot returns the slot at a locator, or nil if the swarm's leader reports that there is none.
func (box *Mailbox) FetchSlot(ctx context.Context, key account.Signer, at groups.Locator) ([]byte, error) {
	resp, _, err := box.c.Request(ctx, box.Group, key, envelope.RetrieveKey{Namespace: envelope.GroupSlots, Key: at})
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

// SlotRequest describes the slot that a commit has for this account.
type SlotRequest struct {
	At    groups.Locator
	must  bool // there is a slot
	Fresh bool // it holds a new generation's keys: without it the account is excluded

	Before groups.Locator // the account's previous slot
}

// SlotRequestOf returns this account's SlotRequest for the commit that follows s.
func SlotRequestOf(s *groups.State, commit []byte) (out SlotRequest) {
	c, err := envelope.DecodeCommit(commit)
	if index, _ := s.Head(); err != nil || c.Index != index+1 {
		return out // Apply reports the error
	}
	if out.At, out.must, err = s.Needs(commit); err != nil {
		return SlotRequest{}
	}
	out.Fresh, out.Before = out.must && c.Generation != s.Generation(), s.Slot()
	return out
}

// Slot fetches the requested slot, or returns nil. A single node could withhold a slot to make a member
// believe that it was removed, so other replicas must confirm that it is missing.
func (box *Mailbox) Slot(ctx context.Context, wish SlotRequest, key account.Signer) ([]byte, error) {
	if !wish.must {
		return nil, nil
	}
	if b := box.scoutedSlot(wish.At); b != nil {
		return b, nil
	}
	b, err := box.FetchSlot(ctx, key, wish.At)
	for asked := 1; err == nil && b == nil && wish.Fresh && asked < SlotWitnesses; asked++ {
		box.c.Core.Net.Elsewhere(box.ID)
		b, err = box.FetchSlot(ctx, key, wish.At)
	}
	return b, err
}

// ReadLinearizable reads up to most envelopes (0: as many as fit) after the cursor from the swarm's leader.
func (box *Mailbox) ReadLinearizable(ctx context.Context, p Subscription, ns []envelope.Namespace,
	most uint16) (envelope.Result, error) {
	res, _, err := box.ThroughLeader(ctx, SeedKey{Seed: p.Key}, envelope.Retrieve{Namespaces: ns, After: p.Cursor,
		MaxCount: most})
	return res, err
}

// ThroughLeader performs a linearizable read and returns the head of the group's log at that point. The
// delete is rejected, but as a write it goes through Raft, so a lagging replica or former leader cannot
// answer.
func (box *Mailbox) ThroughLeader(ctx context.Context, key account.Signer,
	read envelope.Op) (res envelope.Result, head envelope.Seq, err error) {
	ctx, stop := stall.WithTimeout(ctx, RequestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: box.ID, Mode: envelope.Each,
		Ops: []envelope.Op{envelope.DeleteBefore{Namespace: envelope.GroupNotice}, read}}
	resp, _, err := box.c.Core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return res, 0, err
	}
	if res = resp.Results[1]; res.Err != nil {
		return res, resp.CertsHead, res.Err
	}
	return res, resp.CertsHead, nil
}

// LogWitnesses is the number of replicas that are queried for the log.
const LogWitnesses = 3

// Bodies returns the encoded commits of a log.
func Bodies(log []envelope.Envelope) [][]byte {
	out := make([][]byte, len(log))
	for i, e := range log {
		out[i] = e.Body
	}
	return out
}

// UnlessUnknownKey returns nil if err says that the nodes do not know an invitation's group or key, as they do of a
// forged one, and err otherwise.
func UnlessUnknownKey(err error) error {
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
