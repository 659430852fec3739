package statemachine

import (
	"bytes"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// committedIn returns the generation whose commit included a slot, or false if it is only staged.
func (e *header) committedIn() (generation ident.GroupGeneration, ok bool) {
	return ident.GroupGeneration(e.ttl &^ takenIn), e.ttl&takenIn != 0
}

// staged is a group key slot, either staged or committed.
type staged struct {
	seq envelope.Seq
	e   mail
}

// stagedSlots returns the live staged slots of a root in the order of their locators.
func (x *run) stagedSlots(root [32]byte) (out []staged) {
	add := func(seq envelope.Seq) {
		e, ok := x.mail(x.box.owner, envelope.GroupSlots, seq)
		if _, taken := e.committedIn(); ok && !taken && !x.expired(e.expiry) && bytes.HasPrefix(e.body, root[:]) {
			out = append(out, staged{seq, e})
		}
	}
	if x.repairs != nil {
		for _, s := range x.repairs.slots {
			add(x.keyed(x.box.owner, envelope.GroupSlots, s.Locator))
		}
		return out
	}
	prefix := keyKey(x.box.owner, envelope.GroupSlots, [envelope.KeySize]byte{})[:ownerSize+2]
	for from := prefix; ; {
		k, p := x.r.Next(TableKey, from)
		if !bytes.HasPrefix(k, prefix) || len(p) != 8 {
			return out
		}
		add(envelope.Seq(binary.BigEndian.Uint64(p)))
		from = append(append(make([]byte, 0, len(k)+1), k...), 0)
	}
}

// eachSlot calls fn for each staged or committed slot, in storage order, until fn returns false. fn may modify
// the slot that it is given.
func (x *run) eachSlot(fn func(staged) bool) {
	prefix := mailKey(x.box.owner, envelope.GroupSlots, 0)[:ownerSize+2]
	for from := prefix; ; {
		k, p := x.r.NextIn(TableMail, prefix, from)
		_, _, seq, ok := splitMailKey(k)
		if !ok {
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

// retireSlots sets the committed slots of earlier generations to expire after keyLife.
func (x *run) retireSlots() {
	retire := func(s staged) bool {
		if s.e.expiry == 0 {
			x.m.setExpiry(x.box, envelope.GroupSlots, s.seq, s.e, x.after(x.keyLife()))
		}
		return true
	}
	r := x.repairs
	if r == nil || !r.begun {
		x.eachSlot(retire)
	} else {
		for _, seq := range r.current {
			if e, ok := x.mail(x.box.owner, envelope.GroupSlots, seq); ok {
				retire(staged{seq, e})
			}
		}
	}
	if r != nil {
		r.current, r.begun = nil, true
	}
}

// dropRetired drops slots older than the kept generations, oldest first, until at least count slots and bytes
// bytes are freed. If there are not enough, it drops nothing and returns false. Slots are staged for the next
// commit, so older generations come first and the first kept slot ends the search. The slot under replaced is
// skipped because it is about to be overwritten.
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
		x.m.remove(x.box, envelope.GroupSlots, s.seq, &s.e.header)
	}
	return true
}

// displaceSlot makes room for e, so that an admin who has filled the slots can still be demoted. It drops the oldest slot
// that is staged for another commit, or else the oldest of all.
func (x *run) displaceSlot(e *mail) {
	var victim *staged
	root := e.body[:min(len(e.body), 32)]
	x.eachSlot(func(s staged) bool {
		_, taken := s.e.committedIn()
		rival := !taken && !bytes.HasPrefix(s.e.body, root)
		if rival || victim == nil {
			victim = &s
		}
		return !rival
	})
	if victim != nil {
		x.m.remove(x.box, envelope.GroupSlots, victim.seq, &victim.e.header)
	}
}
