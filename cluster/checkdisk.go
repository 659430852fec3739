package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
)

const (
	checkEvery = 7 * 24 * time.Hour // a node reads each part of what it stores this often
	checkPause = time.Hour          // and looks at least this often whether one is due
	checkRate  = 32 << 20           // bytes a second, so that others come first
	// checksFile says when which part was read last.
	checksFile = "checks.json"
)

// Checked is a part of a node's data that was read, or is being read.
type Checked struct {
	Part    string `json:"part"` // a directory below the data directory
	Bytes   uint64 `json:"bytes"`
	Done    bool   `json:"done"`
	Damage  string `json:"damage,omitempty"`
	Skipped string `json:"skipped,omitempty"` // why it was not read: it is too busy, or is being rebuilt
}

// part is something on disk that can be read and compared with its checksums.
type part struct {
	name  string
	check func(read func(bytes int) error) error
}

// parts are what a running node has on disk. Damage that is found is healed as if somebody had met it.
func (n *Node) parts() (out []part) {
	add := func(id ident.SwarmID, g *consensus.Group) {
		dir, err := filepath.Rel(n.cfg.Dir, n.raftDir(id))
		if err != nil {
			dir = n.raftDir(id)
		}
		out = append(out, part{filepath.Join(dir, "log"), g.CheckLog},
			part{filepath.Join(dir, "snapshots"), g.CheckSnapshots})
	}
	if g := n.dirGroup.Load(); g != nil {
		add(ident.DirectoryGroup, g.group)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, r := range n.replicas {
		out = append(out, part{filepath.Join("swarms", id.String(), "mail"), r.store.Check})
		add(id, r.group)
	}
	slices.SortFunc(out, func(a, b part) int { return strings.Compare(a.name, b.name) })
	return out
}

// replicaDirs returns the directories of all Raft logs in the data directory dir, except those set aside.
func replicaDirs(dir string) (out []string) {
	for _, pattern := range []string{"directory*", "swarms/*/raft"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a malformed pattern
		for _, name := range names {
			if !strings.Contains(name, ".") {
				out = append(out, filepath.Join(dir, name))
			}
		}
	}
	return out
}

// mailBeside returns the directory of the mailboxes that belong to a swarm's Raft log.
func mailBeside(raft string) string { return filepath.Join(filepath.Dir(raft), "mail") }

// partsOf are what a stopped node has on disk, in dir.
func partsOf(dir string) ([]part, error) {
	var out []part
	for _, raft := range replicaDirs(dir) {
		name, err := filepath.Rel(dir, raft)
		if err != nil {
			return nil, err
		}
		if mail := mailBeside(raft); filepath.Base(raft) == "raft" {
			out = append(out, part{filepath.Join(filepath.Dir(name), "mail"), func(read func(int) error) error {
				return mailstore.CheckFile(mail, read)
			}})
		}
		out = append(out,
			part{filepath.Join(name, "log"), func(read func(int) error) error {
				return consensus.CheckLog(raft, read)
			}},
			part{filepath.Join(name, "snapshots"), func(read func(int) error) error {
				return consensus.CheckSnapshots(raft, read)
			}})
	}
	slices.SortFunc(out, func(a, b part) int { return strings.Compare(a.name, b.name) })
	return out, nil
}

// CheckDisk reads everything that the running node has on disk, and tells of each part when it is read, and
// every second meanwhile. What is damaged is healed from the other replicas. Errors: that of ctx.
func (n *Node) CheckDisk(ctx context.Context, report func(Checked)) error {
	return checkParts(ctx, n.parts(), report)
}

// CheckDir does the same with the data directory of a node that does not run, and changes nothing. Errors:
// that of ctx, Invalid (fault.ErrVersion: the data is of another release), Internal.
func CheckDir(ctx context.Context, dir string, report func(Checked)) error {
	if isLegacy(dir) {
		return errLegacy("check " + dir)
	}
	if err := checkFormats(dir); err != nil {
		return err
	}
	parts, err := partsOf(dir)
	if err != nil {
		return fault.Wrap(fault.Internal, "check "+dir, err)
	}
	return checkParts(ctx, parts, report)
}

func checkParts(ctx context.Context, parts []part, report func(Checked)) error {
	for _, p := range parts {
		c := Checked{Part: p.name}
		told := time.Now()
		err := p.check(func(bytes int) error {
			c.Bytes += uint64(bytes)
			if time.Since(told) > time.Second {
				report(c)
				told = time.Now()
			}
			return ctx.Err()
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.Done = true
		switch {
		case errors.Is(err, fault.Unavailable):
			c.Skipped = err.Error()
		case err != nil:
			c.Damage = err.Error()
		}
		report(c)
	}
	return nil
}

// scrub reads everything once a week, slowly, and goes on where it was after a restart.
func (n *Node) scrub(ctx context.Context) error {
	path := filepath.Join(n.cfg.Dir, checksFile)
	last := make(map[string]time.Time) // by part
	if b, err := os.ReadFile(path); err == nil && json.Unmarshal(b, &last) != nil {
		last = make(map[string]time.Time) // it only says what can wait
	}
	for ctx.Err() == nil {
		changed := n.changed.Watch() // a replica opens, say
		for _, p := range n.parts() {
			now := n.now()
			at, known := last[p.name]
			switch {
			case !known || at.After(now): // new, or read by a clock that was ahead; not all parts at one time
				last[p.name] = now.Add(-rand.N(checkEvery))
			case now.Sub(at) < checkEvery || !n.scrubPart(ctx, p):
				continue
			default:
				last[p.name] = now
			}
			if b, err := json.Marshal(last); err != nil || safefile.Replace(path, b) != nil {
				n.cfg.Logger.Warn("when the disk was checked is not noted", "file", path)
			}
		}
		retry.Wait(ctx, changed, checkPause)
	}
	return nil
}

// scrubPart reports whether a part was read; a busy one is not, and has its turn an hour later.
func (n *Node) scrubPart(ctx context.Context, p part) bool {
	err := p.check(slowly(ctx))
	if ctx.Err() != nil || errors.Is(err, fault.Unavailable) {
		return false
	}
	if err != nil {
		n.cfg.Logger.Error("damage on disk", "part", p.name, "err", err)
	}
	return true
}

// slowly returns what holds a check to its rate.
func slowly(ctx context.Context) func(bytes int) error {
	const portion = checkRate / 10
	unpaid := 0
	return func(bytes int) error {
		if unpaid += bytes; unpaid > portion {
			retry.Wait(ctx, nil, time.Second*time.Duration(unpaid)/checkRate)
			unpaid = 0
		}
		return ctx.Err()
	}
}
