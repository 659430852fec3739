package statemachine

import (
	"bytes"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// committedIn returns the generation whose commit included a slot, or false if it is only staged.
func (e *mail) committedIn() (generation ident.GroupGeneration, ok bool) {
	return ident.GroupGeneration(e.ttl &^ takenIn), e.ttl&takenIn != 0
}

// staged is a slot that waits for its commit, or waited for it.
type staged struct {
	seq envelope.Seq
	e   mail
}

// stagedSlots returns the live staged slots of a root in the order of their locators.
func (x *run) stagedSlots(root [32]byte) (out []staged) {
	prefix := keyKey(x.box.owner, envelope.GroupSlots, [envelope.KeySize]byte{})[:ownerSize+2]
	for from := prefix; ; {
		k, p := x.r.Next(TableKey, from)
		if !bytes.HasPrefix(k, prefix) || len(p) != 8 {
			return out
		}
		seq := envelope.Seq(binary.BigEndian.Uint64(p))
		if e, ok := x.mail(x.box.owner, envelope.GroupSlots, seq); ok && !x.expired(e.expiry) &&
			bytes.HasPrefix(e.body, root[:]) {
			if _, taken := e.committedIn(); !taken {
				out = append(out, staged{seq, e})
			}
		}
		from = append(append(make([]byte, 0, len(k)+1), k...), 0)
	}
}

// eachSlot calls fn with the slots, staged or taken in, in the order in which they were stored, until it
// returns false. fn may change the slot that it is given.
func (x *run) eachSlot(fn func(staged) bool) {
	prefix := mailKey(x.box.owner, envelope.GroupSlots, 0)[:ownerSize+2]
	for from := prefix; ; {
		k, p := x.r.Next(TableMail, from)
		_, _, seq, ok := splitMailKey(k)
		if !ok || !bytes.HasPrefix(k, prefix) {
			return
		}
		from = mailKey(x.box.owner, envelope.GroupSlots, seq+1)
		e, ok := decodeMail(p)
		if !ok {
			x.r.Fail(damaged("envelope", k))
			return
		}
		if !fn(staged{seq, e}) {
			return
		}
	}
}

// retireSlots gives the slots that earlier generations' commits took in their last 60 days.
func (x *run) retireSlots() {
	x.eachSlot(func(s staged) bool {
		if s.e.expiry == 0 {
			x.m.setExpiry(x.box, envelope.GroupSlots, s.seq, s.e, x.begin()+retiredFor)
		}
		return true
	})
}

// dropRetired drops slots of generations before the newest ones, those stored first before the others, until
// there are at least count and they have at least bytes; false: there are not as many, and nothing is
// dropped. Slots are staged for the commit after the last, so those of an older generation come first, and
// the first of a kept one ends the search. The slot under replaced is left: it goes anyway.
func (x *run) dropRetired(count int, bytes uint64, replaced [envelope.KeySize]byte) bool {
	var found []staged
	var size uint64
	enough := func() bool { return len(found) >= count && size >= bytes }
	x.eachSlot(func(s staged) bool {
		switch g, taken := s.e.committedIn(); {
		case taken && uint64(g)+keptGenerations > uint64(x.box.group.generation):
			return false
		case taken && s.e.key != replaced:
			found = append(found, s)
			size += s.e.size()
		}
		return !enough()
	})
	if !enough() {
		return false
	}
	for _, s := range found {
		x.m.remove(x.box, envelope.GroupSlots, s.seq, &s.e)
	}
	return true
}
