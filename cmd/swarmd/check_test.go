package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestCheckDiskReportsDamageOfAStoppedNode(t *testing.T) {
	swarmtest.Full(t)
	t.Parallel()
	c := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 3})
	c.Stop(t, 1)
	dir := filepath.Join(c.Dir(), "node-2")
	run := func(args ...string) (int, string) {
		var out bytes.Buffer
		args = append([]string{"check", "disk", "--config", filepath.Join(dir, "swarmd.yaml")}, args...)
		return cli.Main(t.Context(), newRoot(nil), args, nil, &out, &out), out.String()
	}
	if code, out := run(); code != 0 || !strings.Contains(out, "whole") || strings.Contains(out, "DAMAGED") {
		t.Errorf("sound data: got exit code %d: %s", code, out)
	}
	files, err := filepath.Glob(filepath.Join(dir, "data", "swarms", "*", "mail", "mailboxes.db"))
	if err != nil || len(files) == 0 {
		t.Fatalf("got files %q (%v), want mailboxes", files, err)
	}
	if err := os.Truncate(files[0], 0); err != nil {
		t.Fatal(err)
	}
	damaged, err := filepath.Rel(filepath.Join(dir, "data"), filepath.Dir(files[0]))
	if err != nil {
		t.Fatal(err)
	}
	code, out := run()
	if code != cli.ExitDisk || !strings.Contains(out, damaged+"\n") || strings.Count(out, "DAMAGED") != 1 ||
		!strings.Contains(out, "swarmd run") {
		t.Errorf("got exit code %d, want %d, the damaged part %s and what to type: %s", code, cli.ExitDisk,
			damaged,
			out)
	}
	if code, out := run("--json"); code != cli.ExitDisk || !strings.Contains(out, `"damaged":1`) ||
		!strings.Contains(out, fmt.Sprintf(`"part":%q`, damaged)) {
		t.Errorf("got exit code %d and %s, want %d and the part in JSON", code, out, cli.ExitDisk)
	}
}
