package stories

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter"
)

// circuitLog is what storage nodes see: the mailboxes of each circuit, and the requests that store messages.
type circuitLog struct {
	mu        sync.Mutex
	mailboxes map[[32]byte]map[ident.MailboxID]bool // by the circuit's tag
	writing   map[[32]byte]bool                     // circuits that have stored a group message
	stores    int
}

type loggedStorage struct {
	onionrouter.Storage
	log *circuitLog
}

func (l *circuitLog) watch(_ ident.NodeID, s onionrouter.Storage) onionrouter.Storage {
	return loggedStorage{s, l}
}

func (s loggedStorage) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	s.log.add(tag, signed)
	return s.Storage.Do(ctx, tag, signed)
}

func (s loggedStorage) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(envelope.Seq, []byte) error) error {
	s.log.add(tag, signed)
	return s.Storage.Subscribe(ctx, tag, signed, send)
}

func (l *circuitLog) add(tag [32]byte, signed []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mailboxes == nil {
		l.mailboxes, l.writing = make(map[[32]byte]map[ident.MailboxID]bool), make(map[[32]byte]bool)
	}
	if l.mailboxes[tag] == nil {
		l.mailboxes[tag] = make(map[ident.MailboxID]bool)
	}
	mailbox, _ := envelope.MailboxOf(signed)
	l.mailboxes[tag][mailbox] = true
	s, _ := envelope.DecodeSigned(signed)
	if r, err := envelope.DecodeRequest(s.Bytes); err == nil {
		if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.GroupMail {
			l.writing[tag] = true
			l.stores++
		}
	}
}

// shared returns how many circuits have led to several mailboxes. Only those of groups may, and not to write.
func (l *circuitLog) shared(t *testing.T, cluster ident.ClusterID, ids []ident.GroupID) (n int) {
	t.Helper()
	groups := make(map[ident.MailboxID]bool)
	for _, id := range ids {
		mailbox, err := account.GroupMailboxOf(id, cluster)
		must(t, "find the mailbox", err)
		groups[mailbox] = true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for tag, mailboxes := range l.mailboxes {
		if len(mailboxes) == 1 {
			continue
		}
		n++
		for m := range mailboxes {
			if !groups[m] || l.writing[tag] {
				t.Errorf("a circuit of %d mailboxes leads to one that is not a group's, or stores a message", len(mailboxes))
			}
		}
	}
	return n
}

// manyGroups is a device that shares groups with a friend.
type manyGroups struct {
	w          *swarmtest.World
	me, friend *device
	ids        []ident.GroupID
	round      int
}

func newManyGroups(t *testing.T, w *swarmtest.World) *manyGroups {
	w.Net.Shape(memnet.Quality{Delay: 40 * time.Millisecond})
	m := &manyGroups{w: w, me: create(t, w, "alice"), friend: create(t, w, "friend")}
	m.me.knows(t, m.friend)
	m.friend.knows(t, m.me)
	talk(t, m.friend, m.me, "hello")
	talk(t, m.me, m.friend, "hello again")
	return m
}

func (m *manyGroups) growTo(t *testing.T, n int, admin bool) {
	for len(m.ids) < n {
		founder, guest := m.friend, m.me
		if admin {
			founder, guest = guest, founder
		}
		m.ids = append(m.ids, founder.founds(t, guest))
	}
}

// writeToAll has the friend store a message in every group.
func (m *manyGroups) writeToAll(t *testing.T) {
	m.round++
	for _, id := range m.ids {
		m.friend.stored(t, m.friend.writes(t, id, fmt.Sprint("round ", m.round)))
	}
}

// mustShowAll gives the device five seconds to show the last round.
func (m *manyGroups) mustShowAll(t *testing.T, when string) {
	t.Helper()
	time.Sleep(5 * time.Second)
	for i, id := range m.ids {
		texts := m.me.texts(t, id.String())
		if want := fmt.Sprint("round ", m.round); texts[len(texts)-1] != want {
			t.Errorf("%s: group %d of %d ends with %q, want %q", when, i, len(m.ids), texts[len(texts)-1], want)
		}
	}
}

// traffic returns the device's bytes on the wire during f.
func (m *manyGroups) traffic(f func()) int64 {
	before := m.w.Net.Host("alice").WireBytes()
	f()
	return m.w.Net.Host("alice").WireBytes() - before
}

// sendAlone returns the traffic of a program that sends one direct message.
func (m *manyGroups) sendAlone(t *testing.T) int64 {
	m.me.stop()
	defer m.me.reopen(t)
	return m.traffic(func() {
		c, err := client.Open(m.me.cfg)
		must(t, "open", err)
		c.DeferGroups()
		m.me.Client = c
		m.me.run(t)
		m.me.stored(t, m.me.writes(t, m.friend.id(), "direct"))
		m.me.stop()
	})
}

func TestGroupsShareCircuitsOnlyBeyond32(t *testing.T) {
	testenv.Long(t)
	log := new(circuitLog)
	swarmtest.Bubble(t, node.EmbeddedConfig{Storage: log.watch}, func(t *testing.T, w *swarmtest.World) {
		m, cluster := newManyGroups(t, w), w.ClusterFile().ID
		alone := m.sendAlone(t)
		m.growTo(t, 16, true)
		m.growTo(t, 32, false)
		if n := log.shared(t, cluster, m.ids); n > 0 {
			t.Errorf("got %d shared circuits with 32 groups", n)
		}
		m.growTo(t, 36, false)
		m.writeToAll(t)
		m.mustShowAll(t, "running")
		if got := m.sendAlone(t); got > alone*3/2 {
			t.Errorf("a direct message takes %d bytes, want about the %d without groups", got, alone)
		}
		m.me.stop()
		m.writeToAll(t)
		m.me.reopen(t)
		m.mustShowAll(t, "after a start")
		w.Crash(t, 0)
		time.Sleep(10 * time.Second)
		m.writeToAll(t)
		m.mustShowAll(t, "after a node has failed")
		must(t, "sync", m.me.SyncToHeads(patient(t)))
		if log.shared(t, cluster, m.ids) == 0 {
			t.Error("no circuit is shared")
		}
	})
}

// The figures of docs/reference/benchmarks.md.
func TestTrafficOfManyGroups(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	for groups, want := range map[int]struct{ start, idle int64 }{10: {250_000, 800_000}, 100: {950_000, 3_000_000}} {
		t.Run(fmt.Sprint(groups), func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 3}, func(t *testing.T, w *swarmtest.World) {
				m := newManyGroups(t, w)
				m.growTo(t, groups, false)
				time.Sleep(2 * time.Minute)
				m.me.stop()
				start := m.traffic(func() {
					m.me.reopen(t)
					must(t, "sync", m.me.SyncToHeads(patient(t)))
				})
				const hours = 3
				idle := m.traffic(func() { time.Sleep(hours * time.Hour) }) / hours
				t.Logf("a start takes %d kB, an idle hour %d kB, a direct message %d kB", start/1000, idle/1000, m.sendAlone(t)/1000)
				if start > want.start || idle > want.idle {
					t.Errorf("want at most %d kB for a start and %d kB for an hour", want.start/1000, want.idle/1000)
				}
				m.me.stop()
				m.writeToAll(t)
				m.me.reopen(t)
				m.mustShowAll(t, "after a start")
			})
		})
	}
}

