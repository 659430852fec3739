package onionrouter

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// usual is what a cluster allows whose operator said nothing.
var usual = directory.Params{}.Full()

// A counter has the limits of a guard of an open cluster.
type counter struct {
	limits
	places map[string][]*usage
}

func newCounter() *counter { return &counter{newLimits(), map[string][]*usage{}} }

func (c *counter) enter(conn string, p directory.Params, now time.Time) bool {
	place, refusal := c.limits.enter(allowances(entry{conn: conn}, p), now)
	if refusal == nil {
		c.places[conn] = place
	}
	return refusal == nil
}

func (c *counter) leave(conn string, garbage bool, now time.Time) {
	c.limits.leave(c.places[conn], garbage, now)
}

func TestOfficeIsLimitedByUserUnlessTheOperatorLimitsAddresses(t *testing.T) {
	for _, row := range []struct {
		name, user string // the format of the user of a connection
		perAddr    uint32
		want       int
		limit      string
	}{
		{"2,000 users", "user %s", 0, 16_000, ""},
		{"one user", "user%.0s", 0, 512, "circuits-per-user"},
		{"an open cluster", "%.0s", 0, 2048, "circuits-per-address"},
		{"the operator's limit", "user %s", 100, 100, "circuits-per-address"},
	} {
		l, now, got, limit := newLimits(), time.Now(), 0, ""
		var set directory.Params
		set.CircuitsPerAddr = row.perAddr
		for i := range 16_000 {
			conn := fmt.Sprint("192.0.2.1:", 1+i/8)
			now = now.Add(10 * time.Millisecond)
			if _, refusal := l.enter(allowances(entry{conn: conn, user: fmt.Sprintf(row.user, conn)}, set), now); refusal != nil {
				limit = refusal.Detail
				break
			}
			got++
		}
		if got != row.want || limit != row.limit {
			t.Errorf("%s: got %d circuits until the limit %q, want %d until %q", row.name, got, limit, row.want, row.limit)
		}
	}
}

func TestClientsCircuitsAreCounted(t *testing.T) {
	now := time.Now()
	l := newCounter()
	const a, b = "192.0.2.1:1000", "192.0.2.2:1000"
	for i := range 64 {
		if !l.enter(a, usual, now) {
			t.Fatalf("circuit %d was refused", i)
		}
	}
	if l.enter(a, usual, now) {
		t.Error("circuit 65 was admitted")
	}
	if !l.enter(b, usual, now) {
		t.Error("another client was refused")
	}
	l.leave(a, false, now)
	if !l.enter(a, usual, now) {
		t.Error("a circuit was refused after one had ended")
	}
	many := usual
	many.CircuitsPerConn = 1000
	for range 2 * many.CreatesPerConn {
		l.enter(a, many, now)
	}
	if l.enter(a, many, now) {
		t.Error("create packets without limit")
	}
	later := now.Add(time.Second)
	if !l.enter(a, many, later) {
		t.Error("refused a second later")
	}
	l.leave(b, false, now)
	l.prune(later.Add(time.Hour))
	if len(l.usages) != 2 {
		t.Errorf("%d holders are remembered, want the connection with circuits and its address", len(l.usages))
	}
}

func TestAnAddressHasABudgetForAllItsConnections(t *testing.T) {
	now := time.Now()
	for _, row := range []struct {
		name, format, other string
		garbage             bool
		want                int
	}{
		{"IPv4", "192.0.2.1:%d", "192.0.2.2:1", false, int(10 * usual.CreatesPerAddr)},
		{"a customer's IPv6", "[2001:db8:0:1::%x]:1", "[2001:db8:0:2::1]:1", false,
			int(10 * usual.CreatesPerAddr)},
		{"garbage", "192.0.2.1:%d", "192.0.2.2:1", true, int(10*usual.CreatesPerAddr) / garbageCost},
	} {
		l := newCounter()
		served := 0
		for i := range 2 * int(10*usual.CreatesPerAddr) {
			conn := fmt.Sprintf(row.format, i+1) // a new one for each packet
			if l.enter(conn, usual, now) {
				served++
				l.leave(conn, row.garbage, now)
			}
		}
		if served != row.want {
			t.Errorf("%s: %d create packets were looked at, want %d", row.name, served, row.want)
		}
		if !l.enter(row.other, usual, now) {
			t.Errorf("%s: another address was refused", row.name)
		}
	}
}

