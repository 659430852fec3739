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

// lossProtocol introduced Loss.
const lossProtocol directory.Protocol = 6

// Loss states that the only replica of a swarm has lost data, so that devices store again what they have.
type Loss struct {
	Now       unixms.Time // the leader's
	Swarm     ident.SwarmID
	Version   uint64   // of the directory that it changes, so that it applies once
	Rollback  bool     // the newest writes are lost, which may include changes of keys
	Key       [32]byte // of the replica's node
	Signature [64]byte // by Key, over label, cluster, swarm, version and rollback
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
	b.AddBytes(c.Key[:])
	b.AddBytes(c.Signature[:])
}

func (c *Loss) read(s *cryptobyte.String) bool {
	var rollback uint8
	ok := readTime(s, &c.Now) && s.ReadUint32((*uint32)(&c.Swarm)) && s.ReadUint64(&c.Version) &&
		s.ReadUint8(&rollback) && rollback <= 1 && s.CopyBytes(c.Key[:]) && s.CopyBytes(c.Signature[:])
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
	c := &Loss{Swarm: swarm, Version: d.Version, Rollback: rollback, Key: key.Public()}
	c.Signature = key.Sign(c.signed(d.Cluster))
	return c
}

// RequireLosses returns nil if the nodes of d can decode a Loss. Errors: Invalid with fault.ErrVersion.
func RequireLosses(d *directory.Directory) error {
	return d.Require("telling devices of a loss", lossProtocol)
}

func (s *State) loss(c *Loss) Result {
	op := "state loss of swarm " + c.Swarm.String()
	if err := RequireLosses(s.listing()); err != nil {
		return s.refuse(err)
	}
	reporter := []ident.NodeID{ident.NodeIDOf(c.Key[:])}
	hasOthers := func(w directory.Swarm) bool { return !slices.Equal(w.Replicas, reporter) }
	i := slices.IndexFunc(s.swarms, func(w directory.Swarm) bool { return w.ID == c.Swarm })
	switch {
	case i < 0:
		return s.refuse(fault.New(fault.NotFound, op, "the directory does not list it"))
	case hasOthers(s.swarms[i]):
		return s.refuse(fault.New(fault.Denied, op, "the reporter is not its only replica"))
	case !ed25519.Verify(c.Key[:], c.signed(s.cluster), c.Signature[:]):
		return s.refuse(fault.New(fault.Unauthenticated, op, "is not signed by the reporter"))
	case c.Version != s.Version():
		return s.refuse(fault.New(fault.Stale, op, "is for version %d, have %d", c.Version, s.Version()))
	}
	s.params.SetLosses(s.params.Losses() + 1)
	// A restore postpones new keys in all swarms. Only a node that could refuse them all anyway may state one.
	if c.Rollback && !slices.ContainsFunc(s.swarms, hasOthers) {
		s.params.SetRestoredAt(max(c.Now, s.params.RestoredAt()))
	}
	return s.commit(c.Now)
}
