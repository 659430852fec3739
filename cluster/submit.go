package cluster

import (
	"context"
	"crypto/hmac"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// submit brings an encoded command to the directory's leader and returns the version after it.
func (n *Node) submit(ctx context.Context, command []byte) (uint64, error) {
	signers := n.view.SignerNodes()
	last := error(fault.New(fault.Unavailable, "submit directory command", "no other node has the directory"))
	if g := n.dirGroup.Load(); g != nil && slices.Contains(signers, n.id) {
		v, err := n.handleSubmission(ctx, submission{from: n.id, command: command, expect: n.cfg.BootstrapExpect})
		if _, led := g.group.Leader(); led || fault.KindOf(err) != fault.Unavailable {
			return v, err
		}
		last = err // a replica that was made anew knows no leader before others take it in
	}
	for i := range signers {
		at := (int(n.lastSigner.Load()) + i) % len(signers)
		if signers[at] == n.id {
			continue
		}
		p, err := n.peers.Peer(signers[at])
		if err == nil {
			var v uint64
			if v, err = p.Submit(ctx, command, n.cfg.BootstrapExpect); err == nil {
				n.lastSigner.Store(int64(at))
				return v, nil
			}
		}
		if last = err; fault.KindOf(err) != fault.Unavailable {
			return 0, err
		}
	}
	return 0, last
}

// submission is a directory command on its way to the leader.
type submission struct {
	from      ident.NodeID
	command   []byte
	expect    int // how many nodes found the cluster, for all that the sender knows
	forwarded bool
}

// handleSubmission takes a directory command from a node. The leader proposes it; another member sends it on, once.
func (n *Node) handleSubmission(ctx context.Context, q submission) (uint64, error) {
	g := n.dirGroup.Load()
	if g == nil {
		return 0, fault.New(fault.Unavailable, "submit directory command", "this node has no directory")
	}
	c, err := dirstate.Decode(q.command)
	if err != nil {
		return 0, err
	}
	if !g.group.IsLeader() {
		leader, ok := g.group.Leader()
		if q.forwarded || !ok || leader == n.id {
			return 0, fault.New(fault.Unavailable, "submit directory command",
				"the directory has no leader here")
		}
		if err := n.checkSubmitter(q.from, c); err != nil {
			return 0, err
		}
		p, err := n.peers.Peer(leader)
		if err != nil {
			return 0, err
		}
		return p.PassOn(ctx, q.command, q.expect)
	}
	if q.forwarded {
		if !n.view.IsSigner(q.from) && !g.has(q.from) {
			return 0, fault.New(fault.Denied, "submit directory command", "node %s may not forward",
				q.from.Short())
		}
	} else if err := n.checkSubmitter(q.from, c); err != nil {
		return 0, err
	}
	switch c := c.(type) {
	case *dirstate.Register:
		if err := g.admit(c, q.expect); err != nil {
			return 0, err
		}
		c.Now = unixms.Of(n.now())
	case *dirstate.Operate:
		c.Now = unixms.Of(n.now())
	}
	return g.propose(ctx, c)
}

// checkSubmitter says whether a node may submit a command: its own registration, and what proves itself.
func (n *Node) checkSubmitter(from ident.NodeID, c dirstate.Command) error {
	switch c := c.(type) {
	case *dirstate.Register:
		d, err := dirstate.DecodeDescriptor(c.Descriptor)
		if err != nil {
			return err
		}
		if d.Node.ID != from && c.Ticket == nil { // a new node has others carry it: see admitJoiner
			return fault.New(fault.Denied, "submit directory command", "node %s may not register node %s",
				from.Short(), d.Node.ID.Short())
		}
		return nil
	case *dirstate.Sign, *dirstate.Appoint, *dirstate.Operate, *dirstate.Report, *dirstate.Absent,
		*dirstate.SlotReport:
		return nil
	}
	return fault.New(fault.Denied, "submit directory command", "a %T comes from the leader only", c)
}

// admit checks the registration of a node that is not listed yet.
func (g *dirGroup) admit(r *dirstate.Register, expect int) error {
	d, err := r.Open()
	if err != nil {
		return err
	}
	listed, open, founders := false, false, 0
	var uninvited error
	g.fsm.with(func(s *dirstate.State) {
		_, listed = s.Node(d.Node.ID)
		founders, _ = s.Founded()
		if open = s.Open(); !open {
			uninvited = s.Invited(r, d.Node.ID, unixms.Of(g.n.now()))
		}
	})
	if listed {
		return nil
	}
	if uninvited != nil { // anybody may ask: that is not for the log
		return uninvited
	}
	op := "register node " + d.Node.ID.Short()
	want := proofOf(g.n.cfg.Secret, g.n.cfg.ClusterFile.ID, d.Node.Key)
	if !hmac.Equal(want[:], r.Proof[:]) {
		return fault.New(fault.Denied, op, "does not know the cluster secret")
	}
	if open && expect != founders && founders != 0 {
		return disagree(d.Node.ID, expect, g.n.id, founders)
	}
	return nil
}

// disagree is the error of two nodes that expect another number of founders.
func disagree(a ident.NodeID, expectsA int, b ident.NodeID, expectsB int) error {
	return fault.New(fault.Invalid, "bootstrap cluster",
		"node %s has bootstrap_expect %d, node %s has bootstrap_expect %d", a.Short(), expectsA,
		b.Short(), expectsB)
}

// submitter implements swarm.Directory.
type submitter struct{ n *Node }

func (s submitter) Reregister() { s.n.registration.refresh() }
func (s submitter) Submit(ctx context.Context, command []byte) (uint64, error) {
	return s.n.submit(ctx, command)
}