// TestGarbageUsesUpAConnectionsBudget sends it until the guard does not look at what comes any more.
func TestGarbageUsesUpAConnectionsBudget(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		now := time.Now()
		n := startNet(t, 4, func(_ int, c *Config) { c.Now = func() time.Time { return now } })
		cc := n.dial(n.nodes[0].client)
		defer cc.Close()
		fine := func() []byte {
			_, packet, err := onion.Build(rand.Reader, n.params(0, 1, 2, 3))
			if err != nil {
				t.Fatal(err)
			}
			return packet
		}
		serves := func(c *rawClient, packet []byte) bool {
			defer c.cancel()
			c.send(packet)
			_, err := c.s.Recv()
			return err == nil
		}
		if !serves(n.openOn(cc), fine()) {
			t.Fatal("a create packet was refused")
		}
		for range int(2*usual.CreatesPerConn) / garbageCost {
			if serves(n.openOn(cc), make([]byte, onion.CreateSize)) {
				t.Fatal("garbage was served")
			}
		}
		if serves(n.openOn(cc), fine()) {
			t.Error("the connection may send more garbage than its budget allows")
		}
		if !serves(n.open(0), fine()) {
			t.Error("another connection of the same address was refused")
		}
		if got := n.nodes[0].router.Refusals(); got[causeBadCreate] == 0 || got["creates_per_connection"] == 0 || len(got) != len(causes) {
			t.Errorf("got the refusals %v, want some for garbage and for the limit", got)
		}
	})
}

// pages is a storage that answers every request with as much as an answer may hold.
type pages struct {
	echo
	seen func() // nil: nobody looks
}

func (p *pages) Do(context.Context, [32]byte, []byte) []byte {
	if p.seen != nil {
		p.seen()
	}
	return make([]byte, maxAnswer)
}

// BenchmarkUnreadAnswers has 16 circuits that send 256 KiB of requests each and read nothing. It reports what
// the nodes hold of them, all four together.
func BenchmarkUnreadAnswers(b *testing.B) {
	for b.Loop() {
		n := startNet(b, 4, func(_ int, c *Config) { c.Storage = new(pages) })
		heap := func() uint64 {
			runtime.GC()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return m.HeapAlloc
		}
		before := heap()
		for range 16 {
			c := n.mustCreate(0, 1, 2, 3)
			go func() {
				for i := range 128 {
					c.message(onion.Req, uint16(2*i+1), nil)
				}
			}()
		}
		time.Sleep(2 * time.Second)
		b.ReportMetric(float64(heap()-before)/(1<<20), "MiB")
		for _, n := range n.nodes {
			n.stop()
		}
	}
}

// TestClientThatReadsNothingGetsOneLargeAnswer asks eight times before it takes anything, and then takes all.
func TestClientThatReadsNothingGetsOneLargeAnswer(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		var most atomic.Int64
		var storage *Router
		store := new(pages)
		n := startNet(t, 4, func(_ int, c *Config) { c.Storage = store })
		storage = n.nodes[3].router
		store.seen = func() { most.Store(max(most.Load(), storage.held.Load())) }
		c := n.mustCreate(0, 1, 2, 3)
		for i := range onion.MaxStreams {
			c.message(onion.Req, uint16(2*i+1), nil)
		}
		answered := map[uint16]int{}
		whole := 0
		for credit := 0; whole < onion.MaxStreams; credit++ {
			m := c.hearMessage()
			answered[m.Stream] += len(m.Body)
			if !m.Continued {
				whole++
			}
			c.say(onion.Hops, onion.Payload{Command: onion.Credit,
				Data: binary.BigEndian.AppendUint32(nil, uint32(onion.MSG.Cells(len(m.Body))))})
		}
		for stream, got := range answered {
			if got != maxAnswer {
				t.Errorf("stream %d has %d bytes, want %d", stream, got, maxAnswer)
			}
		}
		if got := most.Load(); got > maxAnswer {
			t.Errorf("%d bytes were held for the client, want at most %d", got, maxAnswer)
		}
	})
}

