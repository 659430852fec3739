package supervisor

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A node that is restored from an old disk image has lost entries that it acknowledged.
//
// To notice that, each replica puts a receipt into its status: its applied position, authenticated with a key
// that only its node has. Peers cache the receipt and return it, and cannot forge one. A replica that starts
// with a log shorter than its receipt restricts its vote (consensus.Group.RequireEntry).
//
// If no peer with a receipt is reachable, the replica may form a majority with one that lags, and the history
// forks. A replica that has the lost entries detects the fork by comparing its log with the others'. It is
// then set aside and rebuilt, and its mail is stored again (salvage.go).

const (
	receiptLabel = "starling/v1/receipt-key\x00"
	// receiptTimeout is shorter than an election timeout, so waiting for receipts delays no election.
	receiptTimeout = time.Second

	// Bounds of the delay between two comparisons. It starts over at each change of leader.
	minHistoryDelay, maxHistoryDelay = 250 * time.Millisecond, time.Minute
	// lackLimit is how long a majority may lack a committed entry before that counts as a fork.
	lackLimit = 30 * time.Second
)

// ErrForked reports a replica whose committed entries a majority of its group does not have.
var ErrForked = errors.New("a majority of the replicas has lost entries that this one committed")

// historyState is the result of the last comparison of a replica's log with the others'.
type historyState struct {
	synced   bool // it has had a leader and is not rolled back, so it may issue receipts
	verified bool // a peer has its last committed entry
}

// receipt returns term u64 | index u64 | 16 bytes of HMAC-SHA-256 over group, incarnation, term and index.
func (sv *Supervisor) receipt(group ident.SwarmID, p consensus.Position) []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, p.Term), p.Index)
	mac := hmac.New(sha256.New, sv.receiptKey[:])
	mac.Write(binary.BigEndian.AppendUint32(nil, uint32(group)))
	mac.Write(binary.BigEndian.AppendUint32(nil, sv.ServerID(group).Incarnation))
	mac.Write(b)
	return mac.Sum(b)[:wire.ReceiptSize]
}

// openReceipt returns the position in a receipt, and whether this node's replica of group issued it.
func (sv *Supervisor) openReceipt(group ident.SwarmID, r []byte) (p consensus.Position, valid bool) {
	p = consensus.Position{Term: binary.BigEndian.Uint64(r), Index: binary.BigEndian.Uint64(r[8:])}
	return p, hmac.Equal(r, sv.receipt(group, p))
}

// issueReceipt returns the receipt for a replica's status. It is nil until the replica is in sync, because a
// new receipt replaces the one that would reveal a rollback.
func (sv *Supervisor) issueReceipt(group ident.SwarmID, fsm consensus.FSM) []byte {
	if !sv.historyOf(group).synced {
		return nil
	}
	index, term := fsm.Applied()
	return sv.receipt(group, consensus.Position{Term: term, Index: index})
}

// acknowledged returns the highest position for which any reachable node has a receipt of this replica.
func (sv *Supervisor) acknowledged(ctx context.Context, group ident.SwarmID) (highest consensus.Position) {
	d, _ := sv.cfg.View.Current()
	if d == nil {
		return highest
	}
	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	for _, a := range sv.cfg.Peers.Ask(ctx, dirview.ActiveNodes(d), sv.cfg.Peers.SharedStatus) {
		for _, r := range a.CallerReceipts {
			if p, valid := sv.openReceipt(group, r); valid && highest.Before(p) {
				highest = p
			}
		}
	}
	return highest
}

// RequiredAtOpen is acknowledged for a replica that is about to be opened.
func (sv *Supervisor) RequiredAtOpen(ctx context.Context, k Record) consensus.Position {
	sv.setHistory(k.Group, historyState{})
	if !k.Wrote {
		return consensus.Position{} // watchHistory asks once it is open
	}
	return sv.acknowledged(ctx, k.Group)
}

