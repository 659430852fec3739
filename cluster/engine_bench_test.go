package cluster

import (
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// BenchmarkWritten stores mail that stays, from 64 clients, and reports what each replica writes to its disk
// for a byte of it: log, mailboxes and snapshots.
func BenchmarkWritten(b *testing.B) {
	for _, kib := range []int{1, 4, 16, 64} {
		b.Run(fmt.Sprint(kib, "KiB"), func(b *testing.B) {
			const total, replicas = 64 << 20, 3
			c := prepareCluster(b, replicas, 1, func(_ int, c *Config) { c.Params.QuotaBytes = 1 << 40 })
			for _, n := range c.nodes {
				n.start()
			}
			c.waitReady()
			var boxes [64]*mailbox
			leader := c.replicasOf(newMailbox("any"))[0].node
			for i := range boxes {
				boxes[i] = newMailbox(fmt.Sprint(i))
				boxes[i].genesis(b, leader)
			}
			before := testenv.Written(b)
			b.SetBytes(total)
			for b.Loop() {
				var clients sync.WaitGroup
				for _, m := range boxes {
					clients.Go(func() {
						store := envelope.Store{Namespace: envelope.Inbox, TTL: 3600,
							Body: make([]byte, kib<<10)}
						for range total / len(boxes) / len(store.Body) {
							rand.Read(store.Body[:16])
							if err := m.do(b, leader, m.own, 0, store).Err(); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				clients.Wait()
			}
			b.ReportMetric((testenv.Written(b)-before)/float64(b.N*total*replicas), "written/byte")
		})
	}
}

// BenchmarkSubscribers is from a store at the leader until all subscribers at a follower have it.
func BenchmarkSubscribers(b *testing.B) {
	c := benchCluster(b)
	var counter atomic.Uint64
	for _, subscribers := range []int{1, 10, 100} {
		b.Run(fmt.Sprint(subscribers), func(b *testing.B) {
			m := newMailbox(fmt.Sprint(b.Name(), counter.Load())) // an empty one for each -count
			replicas := c.replicasOf(m)
			leader, follower := replicas[0].node, replicas[1].node
			m.genesis(b, leader)
			sub := &envelope.Subscribe{Mailbox: m.id, Authority: publicOf(m.own),
				Namespaces: []envelope.Namespace{envelope.Inbox}}
			signed := m.sign(follower.ID(), m.own, envelope.LabelSubscribe, sub.Encode())
			ctx, got := b.Context(), make(chan error, 2*subscribers)
			for range subscribers {
				go func() {
					got <- follower.Subscribe(ctx, m.tag, signed,
						func(envelope.Envelope) error { got <- nil; return nil })
				}()
			}
			for b.Loop() {
				m.storeB(b, leader, &counter)
				for range subscribers {
					if err := <-got; err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
