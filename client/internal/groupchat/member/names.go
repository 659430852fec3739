package member

import (
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Listed is what a device knows of the lists of names in a group's mailbox. Only an admin's device keeps the Names.
type Listed struct {
	ReadAt     unixms.Time // when it last read all lists
	Generation ident.GroupGeneration
	Names      []ListedName
}

// ListedName is the newest name of an account in those lists.
type ListedName struct {
	Account ident.AccountID
	At      unixms.Time
	Sum     uint32 // CRC-32 of the name
}

func (l Listed) encode() []byte {
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(l.ReadAt)), uint32(l.Generation))
	return encoded(binary.Append(b, binary.BigEndian, l.Names))
}

func decodeListed(b []byte) (l Listed, ok bool) {
	const head = 8 + 4
	size := binary.Size(ListedName{})
	if len(b) < head || (len(b)-head)%size != 0 {
		return l, false
	}
	l.ReadAt = unixms.Time(binary.BigEndian.Uint64(b))
	l.Generation = ident.GroupGeneration(binary.BigEndian.Uint32(b[8:]))
	l.Names = make([]ListedName, (len(b)-head)/size)
	_, err := binary.Decode(b[head:], binary.BigEndian, l.Names)
	return l, err == nil
}

// NamesIn makes TaskNames due within a delay.
func (c *Engine) NamesIn(tx *store.Tx, id ident.GroupID, delay time.Duration) {
	TaskNames.add(tx, id, c.After(delay))
	TaskNames.Hasten(tx, id, c.After(delay))
}

// NamesInTurn has an admin's device list new names, unless another admin or a sibling is faster.
func (c *Engine) NamesInTurn(tx *store.Tx, g *Group) {
	if turn := c.Core.Tunables.AdminDelay; g.Admin() {
		c.NamesIn(tx, g.ID, time.Duration(Rank(g.State))*turn+retry.Jitter(turn/2, turn))
	}
}

// NoteRoles makes an admin's device read the lists again if it has just become one, or those of another no longer count.
func NoteRoles(tx *store.Tx, g *Group, b Before) {
	if !g.Admin() {
		return
	}
	changed := b.Member(g.State.Self()).Role != groups.Admin
	for _, was := range b.Members {
		if was.Role == groups.Admin && !IsAdmin(g.State, was.Account) {
			changed = true
		}
	}
	if changed {
		MarkerListed.Drop(tx, g.ID)
	}
}

// IsAdmin reports whether an account is an admin in s.
func IsAdmin(s *groups.State, id ident.AccountID) bool {
	m := s.Member(id)
	return m != nil && m.Role == groups.Admin
}

// scheduleNames has the lists read, unless this device has done so.
func (c *Engine) scheduleNames(tx *store.Tx, g *Group) {
	switch index, _ := g.State.Head(); {
	case MarkerListed.Has(tx, g.ID):
	case index == 1: // there can be none
		MarkerListed.SetNote(tx, g.ID, store.Held, Listed{ReadAt: c.Core.NowMS(), Generation: g.State.Generation()})
	default:
		c.NamesIn(tx, g.ID, 0)
	}
}

// introduceWithin spreads the introductions to an account's groups, which the nodes could otherwise link by their time.
const introduceWithin = 10 * time.Minute

// IntroduceSoon sends this account's profile to all its groups.
func (c *Engine) IntroduceSoon(tx *store.Tx) {
	for g := range c.Stored(tx) {
		if g.Opens() {
			TaskIntroduce.add(tx, g.ID, c.After(retry.Jitter(0, introduceWithin)))
		}
	}
}

// introduceAfterUpgrade makes up for releases up to 0.6, whose members did not introduce themselves to more than 100.
func (c *Engine) introduceAfterUpgrade(tx *store.Tx, g *Group) {
	if len(g.State.Members()) > 100 && !MarkerListed.Has(tx, g.ID) && !TaskNames.Has(tx, g.ID) {
		TaskIntroduce.add(tx, g.ID, c.After(retry.Jitter(0, introduceWithin)))
	}
}
