package statemachine_test

import (
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const wholeDay = 24 * time.Hour

func protocol5(quota uint64) statemachine.Config {
	return statemachine.Config{QuotaBytes: quota, MemoryDays: 120, IdleYears: 10, Slots: statemachine.AllSlots()}
}

func newPooledGroup(t *testing.T, quota uint64) *slotMailbox {
	m := newSlotMailbox(t, quota)
	m.rep.Configure(protocol5(quota))
	return m
}

// numbered returns the store of a body that differs for each n, and that lasts 90 days.
func numbered(ns envelope.Namespace, n, size int) envelope.Store {
	body := make([]byte, size)
	binary.BigEndian.PutUint64(body, uint64(n))
	return envelope.Store{Namespace: ns, TTL: 90 * 24 * 3600, Body: body}
}

func (m *slotMailbox) write(ops ...envelope.Op) *envelope.Response {
	return m.send(m.g.Write(m.g.Generation()), ops...)
}

func (m *slotMailbox) info() envelope.Result {
	return m.send(m.g.Read(m.g.Generation()), envelope.Info{}).Results[0]
}

func TestGroupMailGivesWayAfterAWeek(t *testing.T) {
	const size = 96<<10 - statemachine.EntryOverhead // eight fill the pool
	m := newPooledGroup(t, 1<<20)
	var seqs []envelope.Seq
	for n := range 8 {
		resp := m.write(numbered(envelope.GroupMail, n, size))
		m.want(resp, 0)
		seqs = append(seqs, resp.Results[0].Seq)
		m.rep.Advance(time.Hour)
	}
	m.rep.Advance(envelope.GivesWayAfter - 8*time.Hour - time.Second)
	m.want(m.write(numbered(envelope.GroupMail, 8, size)), fault.Limited)
	m.rep.Advance(time.Second)

	// A request that fails as a whole drops nothing.
	m.want(m.write(numbered(envelope.GroupMail, 8, size), numbered(envelope.GroupMail, 9, size)), fault.Limited)
	if info := m.info(); info.Info.Filled != 100 || info.Seq != 0 {
		t.Fatalf("after a refusal: %d %% full, dropped up to %d, want 100 and 0", info.Info.Filled, info.Seq)
	}
	m.want(m.write(numbered(envelope.GroupMail, 8, size)), 0)
	info := m.info()
	if seq, at := info.Dropped(); seq != seqs[0] || at != storetest.Epoch {
		t.Errorf("dropped %d of %d, want %d of %d", seq, at, seqs[0], storetest.Epoch)
	}
	if again := m.write(numbered(envelope.GroupMail, 0, size)); !again.Results[0].Existed {
		t.Errorf("a dropped message was stored again: %+v", again.Results[0])
	}
	if outsider := m.send(nil, envelope.Info{}).Results[0]; outsider.Seq != 0 || outsider.Expiry != 0 {
		t.Errorf("an outsider learns %+v", outsider)
	}
}

func TestNoQuotaBlocksAChangeOfAGroupsKeys(t *testing.T) {
	testenv.Slow(t)
	m := newPooledGroup(t, 1<<20)
	n := 0
	for _, size := range []int{64 << 10, 1 << 10, 8} {
		for m.write(numbered(envelope.GroupMail, n, size)).Err() == nil {
			n++
		}
	}
	for range 1100 { // more than the pool for notes takes
		n++
		m.want(m.write(numbered(envelope.GroupLeaves, n, 2<<10)), 0)
	}
	for range 5 {
		m.want(m.begin(256, 1400), 0)
	}
	if held := m.info().Info.Bytes; held > 5<<20 {
		t.Errorf("the mailbox holds %d bytes, want its mail, 2 MiB of notes and its slots", held)
	}
}

func TestSlotsOfTheKeptGenerationsBlockNoNewOne(t *testing.T) {
	testenv.Long(t)
	m := newPooledGroup(t, 1<<20)
	for range 7 {
		m.want(m.begin(5000, 8), 0)
	}
	m.keeps(5000, map[ident.GroupGeneration]int{2: 0, 3: 0, 5: 5000, 8: 5000})
}

// A commit of full size every week is the most that the admins' ration of leaf keys gives.
func TestLogOfTenYearsTakesNoRoomFromMail(t *testing.T) {
	testenv.Extended(t)
	m := newPooledGroup(t, 1<<20)
	body := string(make([]byte, envelope.MaxCommitBody))
	for range 522 {
		g := m.g.Generation()
		st := m.g.Sign(m.g.Next(envelope.CommitRekey, body), m.head)
		resp := m.send(m.g.Admin(g), st)
		m.want(resp, 0)
		m.head = resp.CertsHead
		m.g.Accept(st)
		m.rep.Advance(7 * wholeDay)
	}
	if info := m.info().Info; info.Filled != 0 || info.Bytes < 50e6 {
		t.Errorf("the log takes %d bytes and %d %% of the room for mail, want 50 MB and none", info.Bytes, info.Filled)
	}
	m.want(m.write(numbered(envelope.GroupMail, 0, 90<<10)), 0)
}

// The sizes are those of a text of 500 characters and of a photo with the largest preview.
func TestDefaultQuotaHoldsNinetyBusyDays(t *testing.T) {
	const text, photo = 1024, 10240
	m := newPooledGroup(t, directory.DefaultMailboxBytes)
	day := 1000*(text+statemachine.EntryOverhead) + 100*(photo+statemachine.EntryOverhead)
	const days = 10
	for n := 0; n < days*day/(64<<10); n++ {
		if resp := m.write(numbered(envelope.GroupMail, n, 64<<10)); resp.Err() != nil {
			t.Fatal(resp.Err())
		}
	}
	if filled := int(m.info().Info.Filled+1) * 90 / days; filled > 65 {
		t.Errorf("90 days fill %d %%, want room for as many reactions", filled)
	}
}

func TestClearingProceedsInPartsAndIsRecorded(t *testing.T) {
	m := newPooledGroup(t, 64<<20)
	var last envelope.Seq
	for n := range 200 {
		last = m.write(numbered(envelope.GroupMail, n, 90<<10)).Results[0].Seq
	}
	all := envelope.DeleteBefore{Namespace: envelope.GroupMail, Before: math.MaxInt64}
	m.want(m.write(all), fault.Denied)
	first, second := m.send(m.g.Admin(1), all).Results[0], m.send(m.g.Admin(1), all).Results[0]
	if !first.More || second.More || first.Deleted+second.Deleted != 200 {
		t.Errorf("got %+v and %+v, want 200 messages deleted in two parts", first, second)
	}
	if info := m.info(); info.Seq != last {
		t.Errorf("dropped up to %d, want %d", info.Seq, last)
	}
}

func TestCopiesGiveWayButDeltasStay(t *testing.T) {
	s := newSwarm(t, protocol5(1<<20))
	s.want(s.do(s.acc.Genesis(), 0), 0)
	own := func(op envelope.Op) *envelope.Response { return s.do(s.acc.Request(s.acc.Authority(1), op), 1) }
	s.want(own(envelope.Store{Namespace: envelope.Sync, Body: []byte("delta")}), 0)
	dropped := 0
	for n := range 20 {
		resp := own(numbered(envelope.Sync, n, 60<<10))
		s.want(resp, 0)
		if resp.Results[0].More {
			dropped++
		}
	}
	got := own(envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Sync}}).Results[0].Envelopes
	if len(got) != 7 || string(got[0].Body) != "delta" || got[1].Body[7] != 14 || dropped != 14 {
		t.Errorf("%d envelopes are left and %d gave way, want the delta and the six newest copies", len(got), dropped)
	}
}