// watchHistory compares a replica's log with the others' until ctx ends or it finds a fork.
func (sv *Supervisor) watchHistory(ctx context.Context, group ident.SwarmID, g *consensus.Group) error {
	var state historyState
	var delay time.Duration
	var lacked uint64 // an entry that a majority has lacked since lackedSince
	var lackedSince time.Time
	for ctx.Err() == nil {
		changes := g.LeaderChanges()
		_, led := g.Leader()
		if !state.synced && !led { // a peer with a receipt may have started since
			had, _ := g.MissingEntry()
			if p := sv.acknowledged(ctx, group); had.Before(p) {
				g.RequireEntry(p)
			}
		}
		if lacked == 0 {
			lacked, lackedSince = g.Committed(), time.Now()
		}
		c := sv.CompareHistory(group, g, lacked)
		if c.Forked || c.lacking && time.Since(lackedSince) > lackLimit {
			return ErrForked
		}
		if !c.lacking {
			lacked = 0
		}
		if c.caughtUp { // the entry that a receipt names may belong to a history that was abandoned
			g.RequireEntry(consensus.Position{})
		}
		_, missing := g.MissingEntry()
		state = historyState{synced: (state.synced || led) && !missing, verified: c.Verified}
		sv.setHistory(group, state)
		delay = retry.Double(delay, minHistoryDelay, maxHistoryDelay)
		if !state.synced || c.lacking {
			delay = min(delay, time.Second)
		}
		timer := time.NewTimer(delay)
		select {
		case <-changes:
			delay = 0
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
	return nil
}

// Comparison is the result of CompareHistory.
type Comparison struct {
	Forked   bool // a majority has committed another entry where this replica has committed one
	lacking  bool // the logs of a majority end before the given entry
	Verified bool // nothing is committed, or a peer has this replica's last committed entry
	caughtUp bool // this replica's log is as long as that of a peer that leads
}

// CompareHistory compares the last entry that both this replica and a peer have committed, for each peer. It
// takes a majority to find a fork, so no single node can make a replica discard its data.
func (sv *Supervisor) CompareHistory(group ident.SwarmID, g *consensus.Group, entry uint64) (c Comparison) {
	committed, voters, id := g.Committed(), Voters(g), statusGroup(group)
	differ, lack := 0, 0
	c.Verified = committed == 0
	for node, s := range sv.cfg.Peers.GroupStatuses(id, voters, sv.cfg.Self, wire.Peer.BriefStatus) {
		c.caughtUp = c.caughtUp || s.Leads && s.Last <= g.Stats().LastIndex
		// A peer without a receipt is empty or knows that it was rolled back: it cannot form a majority.
		if s.Last < entry && s.Last > 0 && s.Receipt != nil {
			lack++
		}
		index := min(committed, s.Committed)
		digest, term := g.EntryDigest(index), g.EntryTerm(index)
		if digest == nil {
			continue
		}
		theirs := sv.cfg.Peers.GroupStatuses(id, []ident.NodeID{node}, sv.cfg.Self,
			func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
				return p.StatusOfEntry(ctx, id, index)
			})[node]
		switch {
		case theirs.Entry == nil:
		case *theirs.Entry != *digest || theirs.EntryTerm != 0 && term != 0 && theirs.EntryTerm != term:
			differ++
		case index == committed:
			c.Verified = true
		}
	}
	c.Forked, c.lacking = differ > len(voters)/2, lack > len(voters)/2
	return c
}

// rollbackProblem describes a replica that was rolled back and has not caught up.
func rollbackProblem(g *consensus.Group) (problem string, ok bool) {
	p, missing := g.MissingEntry()
	return fmt.Sprintf("its replica was rolled back from entry %d to %d, probably to an old disk image; it "+
			"votes only for replicas that have the lost entries: start those", p.Index, g.Stats().LastIndex),
		missing
}

func (sv *Supervisor) historyOf(group ident.SwarmID) historyState {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	return sv.histories[group]
}

func (sv *Supervisor) setHistory(group ident.SwarmID, s historyState) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	sv.histories[group] = s
}