// A request that reads and then deletes would find nothing the second time.
func TestWriteWithALargeAnswerRunsOnce(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		var runs atomic.Int32
		n := startNet(t, 4, func(_ int, c *Config) { c.Storage = &pages{seen: func() { runs.Add(1) }} })
		c := n.mustCreate(0, 1, 2, 3)
		req := envelope.Request{Ops: []envelope.Op{envelope.Delete{Hashes: []envelope.Hash{{1}}}}}
		signed := envelope.Signed{Bytes: req.Encode()}
		const requests = 3
		for i := range requests {
			c.message(onion.Req, uint16(2*i+1), signed.Encode())
		}
		for whole := 0; whole < requests; {
			m := c.hearMessage()
			if !m.Continued {
				whole++
			}
			c.say(onion.Hops, onion.Payload{Command: onion.Credit,
				Data: binary.BigEndian.AppendUint32(nil, uint32(onion.MSG.Cells(len(m.Body))))})
		}
		if got := runs.Load(); got != requests {
			t.Errorf("%d requests ran %d times", requests, got)
		}
	})
}

// TestNodeFullOfUnreadAnswersClosesTheLargestCircuit has clients that hold as much as a node may, and one that comes
// with a smaller answer.
func TestNodeFullOfUnreadAnswersClosesTheLargestCircuit(t *testing.T) {
	r := &Router{live: map[*circuit]struct{}{}, cfg: Config{Directory: noDirectory{}}}
	add := func(bytes int) *circuit {
		c := &circuit{r: r}
		c.ctx, c.cancel = context.WithCancel(t.Context())
		r.live[c] = struct{}{}
		r.hold(c, bytes)
		return c
	}
	var greedy []*circuit
	for range int(usual.UnreadBytes) / maxAnswer {
		greedy = append(greedy, add(maxAnswer))
	}
	newcomers := []*circuit{add(maxAnswer / 2), add(maxAnswer)}
	ended := 0
	for _, c := range greedy {
		if c.ctx.Err() != nil {
			ended++
		}
	}
	if ended == 0 {
		t.Error("all that held most go on")
	}
	for i, c := range newcomers {
		if c.ctx.Err() != nil {
			t.Errorf("newcomer %d was ended, though others held as much before", i+1)
		}
	}
}

// TestClientThatStopsReadingLosesItsCircuit leaves the one beside it alone, which is idle.
func TestClientThatStopsReadingLosesItsCircuit(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 4, func(_ int, c *Config) { c.Storage = new(pages) })
		idle := n.mustCreate(0, 1, 2, 3)
		stuck := n.mustCreate(0, 1, 2, 3)
		for i := range onion.MaxStreams {
			stuck.message(onion.Req, uint16(2*i+1), nil)
		}
		for _, node := range n.nodes {
			for node.router.Stats().Circuits > 1 {
				node.router.endStalled()
				time.Sleep(time.Millisecond) // goroutines on their way
			}
		}
		idle.say(4, onion.U64(onion.Ping, 0, 5))
		if _, p, err := idle.hear(); err != nil || p.Command != onion.Pong {
			t.Errorf("the idle circuit says %v, %v", p.Command, err)
		}
	})
}

func TestACircuitLeadsToFewMailboxesAndSubscriptions(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 4, nil)
		signed := func(box byte) []byte {
			sub := envelope.Subscribe{Mailbox: ident.MailboxID{box}}
			return (&envelope.Signed{Bytes: sub.Encode()}).Encode()
		}
		for _, row := range []struct {
			name  string
			cmd   onion.Command
			box   func(i int) byte
			most  int
			cause string
		}{
			{"subscriptions", onion.Sub, func(int) byte { return 1 }, int(usual.Subscriptions), causeStreams}, // the limits are equal
			{"mailboxes", onion.Req, func(i int) byte { return byte(i) }, int(usual.Mailboxes), causeMailboxes},
		} {
			c := n.mustCreate(0, 1, 2, 3)
			stream := uint16(1)
			ask := func(i int) onion.Payload {
				c.message(row.cmd, stream, signed(row.box(i)))
				stream += 2
				if row.cmd == onion.Sub && i < row.most {
					return onion.Payload{}
				}
				_, p, err := c.hear()
				if err != nil {
					t.Fatalf("%s: %v", row.name, err)
				}
				return p
			}
			for i := range row.most {
				if p := ask(i); p.Command == onion.End {
					t.Errorf("%s: number %d was refused", row.name, i+1)
				}
			}
			if p := ask(row.most); p.Command != onion.End || p.Data[0] != onion.EndFault {
				t.Errorf("%s: got %v for one more than %d", row.name, p.Command, row.most)
			}
			if got := n.nodes[3].router.Refusals()[row.cause]; got != 1 {
				t.Errorf("%s: got %d refusals, want 1", row.name, got)
			}
			c.cancel()
		}
	})
}
