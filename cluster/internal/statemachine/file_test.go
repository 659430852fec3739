package statemachine_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
)

const daySeconds = 24 * 3600

func withFileLimits(days uint16, bytes uint64) statemachine.Config {
	return statemachine.Config{MemoryDays: 120, QuotaBytes: 1 << 30, Slots: statemachine.AllSlots(),
		Files: statemachine.FileLimits{Days: days, Bytes: bytes}}
}

func (s *swarm) putBlob(index, length int, ttl uint32) *envelope.Response {
	return s.do(s.acc.Request(s.acc.Authority(1), envelope.Store{Namespace: envelope.Blobs, Key: sealedfile.ChunkKey(index),
		TTL: ttl, Body: make([]byte, length)}), 1)
}

func TestFileDaysShortensOnlyNewStores(t *testing.T) {
	s := newSwarm(t, withFileLimits(120, 1<<20))
	s.want(s.do(s.acc.Genesis(), 0), 0)
	s.want(s.putBlob(9, sealedfile.SealedSize, 100*daySeconds), 0)
	s.rep.Configure(withFileLimits(2, 1<<20))
	for _, tc := range []struct {
		name                      string
		index, length, days, want int
	}{
		{"chunk", 1, sealedfile.SealedSize, 91, 2},
		{"repeated chunk", 1, sealedfile.SealedSize, 400, 2},
		{"small file", 0, sealedfile.Length(1, 0), 91, 2},
		{"short life", 2, sealedfile.SealedSize, 1, 1},
		{"earlier chunk", 9, sealedfile.SealedSize, 100, 100},
		{"history", 5000, 61_440, 90, 90},
		{"disguised file", 5001, 61_440, 400, 90},
		{"group link", 0, 1641, 30, 30},
		{"backup", 3, 61_440, 0, 0},
	} {
		resp := s.putBlob(tc.index, tc.length, uint32(tc.days*daySeconds))
		s.want(resp, 0)
		got := max(resp.Results[0].Expiry.Time().Sub(s.rep.Now()), 0).Round(time.Hour)
		if got != time.Duration(tc.want)*24*time.Hour {
			t.Errorf("%s: got a life of %v, want %d days", tc.name, got, tc.want)
		}
	}
}

func TestLoweredFileBytesAppliesAfterADay(t *testing.T) {
	s := newSwarm(t, withFileLimits(30, 4<<20))
	s.want(s.do(s.acc.Genesis(), 0), 0)
	put := func(index int) *envelope.Response { return s.putBlob(index, sealedfile.SealedSize, 9*daySeconds) }
	s.want(put(70), fault.Invalid)
	s.rep.Configure(withFileLimits(30, 2<<20))
	s.rep.Configure(withFileLimits(30, 1<<20))
	s.rep.Advance(23 * time.Hour)
	s.rep.Configure(withFileLimits(29, 1<<20)) // does not prolong the grace
	s.want(put(60), 0)
	s.want(put(70), fault.Invalid)
	s.rep.Advance(2 * time.Hour)
	s.want(put(15), 0)
	s.want(put(17), fault.Invalid)
	s.want(put(60), 0) // it is stored already
}

func TestOrderDeletesOnlyTheFilesOfItsPeriod(t *testing.T) {
	s := newSwarm(t, withFileLimits(30, 1<<30))
	s.want(s.do(s.acc.Genesis(), 0), 0)
	put := func(index, length int, ttl uint32) statemachine.Chunk {
		resp := s.putBlob(index, length, ttl)
		s.want(resp, 0)
		return statemachine.Chunk{Mailbox: s.acc.Mailbox(), Seq: resp.Results[0].Seq}
	}
	var order directory.FileOrder
	apply := func(chunks []statemachine.Chunk) statemachine.Result {
		now := unixms.Of(s.rep.Now())
		return s.mem.Apply(statemachine.EncodeCommand(&statemachine.ExpireFiles{
			Stamp: statemachine.Stamp{Time: now, Clock: now}, Order: order, Chunks: chunks}))
	}
	others := []statemachine.Chunk{put(1, sealedfile.SealedSize, daySeconds)}
	s.rep.Advance(time.Minute)
	order.From = unixms.Of(s.rep.Now())
	others = append(others, put(0, 1641, daySeconds), put(2, sealedfile.SealedSize, 0))
	const covered = 300 // more than a batch
	var last statemachine.Chunk
	for i := range covered {
		last = put(10+i, statemachine.SmallBlob+1, daySeconds)
	}
	s.rep.Advance(time.Minute)
	order.Until = unixms.Of(s.rep.Now())
	others = append(others, put(3, sealedfile.SealedSize, daySeconds))

	if res := apply(others); res.Expired != 0 || res.Err != nil {
		t.Errorf("a leader that lists other blobs: got %d deleted, %v", res.Expired, res.Err)
	}
	frozen := statemachine.NewView(s.mem).Config()
	owning := frozen
	frozen.Number++
	frozen.Slots = statemachine.SlotSet{}
	s.mem.Apply(statemachine.EncodeCommand(&frozen))
	if res := apply([]statemachine.Chunk{last}); res.Err == nil || res.Err.Kind != fault.WrongSwarm {
		t.Errorf("in a slot that has left: got %v, want WrongSwarm", res.Err)
	}
	owning.Number += 2
	s.mem.Apply(statemachine.EncodeCommand(&owning))
	for _, dryRun := range []bool{true, false} {
		got := 0
		for at := statemachine.CursorAt(0); at.Slot() < ident.SlotCount; {
			found, err := statemachine.NewView(s.mem).FindFiles(&order, at, ident.SlotCount-1)
			if err != nil {
				t.Fatal(err)
			}
			at = found.Next
			if dryRun {
				got += len(found.Chunks)
			} else {
				got += apply(found.Chunks).Expired
			}
		}
		if got != covered {
			t.Errorf("dry run %t: got %d chunks, want %d", dryRun, got, covered)
		}
	}
	again := put(10+covered-1, statemachine.SmallBlob+1, daySeconds)
	if again == last || apply([]statemachine.Chunk{last, again}).Expired != 0 {
		t.Error("a chunk that is uploaded again counts as a duplicate, or a replay deletes it")
	}
}
