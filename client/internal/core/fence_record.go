package core

import (
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// token is 16 random bytes | 0 u64 | sequence number of the token that it replaces u64. The lowest bit of the
// first byte is set if the token replaced that of a copy; such a token is firm and cannot be challenged.
type token [32]byte

func (t token) firm() bool { return t[0]&1 == 1 }

// follows reports whether t was stored after the token at seq. It is false for a token that is random throughout, as the first ones were.
func (t token) follows(seq envelope.Seq) bool {
	return binary.BigEndian.Uint64(t[16:]) == 0 && uint64(seq) <= binary.BigEndian.Uint64(t[24:])
}

// fenceRecord is the persistent state of a device's fencing token, stored under metaFence.
type fenceRecord struct {
	device ident.DeviceID
	state  uint8
	head   envelope.Seq // of the envelope with the token
	next   token        // sent, with an unknown outcome; zero: none
	// The last token that two replicas confirmed, followed by those that only one node acknowledged. Any of
	// them may be the stored one.
	acked []token
}

// maxAcked is how many tokens in a row may be acknowledged by a single node. The next needs two replicas.
const maxAcked = 8

func (p fenceRecord) knows(t token) bool { return t == p.next || slices.Contains(p.acked, t) }

// confirm records that two replicas have t. The earlier tokens are then recognized by their position, unless t does not
// state one: the removal of a device deletes all tokens, and the next replaces none.
func (p *fenceRecord) confirm(t token) {
	if t.follows(1) {
		p.acked = nil
	}
	if !slices.Contains(p.acked, t) {
		p.acked = append(p.acked, t)
	}
}

const (
	fenceOurs     = 0
	fenceLost     = 1 // another copy of the profile holds the device
	fenceTakeOver = 2 // the user has declared that no other copy is in use
)

func fenceRecordOf(tx *store.Tx, me ident.DeviceID) fenceRecord {
	if p := lastFenceRecord(tx); p.device == me {
		return p
	}
	return fenceRecord{device: me} // the profile belonged to another device, or to none
}

// lastFenceRecord returns the stored record, even if it belongs to the profile's device before a relink.
func lastFenceRecord(tx *store.Tx) (p fenceRecord) {
	s := cryptobyte.String(metaFence.Get(tx))
	if !s.CopyBytes(p.device[:]) || !s.ReadUint8(&p.state) || !s.ReadUint64((*uint64)(&p.head)) ||
		!s.CopyBytes(p.next[:]) {
		return fenceRecord{}
	}
	for t := (token{}); s.CopyBytes(t[:]); {
		p.acked = append(p.acked, t)
	}
	return p
}

// LastWriter returns the device as which this profile last wrote to the cluster, or zero.
func LastWriter(tx *store.Tx) ident.DeviceID { return lastFenceRecord(tx).device }

// WasCopied reports whether the profile of a newly linked device was a displaced copy before. It may then
// hold messages that no other device has.
func (c *Core) WasCopied() (was bool) {
	c.View(func(tx *store.Tx) error {
		was = lastFenceRecord(tx).state == fenceLost
		return nil
	})
	return was
}

func (p fenceRecord) save(tx *store.Tx) {
	b := binary.BigEndian.AppendUint64(append(p.device[:], p.state), uint64(p.head))
	b = append(b, p.next[:]...)
	for _, t := range p.acked {
		b = append(b, t[:]...)
	}
	metaFence.Set(tx, b)
}
