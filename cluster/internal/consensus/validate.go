package consensus

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Raft trusts its leader, but these replicas have different operators and one may be faulty. A follower
// therefore validates entries before it appends them, so that no majority can commit an invalid one. This
// file checks the form of messages, and the Validator checks their contents. A leader is replaced once a
// majority has rejected it (failover.go).
//
// A leader can still make replicas diverge by sending different valid entries to different followers. Readers
// compare replicas for that reason.

// Validator decides which entries a replica accepts from its leader. Its methods may be called concurrently.
// An Unavailable error means that the replica cannot decide yet: the leader retries, and is blamed only if
// that persists.
type Validator interface {
	// Commands validates the commands of one entry.
	Commands(o Offer, commands [][]byte) error
	// Members validates a change of the group's members. had is empty on a new replica.
	Members(o Offer, had, want []Server) error
	// Snapshot returns the Sum that other replicas have for the snapshot that the leader is about to send, or
	// nil if there is none to ask. See Confirm.
	Snapshot(leader ident.NodeID, index, term uint64) (*Sum, error)
}

// Offer is an entry that a leader asks this replica to append.
type Offer struct {
	Leader ident.NodeID
	Index  uint64
	// Recent is set if this replica has been following the leader, so that the entry cannot be an old one.
	Recent bool
	// Digest is the entry's Group.EntryDigest, or nil if a snapshot has replaced the entry.
	Digest func() [32]byte
}

// EntryDigest returns a digest that identifies an entry of this replica's log, or nil if the log lacks it.
func (g *Group) EntryDigest(index uint64) *[32]byte {
	var l raft.Log
	if g.log.read(index, &l) != nil {
		return nil
	}
	d := digestOf(&l)
	return &d
}

func digestOf(l *raft.Log) [32]byte { return sha256.Sum256(append([]byte{byte(l.Type)}, l.Data...)) }

const (
	// maxTermJump is how far a call's term may be ahead of this replica's. Terms never decrease, and no
	// leader can be elected after the highest.
	maxTermJump = 1 << 20
	// distrustFor is how long a rejected leader gets no vote and may not lead a later term.
	distrustFor = time.Minute
	// undecidedLimit is how long a leader may keep sending entries that this replica cannot validate.
	undecidedLimit = 10 * time.Second
	// A replica has had time to catch up once it has heard from its leader for catchUpLimit, with no gap
	// above pauseLimit.
	catchUpLimit = 5 * time.Minute
	pauseLimit   = 10 * time.Second
)

// leaderRecord is what a replica remembers of its leaders. Group.mu guards it.
type leaderRecord struct {
	term        uint64 // the newest term that had a leader
	leader      raft.ServerID
	heard       time.Time // the last message from the leader
	wrote       bool      // this replica accepted entries from it
	since, last time.Time // it has sent appends without a gap
	undecided   time.Time // since when its entries cannot be validated, or zero
	refused     refusal   // the last
}

// refusal records a leader that sent invalid data.
type refusal struct {
	leader raft.ServerID
	term   uint64
	until  time.Time
	err    error
}

// validate returns the reason to reject a peer's call, or nil to pass it to Raft.
func (g *Group) validate(call any) error {
	switch call.(type) {
	case *raft.TimeoutNowRequest:
		return nil
	}
	select {
	case <-g.opened:
	case <-g.ctx.Done():
		return ErrClosed
	}
	switch c := call.(type) {
	case *raft.AppendEntriesRequest:
		if c.Term < g.raft.CurrentTerm() {
			return nil // Raft rejects it
		}
		if err := g.validateLeader(raft.ServerID(c.ID), c.Term); err != nil {
			return err
		}
		if len(c.Entries) == 0 {
			g.isRecent(c)
			return nil
		}
		if g.cfg.Disk.Room().Level == disk.Out {
			return disk.NoRoom(g.op("append entries to")) // before Raft touches the log
		}
		// An honest leader's replicator can outlive its term and read entries of the next.
		if last := c.Entries[len(c.Entries)-1]; last != nil && last.Term > c.Term {
			return g.recordVerdict(raft.ServerID(c.ID), c.Term, fault.New(fault.Unavailable,
				g.op("append entries to"), "entry %d has term %d, want at most %d", last.Index, last.Term, c.Term))
		}
		good, err := g.validateEntries(c)
		if fault.KindOf(err) == fault.Unavailable {
			g.appendPrefix(c, good)
		} else if err == nil {
			g.recordAppend(raft.ServerID(c.ID))
		}
		return g.recordVerdict(raft.ServerID(c.ID), c.Term, err)
	case *raft.InstallSnapshotRequest:
		if c.Term < g.raft.CurrentTerm() {
			return nil
		}
		if err := g.validateLeader(raft.ServerID(c.ID), c.Term); err != nil {
			return err
		}
		if !g.cfg.Disk.Spares(g.snaps.spaceToInstall(uint64(c.Size))) {
			return disk.NoRoom(g.op("install snapshot in"))
		}
		err := g.validateSnapshot(c)
		if fault.KindOf(err) == fault.Unavailable {
			return err // the others are asked again
		}
		return g.recordVerdict(raft.ServerID(c.ID), c.Term, err)
	case *raft.RequestVoteRequest:
		return g.validateCandidate(raft.ServerID(c.ID), c.Term, Position{c.LastLogTerm, c.LastLogIndex})
	case *raft.RequestPreVoteRequest:
		return g.validateCandidate(raft.ServerID(c.ID), c.Term, Position{c.LastLogTerm, c.LastLogIndex})
	}
	return nil
}

