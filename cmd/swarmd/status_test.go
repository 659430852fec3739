package main

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestStatusNamesWhatWorks takes the commands that the status of a cluster with a dead node says to try, and
// types them.
func TestStatusNamesWhatWorks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 3})
	run := func(args ...string) (int, string) {
		var out bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		return cli.Main(ctx, newRoot(nil), args, nil, &out, &out), out.String()
	}
	c.Crash(t, 2)
	ops := c.Nodes()[0].OpsAddr
	code, out := run("status", "--ops", ops)
	if code != 0 || !strings.Contains(out, " unreachable ") || strings.Contains(out, "SEEN") {
		t.Errorf("got exit code %d and a dead node that is not called unreachable:\n%s", code, out)
	}
	_, out = run("status", "--json", "--ops", ops)
	var s node.Status
	if err := json.Unmarshal([]byte(out), &s); err != nil || len(s.Problems) == 0 {
		t.Fatalf("got %v and no problem in %s", err, out)
	}
	tried := 0
	for _, p := range s.Problems {
		if p.Try == "" {
			continue // what to do stands in the problem itself
		}
		tried++
		words := strings.Fields(p.Try)
		if len(words) < 2 || words[0] != "swarmd" {
			t.Fatalf("%s: got %q, want a command", p.What, p.Try)
		}
		if code, out := run(words[1:]...); code != 0 {
			t.Errorf("%q: got exit code %d: %s", p.Try, code, out)
		}
	}
	if tried == 0 {
		t.Errorf("no problem says what to type: %+v", s.Problems)
	}
}
