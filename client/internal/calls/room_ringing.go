package calls

import (
	"slices"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Ringing is a property of a room, and not a Call. So it sends nothing to the group, makes nobody busy, and a program
// that answers every call does not enter those of groups.

// RoomRings is the text of the event with which a group's call begins to ring.
const RoomRings = "room_rings"

// maxSilenced bounds the calls in metaSilenced.
const maxSilenced = 16

// silence keeps a group's call from ringing on this device.
func (e *Calls) silence(tx *store.Tx, fx *core.Effects, id ident.MessageID) {
	ids := append(metaSilenced.Get(tx), id)
	metaSilenced.Set(tx, ids[max(0, len(ids)-maxSilenced):])
	fx.Then(e.Recheck)
}

// rings reports whether a room, as roomOf returns it, should alert the user now.
func (e *Calls) rings(tx *store.Tx, r room) bool {
	now := e.core.NowMS()
	if now >= r.RingsUntil || r.find(r.Caller) < 0 || slices.Contains(metaSilenced.Get(tx), r.ID) {
		return false
	}
	muted := e.core.Millis(tx, devicesync.ConvMuted, conv.SubjectOfPeer(r.Group)) > now
	if muted || !e.core.Setting(tx, devicesync.SettingCalls) {
		return false
	}
	return e.isContact(tx, r.Caller) && e.groups.IsSmallAndClosed(tx, r.Group, call.MaxParticipants) &&
		e.groups.IsVerified(tx, r.Group, r.Caller)
}

// announceRinging tells those who watch when a group's call begins or ceases to ring, and reports whether any is young
// enough to ring. Only Run calls it.
func (e *Calls) announceRinging() (pending bool) {
	var ringing []ident.MessageID
	var began []ident.GroupID
	_ = e.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		now := e.core.NowMS()
		for _, r := range metaRooms.Get(tx) {
			if now >= r.RingsUntil {
				continue
			}
			pending = true
			if !e.rings(tx, e.roomOf(tx, r.Group, now)) {
				continue
			}
			ringing = append(ringing, r.ID)
			if !slices.Contains(e.ringing, r.ID) {
				began = append(began, r.Group)
			}
		}
		return nil
	})
	for _, group := range began {
		e.update(func(_ *store.Tx, fx *core.Effects) error {
			fx.Emit(core.Event{Kind: core.EventCall, Group: &group, Text: RoomRings})
			return nil
		})
	}
	if !slices.Equal(ringing, e.ringing) {
		e.ringing = ringing
		e.Changed.Fire()
	}
	return pending
}

// Decline stops the ringing of a group's call on all devices of the account. Errors: NotFound (it does not ring).
func (e *Calls) Decline(id ident.GroupID) error {
	return e.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		group := e.groups.ConversationOf(tx, id)
		r := e.roomOf(tx, group, e.core.NowMS())
		if !e.rings(tx, r) {
			return fault.New(fault.NotFound, "decline call", "no call of the group rings on this device")
		}
		e.silence(tx, fx, r.ID)
		if e.core.Keys.ManyDevices() {
			record := &bodyv1.CallRecord{Group: true, Outcome: bodyv1.CallRecord_OUTCOME_DECLINED}
			e.queueCopy(tx, fx, row{id: r.ID, peer: group, caller: r.Caller, record: record})
		}
		return tx.Err()
	})
}