func TestGroupBacklogIsSentInBatches(t *testing.T) {
	testenv.Extended(t)
	sendGroupBacklog(t, 200)
}

func TestLongGroupBacklogIsSentInBatches(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	sendGroupBacklog(t, 5000)
}

func sendGroupBacklog(t *testing.T, messages int) {
	log := new(circuitLog)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Storage: log.watch}, func(t *testing.T, w *swarmtest.World) {
		m := newManyGroups(t, w)
		m.growTo(t, 1, true)
		began := time.Now()
		var last client.Sent
		for i := range messages {
			last = m.me.writes(t, m.ids[0], fmt.Sprint(i))
		}
		m.me.stored(t, last)
		log.mu.Lock()
		defer log.mu.Unlock()
		t.Logf("%d messages take %v of fake time and %d requests", messages, time.Since(began), log.stores)
		if log.stores > messages/10 {
			t.Errorf("got %d requests for %d messages, want at most %d", log.stores, messages, messages/10)
		}
	})
}

func TestMembersOfALargeGroupAreVerifiedWhenTheyWrite(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: 40 * time.Millisecond})
		const size = 100
		admin := create(t, w, "admin")
		all, ids := []*device{admin}, []ident.AccountID(nil)
		for i := 1; i < size; i++ {
			d := create(t, w, fmt.Sprint("member-", i))
			d.knows(t, admin)
			admin.knows(t, d)
			talk(t, admin, d, "hello")
			talk(t, d, admin, "hello again")
			all, ids = append(all, d), append(ids, d.id())
		}
		traffic := func() (sum int64) {
			for _, d := range all {
				sum += w.Net.Host(d.cfg.Label).WireBytes()
			}
			return sum
		}
		before := traffic()
		g, err := admin.CreateGroup(patient(t), client.GroupInfo{Name: new("club")}, client.GroupShared)
		must(t, "create group", err)
		must(t, "add", admin.Group(g.ID).Add(patient(t), 0, ids...))
		for _, d := range all {
			d.sees(t, g.ID, "all have joined", joined(size))
		}
		time.Sleep(time.Minute)
		got := traffic() - before
		t.Logf("forming the group takes %d MB", got/1e6)
		if got > 150e6 {
			t.Error("want at most 150 MB")
		}
		reader, writer := all[1], all[2]
		writer.writes(t, g.ID, "my first words")
		time.Sleep(10 * time.Second)
		last, err := reader.Messages(t.Context(), client.Filter{Conversation: g.ID.String(), Limit: 1, Newest: true})
		must(t, "read", err)
		if m := last[0]; m.Text != "my first words" || m.Unverified || m.FromName != writer.cfg.Label {
			t.Errorf("got %q from %q, unverified: %t", m.Text, m.FromName, m.Unverified)
		}
	})
}
