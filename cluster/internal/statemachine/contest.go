package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// mayContest returns nil if the signer may store a contest in an account's mailbox. A thief of the phrase can recover again
// and again, and so become the replaced authority. Each former authority therefore has a key of its own, and no contest
// replaces another. Readers decide which contests count.
func (x *run) mayContest(op envelope.Store) *fault.Error {
	former := x.who == replaced || x.who == superseded
	if !former || op.Key != envelope.ContestKey(x.key) {
		if err := may(x.party, envelope.Replaced, x.box); err != nil {
			return err
		}
		if !namesOnlyGeneration(op.Key) {
			return fault.New(fault.Denied, "authorize operation", "the key of the contest belongs to another authority")
		}
	}
	stored, ok := x.header(x.box.owner, op.Namespace, x.keyed(x.box.owner, op.Namespace, op.Key))
	if ok && !x.expired(stored.expiry) {
		return stale(x.box.certsHead(), "a contest has that key already")
	}
	return nil
}

// namesOnlyGeneration reports whether a key is a 32-bit number.
func namesOnlyGeneration(key [envelope.KeySize]byte) bool {
	const zeros = envelope.KeySize - 4
	return [zeros]byte(key[:]) == [zeros]byte{}
}
