package consensus

import (
	"cmp"
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// Raft assumes that a replica never loses what it wrote. One that is restored from an old disk image does,
// and can then elect a leader that lacks committed entries. Two mechanisms limit the damage:
//
//   - a replica that learns what it once had votes as if it still had it (RequireEntry);
//   - every replica remembers its commit index across restarts, and refuses to overwrite entries up to it.

// A Position identifies an entry of a log.
type Position struct{ Term, Index uint64 }

// Before reports whether a log that ends at p is less up to date than one that ends at q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index)) < 0
}

// RequireEntry declares that this replica once had the entry at p. Until its log reaches p again, it does
// not stand for election and votes only for candidates whose log does. The zero Position lifts that.
func (g *Group) RequireEntry(p Position) { g.required.Store(&p) }

// MissingEntry returns the position given to RequireEntry if the log has not reached it.
func (g *Group) MissingEntry() (_ Position, missing bool) {
	p := *g.required.Load()
	if p == (Position{}) {
		return p, false
	}
	<-g.opened
	index, term, _ := g.lastEntry() // an unreadable entry counts as term 0
	return p, Position{term, index}.Before(p)
}

// checkCandidateLog refuses a candidate, this replica included, whose log ends before the required entry.
func (g *Group) checkCandidateLog(last Position) error {
	if p, missing := g.MissingEntry(); missing && last.Before(p) {
		return fault.New(fault.Denied, g.op("vote in"),
			"this replica was rolled back, and the candidate lacks entry %d of term %d", p.Index, p.Term)
	}
	return nil
}

// Committed returns the last index that this replica knows to be committed. Raft forgets it at a restart.
func (g *Group) Committed() uint64 {
	applied, _ := g.cfg.FSM.Applied()
	return max(applied, g.raft.CommitIndex(), g.commits.opened)
}

// CommittedAtOpen returns a lower bound of the index that the FSM had applied before the replica was opened.
func (g *Group) CommittedAtOpen() uint64 { return g.commits.opened }

// EntryTerm returns the term of an entry in this replica's log, or 0 if the log does not have it.
func (g *Group) EntryTerm(index uint64) uint64 {
	var l raft.Log
	if g.log.read(index, &l) != nil {
		return 0
	}
	return l.Term
}

// LastPosition returns the end of this replica's log or snapshot. The term is 0 if the entry cannot be read.
func (g *Group) LastPosition() Position {
	index := g.raft.LastIndex()
	if snapshot := g.snaps.newest(); snapshot.Index == index {
		return Position{Term: snapshot.Term, Index: index}
	}
	return Position{Term: g.EntryTerm(index), Index: index}
}

// Unapplied yields the commands that are committed but not in the FSM, newest entry first. After a kill,
// these are the commands that the FSM had not made durable.
func (g *Group) Unapplied(yield func(command []byte) bool) {
	applied, _ := g.cfg.FSM.Applied()
	for index := g.Committed(); index > applied; index-- {
		var l raft.Log
		if g.log.read(index, &l) != nil || l.Type != raft.LogCommand {
			continue
		}
		commands, _ := decodeEntry(l.Data) // not every entry has commands
		for _, c := range commands {
			if !yield(c) {
				return
			}
		}
	}
}

// EachBatch calls apply as an FSM would be called for the entries after an index, committed or not.
// Errors: Unavailable (the log has changed or is damaged), and those of apply.
func (g *Group) EachBatch(after uint64, apply func(Batch) error) error {
	for last := g.raft.LastIndex(); after < last; after++ {
		var l raft.Log
		if err := g.log.read(after+1, &l); err != nil {
			return fault.Wrap(fault.Unavailable, g.op("read log of"), err)
		}
		b := Batch{Index: l.Index, Term: l.Term}
		if l.Type == raft.LogCommand {
			b.Commands, _ = decodeEntry(l.Data) // not every entry has commands
		} else if l.Type != raft.LogConfiguration {
			continue
		}
		if err := apply(b); err != nil {
			return err
		}
	}
	return nil
}

const commitFileName = "committed"

// commitFile stores a lower bound of the commit index, as index u64 | CRC-32C u32. It is overwritten in
// place and never synced, so it costs no latency and survives a killed process. After a power cut it may be
// older or damaged, which only lowers the bound.
type commitFile struct {
	file   *os.File // nil if it could not be opened
	opened uint64   // the index found at Open
}

// openCommitFile ignores an index beyond last, the end of the log: the file then belongs to another log.
func openCommitFile(dir string, last uint64) (c commitFile) {
	c.file, _ = os.OpenFile(filepath.Join(dir, commitFileName), os.O_RDWR|os.O_CREATE, 0o600)
	if index := readCommitFile(dir); index <= last {
		c.opened = index
	}
	return c
}

func readCommitFile(dir string) uint64 {
	b, err := os.ReadFile(filepath.Join(dir, commitFileName))
	if err != nil || len(b) != 12 || checksum(b[:8]) != binary.BigEndian.Uint32(b[8:]) {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

func (c *commitFile) record(index uint64) {
	if index > c.opened {
		b := binary.BigEndian.AppendUint64(make([]byte, 0, 12), index)
		_, _ = c.file.WriteAt(binary.BigEndian.AppendUint32(b, checksum(b)), 0) // a nil file returns an error
	}
}

func (c *commitFile) close() { _ = c.file.Close() }
