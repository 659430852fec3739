package statemachine

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// refill puts back the commits and slots that a damaged disk has taken from the log. The hash in the next commit, or that of the
// head, has verified each.
func (x *run) refill(had []link) *fault.Error {
	for i := range had {
		l := &had[i]
		if l.stored == 0 {
			if err := x.refillCommit(had, i); err != nil {
				return err
			}
		}
		if err := x.refillSlots(l); err != nil {
			return err
		}
	}
	return nil
}

// refillCommit stores had[i] under its former number, which must lie between those of its neighbors. Its time is lost, and a
// later one is the safer: an earlier one would bring a take-over closer.
func (x *run) refillCommit(had []link, i int) *fault.Error {
	l := &had[i]
	var after envelope.Seq
	if i > 0 {
		after = had[i-1].stored
	}
	before, at := x.box.certsHead()+1, x.now
	if next := slices.IndexFunc(had[i:], func(l link) bool { return l.stored != 0 }); next >= 0 {
		before = had[i+next].stored
		e, _ := x.header(x.box.owner, envelope.GroupLog, before)
		at = e.storedAt
	}
	inUse := func(h head) bool {
		_, ok := x.header(x.box.owner, h.ns, l.Seq)
		return ok
	}
	misplaced := l.Seq <= after || l.Seq >= before || l.hash == x.box.group.last && l.Seq != x.box.certsHead()
	if i == 0 && l.Index != 1 || misplaced || slices.ContainsFunc(x.box.heads, inUse) {
		return refuseRepair(fault.Invalid, "commit %d cannot have had the number %d", l.Index, l.Seq)
	}
	hash := short(envelope.HashOf(x.id, envelope.GroupLog, [envelope.KeySize]byte{}, l.Commit))
	x.m.insert(x.box, envelope.GroupLog, l.Seq, &mail{body: l.Commit, header: header{hash: hash, storedAt: at, length: len(l.Commit)}})
	l.stored = l.Seq
	return nil
}

// refillSlots stores the missing slots of a commit that the log has. Those of an ended generation expire no later than they
// would have, because a member who finds one slot and not the next takes that for her removal.
func (x *run) refillSlots(l *link) *fault.Error {
	commit, _ := x.header(x.box.owner, envelope.GroupLog, l.stored)
	var expiry unixms.Time
	if l.Generation != x.box.group.generation {
		expiry = commit.storedAt + unixms.Time(x.keyLife())*1000
	}
	if x.expired(expiry) {
		return nil
	}
	rules, _ := envelope.RulesOf(envelope.GroupSlots)
	for _, s := range l.Slots {
		body := envelope.SlotBody(l.SlotsRoot, s.Sealed)
		if x.keyed(x.box.owner, envelope.GroupSlots, s.Locator) != 0 || len(body) > rules.MaxBody {
			continue
		}
		if int(x.box.head(envelope.GroupSlots).count) >= 2*rules.MaxEntries {
			return limited("%s holds %d envelopes", rules.Name, 2*rules.MaxEntries)
		}
		hash := short(envelope.HashOf(x.id, envelope.GroupSlots, s.Locator, body))
		if _, dropped := x.dup(x.box.owner, hash); dropped { // to make room, and not by damage
			continue
		}
		seq := x.number(rules)
		x.box.next = seq + 1
		x.m.insert(x.box, envelope.GroupSlots, seq, &mail{body: body, header: header{hash: hash, key: s.Locator, storedAt: x.now,
			expiry: expiry, ttl: takenIn | uint32(l.Generation), length: len(body)}})
		h := x.box.head(envelope.GroupSlots)
		h.seq = seq
		x.box.setHead(h)
	}
	return nil
}