func (g *Group) validateTerm(term uint64) error {
	if now := g.raft.CurrentTerm(); exceeds(now, term, maxTermJump) {
		return fault.New(fault.Denied, g.op("accept message in"), "of term %d, want at most %d", term,
			now+maxTermJump)
	}
	return nil
}

func (g *Group) validateCandidate(id raft.ServerID, term uint64, last Position) error {
	if g.distrusts(id) {
		return fault.New(fault.Denied, g.op("vote in"), "the candidate sent invalid data as a leader")
	}
	return cmp.Or(g.validateTerm(term), g.checkCandidateLog(last))
}

// validateLeader accepts one leader in each term, and none that was rejected in an earlier term.
//
// The first node to claim a term may be the faulty one, so another may replace it once it is silent. If this
// replica has entries from the first, they may have the same index and term as the other's, and only a new
// term can tell them apart.
func (g *Group) validateLeader(id raft.ServerID, term uint64) error {
	if err := g.validateTerm(term); err != nil {
		return err
	}
	now := g.raft.CurrentTerm()
	g.mu.Lock()
	defer g.mu.Unlock()
	w, op := &g.leader, g.op("follow leader of")
	silent := time.Since(w.heard) > g.cfg.HeartbeatTimeout
	switch {
	case term == now && g.raft.State() == raft.Leader:
		return fault.New(fault.Denied, op, "this replica leads in term %d", term)
	case id == w.refused.leader && term > w.refused.term && time.Now().Before(w.refused.until):
		return fault.New(fault.Denied, op, "it sent invalid data in term %d", w.refused.term)
	case term == w.term && id != w.leader && (!silent || w.wrote):
		if silent && !g.closing {
			w.heard = time.Now() // for one election
			g.background.Go(func() { g.advanceTerm(term) })
		}
		return fault.New(fault.Denied, op, "another replica leads in term %d", term)
	case term > w.term || term == w.term && id != w.leader:
		*w = leaderRecord{term: term, leader: id, refused: w.refused}
	}
	w.heard = time.Now()
	return nil
}

