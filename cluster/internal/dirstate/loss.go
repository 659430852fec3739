package dirstate

import (
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const labelLoss = "starling/v1/swarm-loss\x00"

// Loss states that the last copy of a swarm has lost data, so that devices store again what they have.
type Loss struct {
	Now       unixms.Time // the leader's
	Swarm     ident.SwarmID
	Version   uint64             // of the directory that it changes, so that it applies once
	Rollback  bool               // the newest writes are lost, which may include changes of keys
	Witnesses []WitnessSignature // a majority of the swarm's replicas
}

// A WitnessSignature is a replica's signature over label, cluster, swarm, version and rollback.
type WitnessSignature struct {
	Key       [32]byte // of its node
	Signature [64]byte
}

func (*Loss) kind() commandKind { return kindLoss }

func (c *Loss) statement(b *cryptobyte.Builder) {
	b.AddUint32(uint32(c.Swarm))
	b.AddUint64(c.Version)
	if c.Rollback {
		b.AddUint8(1)
	} else {
		b.AddUint8(0)
	}
}

func (c *Loss) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	c.statement(b)
	for _, w := range c.Witnesses {
		b.AddBytes(w.Key[:])
		b.AddBytes(w.Signature[:])
	}
}

func (c *Loss) read(s *cryptobyte.String) bool {
	var rollback uint8
	ok := readTime(s, &c.Now) && s.ReadUint32((*uint32)(&c.Swarm)) && s.ReadUint64(&c.Version) &&
		s.ReadUint8(&rollback) && rollback <= 1
	for ok && !s.Empty() && len(c.Witnesses) < directory.MaxReplicas {
		var w WitnessSignature
		ok = s.CopyBytes(w.Key[:]) && s.CopyBytes(w.Signature[:])
		c.Witnesses = append(c.Witnesses, w)
	}
	c.Rollback = rollback == 1
	return ok
}

func (c *Loss) signed(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelLoss))
	b.AddBytes(cluster[:])
	c.statement(&b)
	return b.BytesOrPanic()
}

// NewLoss returns a node's signed statement of a loss, which applies only while d is the current directory.
func NewLoss(key private.SigningKey, d *directory.Directory, swarm ident.SwarmID, rollback bool) *Loss {
	c := &Loss{Swarm: swarm, Version: d.Version, Rollback: rollback}
	c.Witnesses = []WitnessSignature{c.Sign(key, d.Cluster)}
	return c
}

// Sign returns a node's signature for c.
func (c *Loss) Sign(key private.SigningKey, cluster ident.ClusterID) WitnessSignature {
	return WitnessSignature{Key: key.Public(), Signature: key.Sign(c.signed(cluster))}
}

// SignedBy reports whether a signature for c is valid.
func (c *Loss) SignedBy(w WitnessSignature, cluster ident.ClusterID) bool {
	return ed25519.Verify(w.Key[:], c.signed(cluster), w.Signature[:])
}

// requireLosses returns nil if the nodes of d can decode a Loss. Errors: Invalid with fault.ErrVersion.
func requireLosses(d *directory.Directory) error {
	return d.Require("telling devices of a loss", directory.LossProtocol)
}

func (s *State) loss(c *Loss) Result {
	op := "state loss of swarm " + c.Swarm.String()
	if err := requireLosses(s.listing()); err != nil {
		return s.refuse(err)
	}
	var reporters []ident.NodeID
	for _, w := range c.Witnesses {
		reporters = append(reporters, ident.NodeIDOf(w.Key[:]))
	}
	lacksMajority := func(w directory.Swarm) bool { return 2*len(Without(w.Replicas, reporters)) >= len(w.Replicas) }
	i := slices.IndexFunc(s.swarms, func(w directory.Swarm) bool { return w.ID == c.Swarm })
	switch {
	case i < 0:
		return s.refuse(fault.New(fault.NotFound, op, "the directory does not list it"))
	case lacksMajority(s.swarms[i]):
		return s.refuse(fault.New(fault.Denied, op, "the reporters are no majority of its replicas"))
	case slices.ContainsFunc(c.Witnesses, func(w WitnessSignature) bool { return !c.SignedBy(w, s.cluster) }):
		return s.refuse(fault.New(fault.Unauthenticated, op, "is not signed by the reporters"))
	case c.Version != s.Version():
		return s.refuse(fault.New(fault.Stale, op, "is for version %d, have %d", c.Version, s.Version()))
	}
	s.params.SetLosses(s.params.Losses() + 1)
	// A restore postpones new keys in all swarms. Only nodes that could refuse them all anyway may state one.
	if c.Rollback && !slices.ContainsFunc(s.swarms, lacksMajority) {
		s.params.SetRestoredAt(max(c.Now, s.params.RestoredAt()))
	}
	return s.commit(c.Now)
}
