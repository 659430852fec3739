package groups

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Resume returns the state of a member whose next key slot the nodes have dropped. Each slot locates the next,
// so the member cannot look up the later ones, but its leaf key still decrypts them. Resume tries the given
// slots, which are envelopes of the mailbox in their order, and enters the first generation that has one for
// the account. log is the whole log. The membership and its role are unchanged, and s is not modified.
//
// Errors: Denied (all slots of the newest generation were given, and none is for these keys), NotFound (no
// given slot is), and those of Enter.
func (s *State) Resume(now time.Time, cluster ident.ClusterID, log [][]byte,
	slots []envelope.Envelope) (*State, error) {
	commits, err := s.readLog(log)
	if err != nil {
		return nil, err
	}
	starts := map[[32]byte]*commit{} // the commits that start later generations, by the root of their slots
	var newest *commit
	for i, c := range commits {
		if i > 0 && c.Generation > s.core.gen && c.Generation != commits[i-1].Generation {
			starts[c.SlotsRoot], newest = c, c
		}
	}
	var ofNewest []Slot
	for _, e := range slots {
		if len(e.Body) < 32 {
			continue
		}
		c := starts[[32]byte(e.Body[:32])]
		if c == nil {
			continue
		}
		if o, err := s.openSlot(c, e.Key, e.Body, ownLeaves(s.leaves)); err == nil {
			return s.resumeAt(now, cluster, log, o, e.Body)
		}
		if c == newest {
			ofNewest = append(ofNewest, Slot{Locator: e.Key, Sealed: e.Body[32:]})
		}
	}
	if len(ofNewest) > 0 && envelope.SlotsRoot(sortSlots(ofNewest)) == newest.SlotsRoot {
		return nil, fault.New(fault.Denied, "resume group", "generation %d has no slot for these keys",
			newest.Generation)
	}
	return nil, fault.New(fault.NotFound, "resume group", "no slot is for these keys")
}

// DisbandedIn reports whether a whole log continues that of s and ends with a disband. It needs no later keys.
func (s *State) DisbandedIn(log [][]byte) bool {
	commits, err := s.readLog(log)
	index, sum := s.Head()
	if err != nil || uint64(len(commits)) <= index || commits[index-1].hash != sum {
		return false
	}
	return commits[len(commits)-1].Kind == KindDisband
}

// resumeAt enters the group with the slot o, whose stored form is body, and keeps the day keys of s.
func (s *State) resumeAt(now time.Time, cluster ident.ClusterID, log [][]byte, o *opened,
	body []byte) (*State, error) {
	t := &EntryKeys{group: s.group, self: s.self, sign: s.sign, leaves: ownLeaves(s.leaves), at: o.at,
		index: o.index, first: o.day, ck: o.ck}
	t.head, t.sum = s.Head()
	out, err := s.shared.Enter(now, cluster, t, nil, log, body)
	if err != nil {
		return nil, err
	}
	out.KeepDays(s, o.day)
	return out, nil
}

// KeepDays adds to s the day keys that old, an earlier state of the same account, has of the generations before those
// of s. ended is the day on which the generation of old ended. old is not modified.
func (s *State) KeepDays(old *State, ended uint32) {
	past := old.Clone().chains
	past[len(past)-1].retire(ended)
	past = slices.DeleteFunc(past, func(c chain) bool { return c.g >= s.chains[0].g })
	all := slices.Concat(past, s.chains)
	s.chains = all[max(0, len(all)-maxChains):]
}
