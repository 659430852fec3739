//go:build unix

package circuit

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

var subscribed = flag.Int("subscribed", 1000, "circuits that BenchmarkPush subscribes with")

// BenchmarkPush subscribes with many circuits, each to a mailbox of its own, and then stores 100 messages a
// second. It reports the time from the store to the subscriber, and what a circuit took to build and takes
// while it rests: client, three relays and storage node together, all in this process. An op is a message.
func BenchmarkPush(b *testing.B) {
	c := five(b)
	c.publish(manyCircuits)
	memory, worked := measureMemory(), processorTime(b)
	arrived := make(chan time.Duration, 1000)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var clients []*Network
	boxOf := func(i int) (m ident.MailboxID) {
		digest := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(i)))
		return ident.MailboxID(digest)
	}
	for i := range *subscribed {
		if i%maxPool == 0 {
			n, _ := c.connect(b.TempDir(), boxOf(i), nil)
			clients = append(clients, n)
		}
		m, n := boxOf(i), clients[len(clients)-1]
		running.Go(func() {
			var seen envelope.Seq
			for ctx.Err() == nil {
				_ = n.Subscribe(ctx, m, func() []byte {
					return (&envelope.Subscribe{Mailbox: m, Namespaces: []envelope.Namespace{envelope.Inbox},
						Cursor: seen}).Encode()
				}, unsigned, func(e envelope.Envelope) error {
					seen = e.Seq
					arrived <- time.Since(time.UnixMicro(int64(binary.BigEndian.Uint64(e.Body))))
					return nil
				})
			}
		})
		for c.boxes.subscribers() < i-16 { // so many are built at a time
			time.Sleep(time.Millisecond)
		}
	}
	for c.boxes.subscribers() < *subscribed {
		time.Sleep(10 * time.Millisecond)
	}
	create, rest := processorTime(b)-worked, measureMemory()-memory
	var took []time.Duration
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := 0; b.Loop(); i++ {
		<-tick.C
		put := envelope.Store{Namespace: envelope.Inbox,
			Body: binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMicro()))}
		c.boxes.mu.Lock()
		storage{mailboxes: c.boxes}.apply(boxOf(i*7919%*subscribed), put)
		c.boxes.mu.Unlock()
		took = append(took, <-arrived)
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
	b.ReportMetric(float64(create.Microseconds())/1000/float64(*subscribed), "cpu-ms/create")
	b.ReportMetric(float64(rest)/1024/float64(*subscribed), "KiB/circuit")
}

func (m *mailboxes) subscribers() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.subs
}

func processorTime(b *testing.B) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// BenchmarkBuild measures the making of a circuit: four hops, one round trip. A guard admits 100 circuits of
// a client at once, so run it with -benchtime=90x.
func BenchmarkBuild(b *testing.B) {
	c := five(b)
	c.publish(manyCircuits)
	m := c.mailboxIn(1, 1)
	n, _ := c.connect(b.TempDir(), c.mailboxIn(0, 1), nil)
	if err := n.Prepare(context.Background(), "send", m); err != nil {
		b.Fatal(err)
	}
	var took []time.Duration
	before := processorTime(b)
	for b.Loop() {
		start := time.Now()
		l, err := n.build(context.Background(), key{purpose: "bench", mailbox: m})
		if err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(start))
		l.retire()
	}
	b.ReportMetric((processorTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/create")
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
}

// manyCircuits lifts the limits that guards set for one client.
func manyCircuits(d *directory.Directory) {
	d.Params.CircuitsPerAddr, d.Params.CreatesPerConn, d.Params.CreatesPerAddr = 1<<20, 1000, 1<<20
}