func TestBlobsWithoutATTLNeedProtocol5(t *testing.T) {
	for config, want := range map[*statemachine.Config]fault.Kind{
		{QuotaBytes: 1 << 20, Slots: statemachine.AllSlots()}: fault.Unavailable,
		new(protocol5(1 << 20)):                               0,
	} {
		s := newSwarm(t, *config)
		s.want(s.do(s.acc.Genesis(), 0), 0)
		blob := envelope.Store{Namespace: envelope.Blobs, Key: storetest.Key("chunk"), Body: []byte("lasting")}
		s.want(s.do(s.acc.Request(s.acc.Authority(1), blob), 1), want)
	}
}

// Replicas of protocol 4 apply the same log until the configuration says otherwise.
func TestEarlierRulesApplyUntilTheConfigurationChanges(t *testing.T) {
	m := newSlotMailbox(t, 1<<20)
	m.want(m.write(numbered(envelope.GroupMail, 0, 8)), fault.Unavailable)
	month := func(n int) envelope.Store {
		st := numbered(envelope.GroupMail, n, 90<<10)
		st.TTL = 30 * 24 * 3600
		return st
	}
	n := 0
	for m.write(month(n)).Err() == nil {
		n++
	}
	m.rep.Advance(8 * wholeDay)
	m.want(m.write(month(n)), fault.Limited)
	m.rep.Configure(protocol5(1 << 20))
	m.want(m.write(month(n)), 0)
	m.want(m.write(numbered(envelope.GroupMail, n+1, 8)), 0)
}

