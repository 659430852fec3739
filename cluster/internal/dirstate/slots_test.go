package dirstate

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// says has node i report what it has of the slots that move.
func (w *town) says(i int, number uint64, swarm ident.SwarmID, digest byte) Result {
	return w.Apply(Encode(NewSlotReport(nodeKey(i), w.f.ID, number, swarm, [32]byte{digest}, 1<<20)))
}

// members returns the nodes that have a replica of a swarm.
func (w *town) members(id ident.SwarmID) (out []int) {
	for i := range 20 {
		if slices.Contains(w.swarm(id).Replicas, idOf(i)) {
			out = append(out, i)
		}
	}
	return out
}

// configs returns the owner and the configuration number of each slot.
func (w *town) configs() (out [ident.SlotCount]directory.SlotRange) {
	for _, r := range w.slots {
		for slot := int(r.First); slot <= int(r.Last); slot++ {
			out[slot] = r
		}
	}
	return out
}

func TestSlotsMoveWhenMostReplicasAgree(t *testing.T) {
	w := newTown(t, 3, 5)
	r := w.order(Order{Verb: MoveSlots, Slots: Transfer{First: 0, Last: 9, To: 2}})
	if r.Err != nil || !r.Changed {
		t.Fatalf("order: %+v", r)
	}
	from, to, m := w.members(1), w.members(2), w.moving
	if r := w.says(from[0], m.Number, 1, 0); r.Changed {
		t.Error("the swarm that has the slots lets them be frozen")
	}
	w.says(to[0], m.Number, 2, 0)
	if m = w.moving; !m.Frozen || m.Number == m.ID {
		t.Fatalf("got %+v, want the slots frozen", m)
	}
	for _, i := range append(slices.Clone(from), to[0], to[0]) {
		id := ident.SwarmID(1)
		if i == to[0] && !slices.Contains(from, i) {
			id = 2
		}
		if r := w.says(i, m.Number, id, 7); r.Changed {
			t.Fatal("the slots changed hands on the word of one replica")
		}
	}
	w.Apply(Encode(&Thaw{Number: m.Number}))
	w.says(to[0], w.moving.Number, 2, 0)
	for _, i := range from {
		w.says(i, m.Number, 1, 7) // of the step before
	}
	for _, i := range to {
		w.says(i, w.moving.Number, 2, 7)
	}
	if got := w.configs()[0]; got.Swarm != 1 {
		t.Fatal("what was said before the thaw counts")
	}
	for _, i := range from {
		if w.moving != nil {
			w.says(i, w.moving.Number, 1, 7)
		}
	}
	if got := w.configs(); got[9].Swarm != 2 || got[9].Config != 2 || got[10].Swarm != 1 || w.moving != nil {
		t.Errorf("got %+v and %+v, want slots 0 to 9 in swarm 2", got[9], got[10])
	}
}

// TestTransfersEnd plays random orders, reports, thaws and halts, then lets all that is ordered happen.
func TestTransfersEnd(t *testing.T) {
	begun := newTown(t, 3, 4)
	snapshot := begun.Snapshot()
	rapid.Check(t, func(t *rapid.T) {
		w := &town{State: New(begun.f), f: begun.f, serial: begin, signed: 3}
		if err := w.Restore(snapshot); err != nil {
			t.Fatal(err)
		}
		had := w.configs()
		step := func(sane bool) {
			m := w.moving
			digest := byte(1)
			if !sane && rapid.IntRange(0, 9).Draw(t, "differs") == 0 {
				digest = 2
			}
			for _, id := range []ident.SwarmID{m.To, m.From} {
				for _, i := range w.members(id) {
					if w.moving != nil && (sane || rapid.Bool().Draw(t, "says")) {
						w.says(i, w.moving.Number, id, digest)
					}
				}
			}
		}
		check := func() {
			now := w.configs()
			for slot := range now {
				if now[slot].Config < had[slot].Config || now[slot].Swarm != had[slot].Swarm &&
					now[slot].Config == had[slot].Config {
					t.Fatalf("slot %d: got %+v after %+v", slot, now[slot], had[slot])
				}
			}
			had = now
			again := New(w.f)
			if err := again.Restore(w.Snapshot()); err != nil ||
				!bytes.Equal(again.Snapshot(), w.Snapshot()) {
				t.Fatalf("restore: %v", err)
			}
		}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			id := func() ident.SwarmID { return ident.SwarmID(rapid.IntRange(0, 6).Draw(t, "swarm")) }
			first := ident.Slot(rapid.IntRange(0, ident.SlotCount-1).Draw(t, "first"))
			switch what := rapid.IntRange(0, 9).Draw(t, "what"); {
			case what < 4:
				w.order(Order{Verb: []Verb{Split, Merge, MoveSlots, Halt}[what],
					Slots: Transfer{From: id(), To: id(),
						First: first, Last: min(first+100, ident.SlotCount-1)}})
			case w.moving == nil:
			case what == 4:
				w.Apply(Encode(&Thaw{Number: w.moving.Number}))
			default:
				step(false)
			}
			check()
		}
		for range 3000 {
			if w.moving == nil {
				break
			}
			step(true)
		}
		check()
		if w.moving != nil || len(w.transfers) > 0 {
			t.Fatalf("slots move for ever: %+v, %+v", w.moving, w.transfers)
		}
	})
}

// The last transfer may have moved empty slots. Replicas of earlier releases keep its step, and all must agree.
func TestEachTransferBeginsWithASmallStep(t *testing.T) {
	for want, w := range map[ident.Slot]*town{firstStep: upgradedTown(t), 4 * firstStep: newTown(t, 3, 5)} {
		w.order(Order{Verb: MoveSlots, Slots: Transfer{Last: firstStep - 1, To: 2}})
		w.order(Order{Verb: MoveSlots, Slots: Transfer{First: 100, Last: 500, To: 2}})
		w.says(w.members(2)[0], w.moving.Number, 2, 0)
		frozen := w.moving.Number
		for _, id := range []ident.SwarmID{1, 2} {
			for _, i := range w.members(id) {
				w.says(i, frozen, id, 7)
			}
		}
		if m := w.moving; m.First != 100 || m.Last-m.First+1 != want {
			t.Errorf("got %+v, want %d slots from 100 on", m, want)
		}
	}
}
