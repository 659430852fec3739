package stories

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// BenchmarkCall makes calls in a row on loopback. It reports the time from accepting to the first audio, and
// how many goroutines each call leaves behind.
func BenchmarkCall(b *testing.B) {
	cluster, ctx := swarmtest.Start(b, node.EmbeddedConfig{}), b.Context()
	check := func(errs ...error) {
		b.Helper()
		if err := errors.Join(errs...); err != nil {
			b.Fatal(err)
		}
	}
	start := func(name string) *client.Client {
		c, _, err := client.Create(ctx, client.Config{Dir: b.TempDir(), Cluster: cluster.ClusterFile()}, name)
		check(err)
		var running sync.WaitGroup
		running.Go(func() { _ = c.Run(ctx) }) // a failure shows in the calls
		b.Cleanup(func() { running.Wait(); check(c.Close()) })
		return c
	}
	alice, bob := start("alice"), start("bob")
	_, err := bob.AddContact(ctx, alice.Account().ID, "")
	check(err)
	var took []time.Duration
	var goroutines []int
	for b.Loop() {
		out, err := alice.StartCall(ctx, bob.Account().ID, call.Options{})
		check(err)
		go chatter(out)
		in, err := bob.IncomingCall(ctx)
		check(err)
		accepted := time.Now()
		check(in.Answer(call.Options{}))
		select {
		case <-in.Audio():
		case <-in.Done():
			b.Fatalf("call %d ended without audio: %+v", len(took), in.Info())
		}
		took = append(took, time.Since(accepted))
		out.Hangup()
		<-in.Done()
		goroutines = append(goroutines, runtime.NumGoroutine())
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[b.N/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(took[b.N-1].Milliseconds()), "max-ms")
	b.ReportMetric(float64(goroutines[b.N-1]-goroutines[b.N/2])/float64(b.N-b.N/2), "goroutines/call")
}
