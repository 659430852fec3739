package client_test

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// BenchmarkDeliver measures from Send to the message event in the online recipient's client: three hops, 1
// KiB, both on one clock.
func BenchmarkDeliver(b *testing.B) {
	cluster := swarmtest.Start(b, node.EmbeddedConfig{NoOps: true})
	alice, _ := create(b, cluster, "Alice")
	bob, _ := create(b, cluster, "Bob")
	bob.send(b, alice.id(), "hello")
	alice.message(b, "hello")
	var all, sends []time.Duration
	text := func() string {
		p := make([]byte, 512)
		rand.Read(p)
		return hex.EncodeToString(p)
	}
	warm := text()
	alice.send(b, bob.id(), warm)
	bob.message(b, warm)
	for b.Loop() {
		t := text()
		start := time.Now()
		if _, err := alice.Send(b.Context(), bob.id(), client.Outgoing{Text: t}); err != nil {
			b.Fatal(err)
		}
		sends = append(sends, time.Since(start))
		bob.message(b, t)
		all = append(all, time.Since(start))
	}
	slices.Sort(all)
	slices.Sort(sends)
	b.ReportMetric(float64(sends[len(sends)/2].Microseconds()), "send-p50-us")
	b.ReportMetric(float64(all[len(all)/2].Microseconds()), "p50-us")
	b.ReportMetric(float64(all[len(all)*99/100].Microseconds()), "p99-us")
}

// BenchmarkQueue writes 1,000 messages of 1 KiB without a network, and measures how long the nodes take to
// have all of them once there is one.
func BenchmarkQueue(b *testing.B) {
	const n = 1_000
	cluster := swarmtest.Start(b, node.EmbeddedConfig{NoOps: true})
	alice, _ := create(b, cluster, "Alice")
	bob, _ := create(b, cluster, "Bob")
	befriend(b, alice, bob)
	var leaving time.Duration
	var written float64
	for b.Loop() {
		alice.stop()
		c, err := client.Open(alice.cfg) // does not run: what it queues waits
		must(b, err)
		var last client.Sent
		before := testenv.Written(b)
		for range n {
			last, err = c.Send(b.Context(), bob.id(), client.Outgoing{Text: strings.Repeat("kilobyte", 128)})
			must(b, err)
		}
		must(b, c.Close())
		written += testenv.Written(b) - before
		alice = alice.reopen(b)
		start := time.Now()
		_, err = alice.Wait(patient(b), last.ID, client.StateStored)
		must(b, err)
		leaving += time.Since(start)
	}
	b.ReportMetric(float64(n*b.N)/leaving.Seconds(), "messages/s")
	b.ReportMetric(written/float64(n*b.N)/1000, "KB/queued")
}

// BenchmarkWaiting measures how long a device that comes online takes to fetch, open and store 1,000 messages
// of 1 KiB, from the opening of its profile on.
func BenchmarkWaiting(b *testing.B) {
	const n = 1_000
	cluster := swarmtest.Start(b, node.EmbeddedConfig{NoOps: true})
	alice, _ := create(b, cluster, "Alice")
	bob, _ := create(b, cluster, "Bob")
	befriend(b, alice, bob)
	for round := 0; b.Loop(); round++ {
		b.StopTimer()
		bob.stop()
		var text string
		var last client.Sent
		var err error
		for i := range n {
			text = fmt.Sprint(strings.Repeat("kilobyte", 127), round*n+i)
			last, err = alice.Send(b.Context(), bob.id(), client.Outgoing{Text: text})
			must(b, err)
		}
		_, err = alice.Wait(patient(b), last.ID, client.StateStored)
		must(b, err)
		alice.stop() // what she does with receipts would take the same processors
		b.StartTimer()
		bob = bob.reopen(b)
		bob.message(b, text)
		b.StopTimer()
		alice = alice.reopen(b)
		b.StartTimer()
	}
}

// BenchmarkGrowth measures what a command does first, in profiles of several sizes with all mail unread: each
// thing in a profile that was just opened, so that no page is cached.
func BenchmarkGrowth(b *testing.B) {
	cluster := swarmtest.Start(b, node.EmbeddedConfig{NoOps: true})
	for _, size := range []struct{ conversations, messages int }{{10, 100}, {50, 100}, {50, 100_000},
		{5_000, 100_000}} {
		b.Run(fmt.Sprintf("conversations=%d/messages=%d", size.conversations, size.messages), func(b *testing.B) {
			ctx, cfg := b.Context(), config(b, cluster, "large")
			c, _, err := client.Create(ctx, cfg, "Alice")
			must(b, err)
			must(b, c.Seed(size.conversations, size.conversations, size.messages))
			all, err := c.Conversations(ctx)
			must(b, errors.Join(err, c.Close()))
			steps := map[string]func() (any, error){
				"list": func() (any, error) { return c.Conversations(ctx) },
				"first-50": func() (any, error) {
					return c.ListConversations(ctx, client.ConversationFilter{Limit: 50})
				},
				"contacts": func() (any, error) { return c.Contacts(ctx) },
				"requests": func() (any, error) { return c.Requests(ctx) },
				"log": func() (any, error) {
					return c.Messages(ctx, client.Filter{Conversation: all[0].ID, Newest: true, Limit: 20})
				},
			}
			took := map[string][]time.Duration{}
			for b.Loop() {
				for name, step := range steps {
					began := time.Now()
					c, err = client.Open(cfg)
					must(b, err)
					open := time.Now()
					_, err := step()
					took["open"], took[name] = append(took["open"], open.Sub(began)), append(took[name], time.Since(open))
					must(b, errors.Join(err, c.Close()))
				}
			}
			for name, times := range took {
				slices.Sort(times)
				b.ReportMetric(times[len(times)/2].Seconds()*1000, name+"-ms")
			}
		})
	}
}
