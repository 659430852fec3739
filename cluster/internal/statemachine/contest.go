package statemachine

import (
	"encoding/binary"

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

// roomForContest takes the contest of an authority if the certificate that ended it is in the log. That room belongs to the
// authority, so nobody else can use it up, and the length of the log bounds it.
func (x *run) roomForContest() *fault.Error {
	count := x.box.head(envelope.Contest).count
	ended := x.r.Get(TablePast, pastKey(x.box.owner, x.key))
	inLog := len(ended) == 8 && envelope.Seq(binary.BigEndian.Uint64(ended)) >= x.firstCert()
	if inLog || count < envelope.SpareContests {
		return nil
	}
	return limited("the account has %d contests, and its log no longer has the certificate that ended this key", count)
}

// firstCert returns the sequence number of the oldest certificate, or 0 if there is none.
func (x *run) firstCert() envelope.Seq {
	for seq := range x.envelopes(envelope.Certs) {
		return seq
	}
	return 0
}

// dropContestsBefore removes the contests that precede the certificate log, except for the oldest envelope.SpareContests.
func (x *run) dropContestsBefore(firstCert envelope.Seq) {
	seen := 0
	for seq, e := range x.envelopes(envelope.Contest) {
		if seq >= firstCert {
			return
		}
		seen++
		if seen > envelope.SpareContests {
			x.m.remove(x.box, envelope.Contest, seq, &e)
		}
	}
}
