package calls

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const (
	joinEvery  = 30 * time.Second
	presentFor = 2*joinEvery + 10*time.Second // after its last join
)

// A room is a group's call. It is computed from the joins and leaves in the order of the group's mailbox, so
// all members agree on its ID and on who came too late for a place.
type room struct {
	Group   ident.GroupID   `json:"group"`
	ID      ident.MessageID `json:"id"`
	Video   bool            `json:"video"`
	Present []presence      `json:"present"` // at most one for each account

	Caller     ident.AccountID `json:"caller,omitzero"`       // who began it; zero if this device missed that
	RingsUntil unixms.Time     `json:"rings_until,omitempty"` // 0 once this account has joined
}

type presence struct {
	Account  ident.AccountID    `json:"account"`
	Endpoint callstate.Endpoint `json:"endpoint"`
	Address  callwire.Address   `json:"address"`
	At       unixms.Time        `json:"at"`
	Lent     bool               `json:"lent,omitempty"`
}

func (r *room) expire(at unixms.Time) {
	r.Present = slices.DeleteFunc(r.Present, func(p presence) bool { return at.Sub(p.At) > presentFor })
}

func (r *room) find(id ident.AccountID) int {
	return slices.IndexFunc(r.Present, func(p presence) bool { return p.Account == id })
}

// roomOf returns a group's room at a time; it is empty if there is no call.
func (e *Calls) roomOf(tx *store.Tx, group ident.GroupID, at unixms.Time) room {
	for _, r := range metaRooms.Get(tx) {
		if r.Group == group {
			r.expire(at)
			r.Present = slices.DeleteFunc(r.Present, func(p presence) bool {
				return !e.groups.HasMember(tx, group, p.Account)
			})
			return r
		}
	}
	return room{Group: group}
}

func saveRoom(tx *store.Tx, r room, at unixms.Time) {
	metaRooms.Set(tx, withRoom(metaRooms.Get(tx), r, at))
}

// withRoom returns the rooms that are in use at a time, with r as the room of its group.
func withRoom(rooms []room, r room, at unixms.Time) (out []room) {
	for _, other := range rooms {
		other.expire(at)
		if other.Group != r.Group && len(other.Present) > 0 {
			out = append(out, other)
		}
	}
	if len(r.Present) > 0 {
		out = append(out, r)
	}
	return out
}

// Rooms returns the group calls that are in progress.
func (e *Calls) Rooms() (out []call.Room, err error) {
	err = e.core.View(func(tx *store.Tx) error {
		for _, r := range metaRooms.Get(tx) {
			r = e.roomOf(tx, r.Group, e.core.NowMS())
			public := call.Room{Group: r.Group, ID: r.ID, Video: r.Video, Rings: e.rings(tx, r)}
			for _, p := range r.Present {
				public.Members = append(public.Members, p.Account)
			}
			if len(public.Members) > 0 {
				out = append(out, public)
			}
		}
		return tx.Err()
	})
	return out, err
}

// HandleGroupMail applies a member's signal.
func (e *Calls) HandleGroupMail(tx *store.Tx, fx *core.Effects, m groupchat.Signal) {
	s := signalOf(m.Body)
	if s == nil {
		return
	}
	at := sentAt(m.SentAt, m.Envelope.StoredAt)
	if kind := s.GetKind(); kind == bodyv1.CallSignal_KIND_JOIN || kind == bodyv1.CallSignal_KIND_LEAVE {
		e.updateRoom(tx, fx, m, s, at)
	}
	if unixms.Of(fx.Now).Sub(at) < presentFor {
		fx.Then(func() {
			e.locked(func() {
				if c := e.current; c != nil && c.peer.Key() == m.Group.Key() {
					c.groupSignalled(m.Sender, s)
					c.settle()
				}
			})
		})
	}
}

func (e *Calls) updateRoom(tx *store.Tx, fx *core.Effects, m groupchat.Signal, s *bodyv1.CallSignal,
	at unixms.Time) {
	r := e.roomOf(tx, m.Group, m.Envelope.StoredAt)
	before, i := len(r.Present), r.find(m.Sender)
	same, first := i >= 0 && r.Present[i].Endpoint == senderOf(s), s.GetRecord() != nil
	switch {
	case s.GetKind() == bodyv1.CallSignal_KIND_LEAVE:
		if same {
			r.Present = slices.Delete(r.Present, i, i+1)
		}
	case i < 0 && before < call.MaxParticipants:
		r.Present = append(r.Present, presence{m.Sender, senderOf(s), addressOf(s), at, s.GetLent()})
	case same || i >= 0 && first: // only a device's first join takes the place of another device
		r.Present[i] = presence{m.Sender, senderOf(s), addressOf(s), at, s.GetLent()}
	}
	if before == 0 && len(r.Present) == 1 {
		r = room{Group: r.Group, ID: idOf(s), Video: s.GetRecord().GetVideo(), Present: r.Present}
		if first && !m.Folded {
			r.Caller, r.RingsUntil = m.Sender, min(at, unixms.Of(fx.Now)).Add(callstate.RingFor)
			record := &bodyv1.CallRecord{Group: true, Video: r.Video, StartedAt: int64(at)}
			e.saveRow(tx, fx, row{id: r.ID, peer: m.Group, caller: m.Sender, seq: m.Envelope.Seq,
				timer: m.Timer, record: record}, false)
		}
	}
	if r.RingsUntil > unixms.Of(fx.Now) {
		fx.Then(e.Recheck)
	}
	if r.find(e.core.Me) >= 0 {
		r.RingsUntil = 0
	}
	saveRoom(tx, r, m.Envelope.StoredAt)
	if len(r.Present) != before && unixms.Of(fx.Now).Sub(at) < presentFor {
		fx.Emit(core.Event{Kind: core.EventCall, Group: &m.Group, Text: core.CallRoom})
	}
}
