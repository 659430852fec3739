package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// told keeps what a person is told.
type told struct{ said []string }

func (n *told) Waiting(string) func() { return func() {} }

func (n *told) Warn(format string, args ...any) {
	n.said = append(n.said, fmt.Sprintf(format, args...))
}

func TestOfflineTheProfileAnswersAtOnce(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
		c, _, err := client.Create(t.Context(), client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(),
			Dial: w.Dialer("alice")}, "Alice")
		if err != nil {
			t.Fatal(err)
		}
		for i := range w.Nodes() {
			w.Stop(t, i)
		}
		var person told
		s := &session.Session{Report: &person}
		s.Start(t.Context(), c)
		began := time.Now() // of the bubble
		if err := s.Sync(t.Context(), c); err != nil {
			t.Errorf("got %v, want what the profile knew last", err)
		}
		if took := time.Since(began); took > time.Second || len(person.said) > 0 {
			t.Errorf("the answer waited %s, after %q; want it at once", took, person.said)
		}
		s.Close()
		if len(person.said) != 1 || !strings.Contains(person.said[0], "no node of cluster") {
			t.Errorf("after the answer: got %q, want one note that says why", person.said)
		}
	})
}
