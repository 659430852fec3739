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

// Raft trusts whoever leads. Our replicas belong to several people, and one of them may lie: so a follower
// looks at what it is sent before it appends and acknowledges it, and what it refuses no majority can commit
// without it. The form of messages is checked here; what entries say is for the Judge. A leader that was
// refused is replaced as soon as a majority has refused it (failover.go).
//
// What remains: a leader that sends different followers different entries, each of them valid, makes replicas
// differ. Who reads compares replicas for that reason.

// Validator says what a replica takes from a leader that may lie. Its methods may be called side by side. An
// error of kind Unavailable says that the replica cannot tell yet: the leader tries again, and is blamed only
// if that goes on.
type Validator interface {
	// Commands looks at the commands of one entry.
	Commands(o Offer, commands [][]byte) error
	// Members looks at a change of the group's members; had is empty on a new replica.
	Members(o Offer, had, want []Server) error
	// Snapshot finds out what other replicas have of the snapshot that ends with an entry, which the leader
	// is about to send. Nil: there is nobody to ask. See Confirm.
	Snapshot(leader ident.NodeID, index, term uint64) (*Sum, error)
}

// Offer is an entry that a leader wants to have appended.
type Offer struct {
	Leader ident.NodeID
	Index  uint64
	// Entries that were committed long ago come late to a replica that was away. Recent says that this
	// replica was not, so that nothing it gets is old.
	Recent bool
	// Digest is what replicas that have the entry return for it from Group.EntryDigest; nil: a snapshot has
	// taken its place.
	Digest func() [32]byte
}

// EntryDigest tells an entry in this replica's log from any other; nil: the log does not have it.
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
	// maxTermJump is how far a call may be ahead of this replica's term. A term is never lowered, and behind
	// the highest there is none to elect a leader in.
	maxTermJump = 1 << 20
	// distrustFor is how long a leader that was refused gets no vote, and may not lead in a later term.
	distrustFor = time.Minute
	// undecidedLimit is how long a leader may send what this replica cannot judge.
	undecidedLimit = 10 * time.Second
	// A replica that has heard its leader for catchUpLimit, without a pause longer than pauseLimit, has had
	// the time to get what it missed.
	catchUpLimit = 5 * time.Minute
	pauseLimit   = 10 * time.Second
)

// leaderRecord is what a replica remembers of those who led it; Group.mu guards it.
type leaderRecord struct {
	term        uint64 // the newest in which somebody led
	leader      raft.ServerID
	heard       time.Time // any word of the leader
	wrote       bool      // this replica took entries of it
	since, last time.Time // it spoke of its log without a pause
	undecided   time.Time // since when it sends what this replica cannot judge; zero: it does not
	refused     refusal   // the last
}

// refusal is a leader that sent what it should not have.
type refusal struct {
	leader raft.ServerID
	term   uint64
	until  time.Time
	err    error
}

// validate returns why this replica does not take a call of a peer; nil: Raft answers it.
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
			return nil // Raft tells it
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
		if !g.cfg.Disk.Spares(2 * uint64(c.Size)) { // the snapshot, and the state made of it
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

// validateLeader lets one replica lead in each term, and none that was refused in an earlier one.
//
// Whoever says first that it leads may be the one that lies. When it has fallen silent, the other takes its
// place. If this replica has entries of it, of the same index and term as the other's may be, then only a new
// term tells them apart.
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

// advanceTerm makes Raft go on to a new term, in which whoever leads in this one has to be elected again. It
// does so when it is asked for its vote; this call gets none, for a log that is empty.
func (g *Group) advanceTerm(term uint64) {
	g.trans.deliver(raft.RPC{
		Command: &raft.RequestVoteRequest{Term: term + 1, LeadershipTransfer: true,
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.id()),
				Addr: []byte(g.id())}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// recordAppend notes that this replica takes entries of a leader.
func (g *Group) recordAppend(leader raft.ServerID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w := &g.leader; w.leader == leader {
		w.wrote = true
	}
}

// isRecent notes that the leader speaks of its log, and reports whether this replica has heard it for so long
// that it has all that is old.
func (g *Group) isRecent(c *raft.AppendEntriesRequest) bool {
	if c.PrevLogEntry == 0 && len(c.Entries) == 0 {
		return false // a heartbeat, which comes even when the log does not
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

// appendPrefix takes the first n entries of a message, and what it says is committed. It is refused as a
// whole, so that the leader counts nothing of it, but what this replica cannot judge yet may follow from
// them.
func (g *Group) appendPrefix(c *raft.AppendEntriesRequest, n int) {
	first := *c
	first.Entries = c.Entries[:n]
	g.recordAppend(raft.ServerID(c.ID))
	clampCommit(&first)
	g.trans.deliver(raft.RPC{Command: &first, RespChan: make(chan raft.RPCResponse, 1)})
}

// validateEntries looks at the entries that this replica does not have yet. It returns how many come before
// the one that it refuses.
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
				continue // Raft does not look at it either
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

// validateSnapshot looks at what is said of a snapshot.
func (g *Group) validateSnapshot(c *raft.InstallSnapshotRequest) error {
	op := g.op("install snapshot in")
	if c.SnapshotVersion != raft.SnapshotVersionMax {
		return fault.New(fault.Denied, op, "has version %d, want %d", c.SnapshotVersion,
			raft.SnapshotVersionMax)
	}
	if now := g.Committed(); c.LastLogIndex < now {
		return fault.New(fault.Unavailable, op, "ends at entry %d, this replica has %d", c.LastLogIndex, now)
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

// validateMembers returns the list of members in an entry; had is the one before it, nil for the one in
// force.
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

// recordVerdict remembers that a leader sent what it should not have, and has it replaced.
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
		g.cfg.Logger.Error("rejected data from the leader", "leader", nodeOf(leader), "err", err)
		g.spawn(func() { g.depose(leader) })
	}
	return err
}

// distrusts reports whether what a replica sent as the leader was refused lately.
func (g *Group) distrusts(id raft.ServerID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return id != "" && g.leader.refused.leader == id && time.Now().Before(g.leader.refused.until)
}

func nodeOf(id raft.ServerID) ident.NodeID {
	s, _ := ParseServerID(string(id))
	return s.Node
}
