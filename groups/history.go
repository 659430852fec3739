package groups

import (
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

const (
	maxHistory  = 3  // history slots per addition
	historyKeys = 20 // day keys per history slot
	dayKeySize  = 4 + 4 + 32
	historySize = 1 + historyKeys*dayKeySize + 64
)

// pastDay is the key of one day in a past generation.
type pastDay struct {
	private.Redacted
	g   ident.GroupGeneration
	day uint32
	key secret
}

// before reports whether d sorts before o: newest day first, and within a day the newest generation.
func (d *pastDay) before(o *pastDay) bool { return d.day > o.day || d.day == o.day && d.g > o.g }

// pastDays returns the day keys of past generations from day since on, sorted, up to the limit of an
// addition.
func (s *State) pastDays(since uint32) []pastDay {
	all := s.allPastDays(since)
	return all[:min(len(all), maxHistory*historyKeys)]
}

// allPastDays is pastDays without a limit.
func (s *State) allPastDays(since uint32) (out []pastDay) {
	for i := range s.chains {
		c := &s.chains[i]
		for j := range c.days { // a live chain has none
			if day := c.day + uint32(j); day >= since {
				out = append(out, pastDay{g: c.g, day: day, key: c.days[j]})
			}
		}
	}
	slices.SortFunc(out, func(a, b pastDay) int {
		if a.before(&b) {
			return -1
		}
		return 1
	})
	return out
}

// sharedDays returns the keys of past generations that an addition grants. since is ShareDays before today.
func (s *State) sharedDays(a *Addition, since uint32) []pastDay {
	stay := s.core.lastStay(a.Member.Account)
	if a.Serial != 0 || a.Replaces == 0 || stay == nil {
		return s.pastDays(since)
	}
	return slices.DeleteFunc(s.pastDays(since+1), func(d pastDay) bool { return d.g < stay.joinedGen })
}

// locateHistory returns the locator of a new member's kth history slot.
func locateHistory(slot *secret, g ident.GroupGeneration, k int) Locator {
	return locateBy(labelHistory, slot, g, uint64(k))
}

// history builds the slots that carry day keys of generations before g.
func (s *sealer) history(leaf []byte, at *secret, g ident.GroupGeneration,
	days []pastDay) (out []envelope.Slot, err error) {
	for k := 0; len(days) > 0; k++ {
		n := min(len(days), historyKeys)
		slot, err := s.historySlot(leaf, locateHistory(at, g, k), encodeDays(days[:n]))
		if err != nil {
			return nil, err
		}
		out, days = append(out, slot), days[n:]
	}
	return out, nil
}

func (s *sealer) historySlot(leaf []byte, at Locator, content []byte) (envelope.Slot, error) {
	content = append(content, ed25519.Sign(s.author, concat(labelHistorySign, s.info, at[:], content))...)
	defer clear(content)
	box, err := boxSeal(leaf, concat(labelHistorySlot, s.info), content)
	return envelope.Slot{Locator: at, Sealed: box}, err
}

func encodeDays(days []pastDay) []byte {
	b := cryptobyte.NewBuilder(make([]byte, 0, historySize))
	addDays(b, days)
	out := b.BytesOrPanic()
	return append(out, make([]byte, historySize-64-len(out))...)
}

func addDays(b *cryptobyte.Builder, days []pastDay) {
	b.AddUint8(uint8(len(days)))
	for i := range days {
		b.AddUint32(uint32(days[i].g))
		b.AddUint32(days[i].day)
		b.AddBytes(days[i].key.b[:])
	}
}

// readDays decodes the output of addDays and checks its order.
func readDays(s *cryptobyte.String, most uint8) (out []pastDay, ok bool) {
	var n uint8
	if !s.ReadUint8(&n) || n > most {
		return nil, false
	}
	for i := range int(n) {
		var d pastDay
		valid := s.ReadUint32((*uint32)(&d.g)) && s.ReadUint32(&d.day) && s.CopyBytes(d.key.b[:]) && d.g != 0 && d.day <= maxDay
		inOrder := i == 0 || out[i-1].before(&d)
		if !valid || !inOrder {
			return nil, false
		}
		out = append(out, d)
	}
	return out, true
}

func decodeDays(b []byte) ([]pastDay, error) {
	s := cryptobyte.String(b)
	out, ok := readDays(&s, historyKeys)
	if !ok || len(out) == 0 || len(b) != historySize-64 || !zeros(s) {
		return nil, fault.New(fault.Corrupt, "read group history", "malformed")
	}
	return out, nil
}

// SlotIndex returns the index of the commit that carried this account's newest key slot.
func (s *State) SlotIndex() uint64 { return s.grant.index }

// givenBy decodes the commit that carried a new member's first slot and returns the days of history that it
// grants. c is nil for any other commit.
func (s *State) givenBy(t *EntryKeys, b []byte) (c *commit, p *content, days uint16) {
	c, err := decodeCommit(b)
	if err != nil || t.slot.zero() || c.Index != s.grant.index || c.Generation != s.core.gen {
		return nil, nil, 0
	}
	if sum, ok := s.headAt(c.Index); ok && sum != c.hash {
		return nil, nil, 0
	}
	if p, err = s.open(c, &s.grant.all); err != nil {
		return nil, nil, 0
	}
	m := s.core.member(p.author)
	if m == nil || !verify(m.Sign, p.sig, labelAuthor, s.bound(&c.CommitHeader), p.unsigned) {
		return nil, nil, 0
	}
	if t.byDoor() {
		return c, p, s.given
	}
	ch, err := decodeChange(c.Kind, p.change)
	if err != nil {
		return nil, nil, 0
	}
	i := slices.IndexFunc(ch.Adds, func(a Addition) bool { return a.Member.Account == s.self })
	if i < 0 {
		return nil, nil, 0
	}
	return c, p, ch.Adds[i].ShareDays
}

// HistorySlots returns the locators at which day keys of earlier generations may be stored, in order, or none
// if no history was granted. Call it right after Enter with a new member's entry keys, with the commit of
// SlotIndex, and pass the slots to TakeHistory.
func (s *State) HistorySlots(t *EntryKeys, commit []byte) (out []Locator) {
	c, _, days := s.givenBy(t, commit)
	if c == nil || days == 0 || c.Generation == 1 {
		return nil
	}
	for k := range maxHistory {
		out = append(out, locateHistory(&t.slot, c.Generation, k))
	}
	return out
}

// TakeHistory adds the day keys from the slots at HistorySlots, in order, up to the first that is missing.
// Missing slots only shorten the readable history.
//
// Errors: Invalid (the commit did not carry this account's slot), Exists (already applied). For a bad slot,
// after applying those before it: Denied (encrypted to other keys), Unauthenticated (not by the commit's
// author), Corrupt.
func (s *State) TakeHistory(t *EntryKeys, commit []byte, slots [][]byte) error {
	c, p, _ := s.givenBy(t, commit)
	switch {
	case c == nil:
		return fault.New(fault.Invalid, "take group history",
			"the commit is not the one that brought this account's slot")
	case len(s.chains) != 1:
		return fault.New(fault.Exists, "take group history", "keys of earlier generations are already "+
			"present")
	}
	chains, last := []chain(nil), (*pastDay)(nil)
	for k, body := range slots[:min(len(slots), maxHistory)] {
		if len(body) < 32 || [32]byte(body[:32]) != c.SlotsRoot {
			break // an admin who lost the race may have staged a slot there
		}
		days, err := s.openHistory(c, p, locateHistory(&t.slot, c.Generation, k), body[32:])
		if err == nil && last != nil && !last.before(&days[0]) {
			err = fault.New(fault.Corrupt, "take group history", "slot %d is out of order", k)
		}
		if err == nil {
			chains, err = extend(chains, days)
		}
		if err != nil {
			s.chains = append(chains, s.chains...)
			return err
		}
		last = &days[len(days)-1]
	}
	s.chains = append(chains, s.chains...)
	return nil
}

// openHistory decrypts and verifies a history slot of commit c.
func (s *State) openHistory(c *commit, p *content, at Locator, sealed []byte) ([]pastDay, error) {
	info := s.slotContext(c.Generation, c.Index, c.PrevHash)
	var plain []byte
	for i := range s.leaves {
		if b, err := boxOpen(s.leaves[i].key.box(), concat(labelHistorySlot, info), sealed); err == nil {
			plain = b
			break
		}
	}
	if len(plain) != historySize {
		return nil, fault.New(fault.Denied, "take group history",
			"no leaf key decrypts the slot, or its size is wrong")
	}
	content, sig := plain[:historySize-64], plain[historySize-64:]
	if m := s.core.member(p.author); m == nil ||
		!verify(m.Sign, sig, labelHistorySign, info, at[:], content) {
		return nil, fault.New(fault.Unauthenticated, "take group history",
			"the slot is not signed by the author of commit %d", c.Index)
	}
	days, err := decodeDays(content)
	if err != nil {
		return nil, err
	}
	for i := range days {
		if days[i].g >= c.Generation || !near(days[i].day, p.at) {
			return nil, fault.New(fault.Corrupt, "take group history", "the slot names day %d of "+
				"generation %d",
				days[i].day, days[i].g)
		}
	}
	return days, nil
}

// extend returns the retired chains, sorted by generation, with earlier days added. The days of a generation
// must be consecutive.
func extend(chains []chain, days []pastDay) ([]chain, error) {
	out := slices.Clone(chains)
	for i := range days {
		d := &days[i]
		j, found := slices.BinarySearchFunc(out, d.g,
			func(c chain, g ident.GroupGeneration) int { return int(int64(c.g) - int64(g)) })
		switch {
		case !found:
			out = slices.Insert(out, j, chain{g: d.g, day: d.day, days: []secret{d.key}})
		case d.day+1 != out[j].day:
			return chains, fault.New(fault.Corrupt, "take group history", "days of generation %d are missing",
				d.g)
		default:
			out[j].day, out[j].days = d.day, append([]secret{d.key}, out[j].days...)
		}
	}
	return out, nil
}
