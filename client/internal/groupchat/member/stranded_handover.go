package member

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// A handover holds only the account's keys, and its reader builds the state from the group's log. A stranded group has no log,
// so a device that links another sends it the whole state instead, in as many copies as that takes. Nothing confirms that state,
// and the new device knows only as much as the one that the user has chosen. No other device takes or offers one: the first to
// answer might be outdated or stolen.

// strandedState is the JSON that those copies carry.
type strandedState struct {
	State           []byte
	Cursor, HeadSeq envelope.Seq

	// These fields of the Continuation are known only to devices that had the group on the lost cluster.
	Excluded []ident.AccountID          `json:",omitempty"`
	Bans     []ident.AccountID          `json:",omitempty"`
	Pinned   map[ident.AccountID][]byte `json:",omitempty"`
}

const (
	// stateHeader is the size of a part's prefix: the SHA-256 of the whole, and the part's number u16.
	stateHeader = sha256.Size + 2
	statePart   = 60_000
	// maxStateParts limits the parts that wait for the rest. A group of 1,000 has about 35.
	maxStateParts = 128
)

// addState queues the state of a stranded group for a newly linked device.
func (c *Engine) addState(tx *store.Tx, g *Group, to ident.DeviceID) {
	note, _ := TaskContinue.Note(tx, g.ID)
	whole := encoded(json.Marshal(strandedState{State: g.State.Marshal(), Cursor: g.Cursor, HeadSeq: g.HeadSeq,
		Excluded: slices.Concat(note.Excluded, beingRemoved(tx, g)), Bans: note.Bans, Pinned: note.Pinned}))
	for _, part := range splitState(whole) {
		c.AddGroupCopy(tx, account.GroupCopy{Kind: account.GroupState, Group: g.ID, Body: slices.Concat(to[:], part)})
	}
}

func splitState(whole []byte) (parts [][]byte) {
	sum := sha256.Sum256(whole)
	for content := range slices.Chunk(whole, statePart) {
		parts = append(parts, slices.Concat(sum[:], binary.BigEndian.AppendUint16(nil, uint16(len(parts))), content))
	}
	return parts
}

// joinState returns the bytes whose hash is sum, or nil if a part is missing. The parts may be in any order, be repeated, or
// belong to other states.
func joinState(parts [][]byte, sum [sha256.Size]byte) (whole []byte) {
	for _, part := range slices.CompactFunc(slices.SortedFunc(slices.Values(parts), bytes.Compare), bytes.Equal) {
		if bytes.HasPrefix(part, sum[:]) {
			whole = append(whole, part[stateHeader:]...)
		}
	}
	if sha256.Sum256(whole) != sum {
		return nil
	}
	return whole
}

// takeStatePart stores a part of a stranded group's state if it is for this device, and enters the group once all have arrived.
func (c *Engine) takeStatePart(tx *store.Tx, fx *core.Effects, id ident.GroupID, body []byte) error {
	me := c.Core.Keys.Device()
	part, mine := bytes.CutPrefix(body, me[:])
	if !mine || len(part) <= stateHeader {
		return nil
	}
	g, err := c.GetOrNew(tx, id)
	if err != nil || !g.AwaitsKeys() || !c.Stranded(tx, id) || !c.Followable(tx, g) {
		return err
	}
	parts, _ := markerStateParts.Note(tx, id)
	parts = append(parts[max(len(parts)+1-maxStateParts, 0):], part)
	whole := joinState(parts, [sha256.Size]byte(part))
	if whole == nil {
		markerStateParts.SetNote(tx, id, c.After(c.Core.Keep()), parts)
		return tx.Err()
	}
	markerStateParts.Drop(tx, id)
	var given strandedState
	var s *groups.State
	if err = json.Unmarshal(whole, &given); err == nil {
		s, err = groups.Unmarshal(given.State)
	}
	if err != nil || s.Group() != id || s.Self() != c.Core.Me || !c.Enters(tx, g, s) {
		c.Core.Log.Debug("state of a stranded group is unusable", "error", err)
		return tx.Err()
	}
	return c.enterStranded(tx, fx, g, s, given)
}

// enterStranded installs the state s of a stranded group.
func (c *Engine) enterStranded(tx *store.Tx, fx *core.Effects, g *Group, s *groups.State, given strandedState) error {
	if err := c.Enter(tx, fx, g, s, Placed{Cursor: given.Cursor, HeadSeq: given.HeadSeq}); err != nil {
		return err
	}
	note, _ := TaskContinue.Note(tx, g.ID)
	note.Excluded = append(note.Excluded, given.Excluded...)
	note.Bans = append(note.Bans, given.Bans...)
	if given.Pinned != nil {
		note.Pinned = given.Pinned
	}
	TaskContinue.SetNote(tx, g.ID, c.Core.NowMS(), note)
	return tx.Err()
}