func TestUnusedAccountIsKeptForIdleYearsIfItIsSmall(t *testing.T) {
	const year = 366 * wholeDay
	for _, row := range []struct {
		name       string
		deltas     int // of 90 KiB
		lowerTo    uint8
		kept, gone time.Duration
	}{
		{name: "ordinary", kept: 10 * year, gone: 11 * year},
		{name: "stuffed", deltas: 190, kept: 399 * wholeDay, gone: 401 * wholeDay},
		{name: "limit lowered", lowerTo: 2, kept: 2 * year, gone: 4 * year},
	} {
		t.Run(row.name, func(t *testing.T) {
			config := protocol5(64 << 20)
			s := newSwarm(t, config)
			s.want(s.do(s.acc.Genesis(), 0), 0)
			for n := range row.deltas {
				delta := numbered(envelope.Sync, n, 90<<10)
				delta.TTL = 0
				s.want(s.do(s.acc.Request(s.acc.Authority(1), delta), 1), 0)
			}
			exists := func() bool { return s.do(s.acc.Request(nil, envelope.Info{}), -1).Results[0].Info.Exists }
			s.rep.Advance(row.kept)
			if !exists() {
				t.Fatalf("the mailbox is gone after %v", row.kept)
			}
			if row.lowerTo != 0 {
				config.IdleYears = row.lowerTo
				s.rep.Configure(config)
			}
			s.rep.Advance(row.gone - row.kept)
			if exists() {
				t.Errorf("the mailbox is left after %v", row.gone)
			}
		})
	}
}

func TestMembersKeepAGroupAlive(t *testing.T) {
	m := newPooledGroup(t, 1<<20)
	for n := range 3 {
		m.rep.Advance(300 * wholeDay)
		m.want(m.write(numbered(envelope.GroupMail, n, 8)), 0)
	}
	m.rep.Advance(401 * wholeDay)
	m.want(m.write(numbered(envelope.GroupMail, 4, 8)), fault.NotFound)
}

func TestConfigurationOfProtocol5RoundTrips(t *testing.T) {
	for _, want := range []statemachine.Config{{Number: 1, MemoryDays: 120, IdleYears: 10},
		{Number: 2, MemoryDays: 44, IdleYears: 1, Names: true, NameStampBits: 7}} {
		got, err := statemachine.DecodeCommand(statemachine.EncodeCommand(&want))
		if err != nil || *got.(*statemachine.Config) != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
}
