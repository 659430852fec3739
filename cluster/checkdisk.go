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

// Checked reports the progress or the result of checking one part of a node's data.
type Checked struct {
	Part    string `json:"part"` // a path relative to the data directory
	Bytes   uint64 `json:"bytes"`
	Done    bool   `json:"done"`
	Damage  string `json:"damage,omitempty"`
	Skipped string `json:"skipped,omitempty"` // why the part was not read: it is busy or being rebuilt
}

// parts lists the data of a running node. Damage that a check finds starts the usual repair.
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
		out = append(out,
			supervisor.Part{Name: filepath.Join("swarms", id.String(), "mail"), Check: r.Store().Check})
		add(id, r.Raft())
	}
	for _, g := range n.sup.StoppedSwarms() {
		out = append(out, supervisor.Part{Name: filepath.Join("swarms", g.Group.String()),
			Check: func(func(int) error) error { return n.sup.Stopped(g.Group) }})
	}
	slices.SortFunc(out, func(a, b supervisor.Part) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// CheckDisk verifies all data of the running node and repairs damage from other replicas. It reports each
// part when it is done, and its progress once a second. Errors: ctx's.
func (n *Node) CheckDisk(ctx context.Context, report func(Checked)) error {
	return checkParts(ctx, n.parts(), report)
}

// CheckDir verifies the data directory of a stopped node without changing it. Errors: ctx's, Invalid
// (fault.ErrVersion: another release wrote the data), Internal.
func CheckDir(ctx context.Context, dir string, report func(Checked)) error {
	if isLayout1(dir) {
		return errLayout1("check " + dir)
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
