package statemachine_test

import (
	"bytes"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/ident"
)

// trip is a move of all slots to another swarm, in the middle of a history.
type trip struct {
	to     *storetest.Memory // nil: none is under way
	number uint64            // of the last configuration
	move   statemachine.Move
}

// configure gives both swarms their next configuration.
func (h *history) configure(from, to statemachine.SlotSet) {
	h.trip.number++
	for mem, slots := range map[*storetest.Memory]statemachine.SlotSet{h.real: from, h.trip.to: to} {
		cfg := &statemachine.Config{Number: 10 + h.trip.number, DirectoryVersion: 7,
			QuotaBytes: h.model.quota,
			Replicas:   3, Slots: slots, Move: h.trip.move,
			Stamp: statemachine.Stamp{Time: h.model.now, Clock: h.model.clock}}
		cfg.Move.Out = mem == h.real && cfg.Move.ID != 0
		mem.Apply(statemachine.EncodeCommand(cfg))
	}
}

// bring imports one portion and reports whether it was the last.
func (h *history) bring(t *rapid.T) bool {
	have := statemachine.NewView(h.trip.to).Imported()
	p, err := statemachine.NewView(h.real).Export(h.trip.move.ID, have.Cursor, 0)
	if err != nil {
		t.Fatal(err)
	}
	in := &statemachine.Import{Stamp: statemachine.Stamp{Time: h.model.now, Clock: h.model.clock},
		Move: h.trip.move.ID, Cursor: p.Cursor, Rows: p.Rows}
	if p.Last {
		in.Done = p.Frozen
	}
	if res := h.trip.to.Apply(statemachine.EncodeCommand(in)); res.Err != nil || res.Moved != (in.Done != 0) {
		t.Fatalf("import: %+v", res)
	}
	return in.Done != 0
}

// travel goes on with a move, or begins or ends one: the history must not notice.
func (h *history) travel(t *rapid.T) {
	var none statemachine.SlotSet
	all := statemachine.AllSlots()
	switch what := rapid.IntRange(0, 9).Draw(t, "travel"); {
	case what > 3:
	case h.trip.to == nil:
		h.trip.to = new(storetest.Memory)
		h.trip.move = statemachine.Move{ID: h.trip.number + 1, Number: h.trip.number + 1,
			Last: ident.SlotCount - 1}
		h.configure(all, none)
	case what > 0:
		h.bring(t)
	default:
		h.trip.move.Number = h.trip.number + 1
		h.configure(none, none)
		for !h.bring(t) {
		}
		if got, want := scan(t, h.trip.to), scan(t, h.real); !bytes.Equal(got, want) {
			t.Fatalf("the other swarm has other rows:\n got %x\nwant %x", got, want)
		}
		h.trip.move = statemachine.Move{}
		h.configure(none, all)
		h.renumber()
		old := h.real
		h.real, h.trip.to = h.trip.to, nil
		tidy := &statemachine.Tidy{Last: ident.SlotCount - 1, Max: 3}
		for old.Apply(statemachine.EncodeCommand(tidy)).More {
		}
		if err := statemachine.Audit(old); err != nil || old.Err() != nil {
			t.Fatalf("what is left: %v, %v", err, old.Err())
		}
		for _, table := range []statemachine.Table{statemachine.TableOwn, statemachine.TableMail,
			statemachine.TableKey, statemachine.TableDup, statemachine.TableDue,
			statemachine.TableSlot, statemachine.TableChange} {
			if k, _ := old.Next(table, nil); k != nil {
				t.Fatalf("table %d still has row %x", table, k)
			}
		}
		if err := statemachine.Audit(h.real); err != nil {
			t.Fatalf("after the move: %v", err)
		}
	}
}

// renumber tells the model in which order the other swarm has got to know the mailboxes: what is due at the
// same time goes in that order.
func (h *history) renumber() {
	for k, id := h.trip.to.Next(statemachine.TableName, nil); k != nil; {
		h.model.born++
		h.model.find(ident.MailboxID(id)).born = h.model.born
		k, id = h.trip.to.Next(statemachine.TableName, append(bytes.Clone(k), 0))
	}
}

// scan returns the rows that move.
func scan(t *rapid.T, m *storetest.Memory) (out []byte) {
	for cursor := []byte(nil); ; {
		rows, next, err := statemachine.NewView(m).Scan(cursor, statemachine.MaxPortion)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, rows...)
		cursor = next
		if next == nil {
			return out
		}
	}
}
