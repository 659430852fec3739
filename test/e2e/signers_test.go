package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestLostSignersAreReplacedAsTheGuideSays types the commands of docs/host/signers.md: for two of five signers
// that are gone for good, and then for two of the remaining three.
func TestLostSignersAreReplacedAsTheGuideSays(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	guide, err := os.ReadFile(filepath.Join(root(t), "docs/host/signers.md"))
	if err != nil {
		t.Fatal(err)
	}
	p := new(procs)
	p.Start(t)
	type status struct {
		DirectoryVersion uint64 `json:"directory_version"`
		Nodes            []struct{ ID, Name string }
		Problems         []struct{ What, Try string }
	}
	ask := func(i int) (s status) {
		t.Helper()
		out := mustRun(t, p.dir, nil, p.swarmd, "status", "--json", "--config", p.config(i))
		if err := json.Unmarshal([]byte(out), &s); err != nil {
			t.Fatal(err)
		}
		return s
	}
	ids := make(map[string]string)
	for _, n := range ask(0).Nodes {
		ids[n.Name] = n.ID[:8]
	}
	// typed runs a command of the guide at a node, with other nodes in it.
	typed := func(i int, command string, nodes ...string) string {
		t.Helper()
		if !strings.Contains(string(guide), "\n"+command) {
			t.Fatalf("the guide does not say: %s", command)
		}
		args := strings.Fields(command)[1:]
		for a, arg := range args {
			switch {
			case arg == "3f2a81c0" || arg == "9b0c44d1" || arg == "node-6":
				args[a], nodes = nodes[0], nodes[1:]
			case arg == "admin.key":
				args[a] = filepath.Join(p.dir, arg)
			}
		}
		return mustRun(t, p.dir, nil, p.swarmd, append(args, "--config", p.config(i))...)
	}
	told := func(i int, what, try string) {
		t.Helper()
		waitFor(t, "status to say: "+what, func() error {
			s := ask(i)
			for _, problem := range s.Problems {
				if strings.Contains(problem.What, what) && strings.Contains(problem.Try, try) {
					return nil
				}
			}
			return fmt.Errorf("it says %+v", s.Problems)
		})
	}

	p.Crash(t, 3)
	told(0, "cannot lose another signer", "signer list")
	p.Crash(t, 4)
	told(0, "too few signers are left", "signer list")
	if out := typed(0, "swarmd signer list"); !strings.Contains(out, "swarmd signer replace ") {
		t.Errorf("the list of signers does not say what to type: %s", out)
	}
	typed(1, "swarmd signer remove 3f2a81c0 9b0c44d1 --admin-key admin.key", ids["node-4"], ids["node-5"])
	before := ask(2).DirectoryVersion

	p.Crash(t, 1)
	p.Crash(t, 2)
	told(0, "the directory has no leader", "signer list")
	if out := typed(0, "swarmd recover-directory --admin-key admin.key --dry-run"); !strings.Contains(out,
		"would sign: node-1 (1 of 1 must)") {
		t.Errorf("dry run: got %q", out)
	}
	typed(0, "swarmd recover-directory --admin-key admin.key")
	after := ask(0).DirectoryVersion
	if after <= before {
		t.Errorf("got directory version %d after %d", after, before)
	}
	for i := 1; i < nodes; i++ {
		p.run(t, i)
	}
	for i := 1; i < nodes; i++ { // what was believed gone follows
		p.ready(t, i)
		waitFor(t, fmt.Sprintf("node %d to follow", i), func() error {
			if v := ask(i).DirectoryVersion; v < after {
				return fmt.Errorf("it has version %d, want %d", v, after)
			}
			return nil
		})
	}
	typed(4, "swarmd signer replace 3f2a81c0 node-6 --admin-key admin.key", ids["node-1"], "node-3")
}