// advanceTerm moves Raft to a new term, so that the leader must be elected again. It sends Raft a vote
// request for an empty log, which raises the term and gets no vote.
func (g *Group) advanceTerm(term uint64) {
	g.trans.deliver(raft.RPC{
		Command: &raft.RequestVoteRequest{Term: term + 1, LeadershipTransfer: true,
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.id()),
				Addr: []byte(g.id())}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// recordAppend records that this replica accepts entries from a leader.
func (g *Group) recordAppend(leader raft.ServerID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w := &g.leader; w.leader == leader {
		w.wrote = true
	}
}

// isRecent records an append from the leader, and reports whether this replica has followed it long enough to
// have all old entries.
func (g *Group) isRecent(c *raft.AppendEntriesRequest) bool {
	if c.PrevLogEntry == 0 && len(c.Entries) == 0 {
		return false // a heartbeat, which arrives even when appends do not
	}
	return g.recordLogContact()
}

func (g *Group) recordLogContact() (recent bool) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	w := &g.leader
	if now.Sub(w.last) > pauseLimit {
		w.since = now
	}
	w.last = now
	return now.Sub(w.since) > catchUpLimit
}

// appendPrefix appends the first n entries of a message and applies its commit index. The message is still
// rejected, so the leader counts none of it, but validating the later entries may depend on these.
func (g *Group) appendPrefix(c *raft.AppendEntriesRequest, n int) {
	first := *c
	first.Entries = c.Entries[:n]
	g.recordAppend(raft.ServerID(c.ID))
	clampCommit(&first)
	g.trans.deliver(raft.RPC{Command: &first, RespChan: make(chan raft.RPCResponse, 1)})
}

// validateEntries validates the entries that this replica does not have yet. It returns the number of entries
// before the first rejected one.
func (g *Group) validateEntries(c *raft.AppendEntriesRequest) (good int, err error) {
	op := g.op("append entries to")
	refuse := func(format string, args ...any) error { return fault.New(fault.Denied, op, format, args...) }
	last, committed, recent := g.raft.LastIndex(), g.Committed(), g.isRecent(c)
	var members []Server
	prev, term, has := c.PrevLogEntry, c.PrevLogTerm, true
	for i, l := range c.Entries {
		if l == nil || l.Index != prev+1 || l.Term < term || l.Term > c.Term {
			return i, refuse("entry behind %d of term %d is out of order", prev, term)
		}
		prev, term = l.Index, l.Term
		if has && l.Index <= last {
			var own raft.Log
			if g.log.GetLog(l.Index, &own) != nil || own.Term == l.Term {
				continue // Raft ignores it too
			}
			if l.Index <= committed && !g.cfg.unclamped {
				return i, refuse("entry %d of term %d is committed, want %d", l.Index, own.Term, l.Term)
			}
		}
		has = false
		offer := Offer{Leader: nodeOf(raft.ServerID(c.ID)), Index: l.Index, Recent: recent,
			Digest: func() [32]byte { return digestOf(l) }}
		switch l.Type {
		case raft.LogNoop, raft.LogBarrier:
			if len(l.Data) > 0 {
				err = refuse("has %d bytes, want none", len(l.Data))
			}
		case raft.LogCommand:
			err = g.validateCommands(offer, l.Data)
		case raft.LogConfiguration:
			members, err = g.validateMembers(offer, members, l.Data)
		default:
			err = refuse("has type %d", l.Type)
		}
		if err != nil {
			return i, fault.Wrap(fault.KindOf(err), fmt.Sprintf("append entry %d to group %d", l.Index,
				g.cfg.Group), err)
		}
	}
	return len(c.Entries), nil
}

// validateSnapshot validates a snapshot's metadata.
func (g *Group) validateSnapshot(c *raft.InstallSnapshotRequest) error {
	op := g.op("install snapshot in")
	if c.SnapshotVersion != raft.SnapshotVersionMax {
		return fault.New(fault.Denied, op, "has version %d, want %d", c.SnapshotVersion,
			raft.SnapshotVersionMax)
	}
	if err := g.checkSnapshotIsAhead(c.LastLogIndex); err != nil {
		return err
	}
	if _, err := g.validateMembers(Offer{Leader: nodeOf(raft.ServerID(c.ID)), Index: c.LastLogIndex}, nil,
		c.Configuration); err != nil {
		return err
	}
	return g.confirm(c)
}

func (g *Group) validateCommands(o Offer, data []byte) error {
	if len(data) > MaxEntry {
		return fault.New(fault.Denied, "", "has %d bytes, want at most %d", len(data), MaxEntry)
	}
	if isConsistencyCheck(data) {
		return nil
	}
	commands, err := decodeEntry(data)
	if err != nil || g.cfg.Validator == nil {
		return err
	}
	return g.cfg.Validator.Commands(o, commands)
}

// validateMembers validates and returns the members in an entry. had is the previous list, or nil for the
// current one.
func (g *Group) validateMembers(o Offer, had []Server, data []byte) ([]Server, error) {
	want, err := decodeMembers(data)
	if err != nil || g.cfg.Validator == nil {
		return want, err
	}
	if had == nil {
		if had, _, err = g.Servers(); err != nil {
			return nil, err
		}
	}
	return want, g.cfg.Validator.Members(o, had, want)
}

// decodeMembers reads a list of members that a peer sent.
func decodeMembers(data []byte) (servers []Server, err error) {
	defer func() {
		if p := recover(); p != nil { // Raft's decoder panics
			servers, err = nil, fault.New(fault.Denied, "decode members", "%v", p)
		}
	}()
	for _, s := range raft.DecodeConfiguration(data).Servers {
		id, err := ParseServerID(string(s.ID))
		if err != nil {
			return nil, err
		}
		if string(s.Address) != string(s.ID) || s.Suffrage != raft.Voter && s.Suffrage != raft.Nonvoter {
			return nil, fault.New(fault.Denied, "decode members", "server %s at %.80q has suffrage %d", id,
				s.Address, s.Suffrage)
		}
		servers = append(servers, Server{ID: id, NonVoter: s.Suffrage == raft.Nonvoter})
	}
	return servers, nil
}

// recordVerdict records that a leader sent invalid data, and starts replacing it.
func (g *Group) recordVerdict(leader raft.ServerID, term uint64, err error) error {
	now := time.Now()
	g.mu.Lock()
	w := &g.leader
	switch {
	case err == nil:
		w.undecided = time.Time{}
	case w.undecided.IsZero():
		w.undecided = now
	}
	if err == nil || fault.KindOf(err) == fault.Unavailable && now.Sub(w.undecided) < undecidedLimit {
		g.mu.Unlock()
		return err
	}
	again := w.refused.leader == leader && now.Before(w.refused.until)
	w.refused = refusal{leader: leader, term: term, until: now.Add(distrustFor), err: err}
	g.mu.Unlock()
	if !again {
		g.cfg.Logger.Error("rejected data from the leader", "leader", nodeOf(leader).Short(), "err", err)
		g.spawn(func() { g.depose(leader) })
	}
	return err
}

// distrusts reports whether a replica was recently rejected as the leader.
func (g *Group) distrusts(id raft.ServerID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return id != "" && g.leader.refused.leader == id && time.Now().Before(g.leader.refused.until)
}

func nodeOf(id raft.ServerID) ident.NodeID {
	s, _ := ParseServerID(string(id))
	return s.Node
}
