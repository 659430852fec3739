package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Checked is a part of a node's data that was read, or is being read.
type Checked struct {
	Part    string `json:"part"` // a directory below the data directory
	Bytes   uint64 `json:"bytes"`
	Done    bool   `json:"done"`
	Damage  string `json:"damage,omitempty"`
	Skipped string `json:"skipped,omitempty"` // why it was not read: it is too busy, or is being rebuilt
}

// parts are what a running node has on disk. Damage that is found is healed as if somebody had met it.
func (n *Node) parts() (out []supervisor.Part) {
	add := func(id ident.SwarmID, g *consensus.Group) {
		dir, err := filepath.Rel(n.cfg.Dir, n.sup.RaftDir(id))
		if err != nil {
			dir = n.sup.RaftDir(id)
		}
		out = append(out, supervisor.Part{Name: filepath.Join(dir, "log"), Check: g.CheckLog},
			supervisor.Part{Name: filepath.Join(dir, "snapshots"), Check: g.CheckSnapshots})
	}
	if g := n.dir.Replica(); g != nil {
		add(ident.DirectoryGroup, g.Raft())
	}
	for _, r := range n.swarms.Replicas() {
		id := r.ID()
		out = append(out, supervisor.Part{Name: filepath.Join("swarms", id.String(), "mail"), Check: r.Store().Check})
		add(id, r.Raft())
	}
	slices.SortFunc(out, func(a, b supervisor.Part) int { return strings.Compare(a.Name, b.Name) })
	return out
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
	parts, err := supervisor.PartsOf(dir)
	if err != nil {
		return fault.Wrap(fault.Internal, "check "+dir, err)
	}
	return checkParts(ctx, parts, report)
}

func checkParts(ctx context.Context, parts []supervisor.Part, report func(Checked)) error {
	for _, p := range parts {
		c := Checked{Part: p.Name}
		told := time.Now()
		err := p.Check(func(bytes int) error {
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
