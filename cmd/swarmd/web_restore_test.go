package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// restores replaces the operator's stopped cluster with a backup, and returns the warnings.
func (o *operator) restores(file, key string) string {
	o.t.Helper()
	dir := filepath.Join(o.t.TempDir(), "restored")
	code, _, warnings := o.types("backup", "restore", file, "--identity", key, "--out", dir)
	if code != 0 {
		o.t.Fatalf("restore: exit %d, %s", code, warnings)
	}
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(dir, "swarmd.yaml")}
	o.runs("run")
	return warnings
}

func TestRestoreBringsBackTheWebEndpoint(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, lostFiles := range []bool{false, true} {
		o, base, stop := webOperator(t)
		cert, key, roots := selfSigned(t)
		endpoint, file := fmt.Sprint("wss://localhost:", base+4), filepath.Join(t.TempDir(), "club.backup")
		o.wants("from files", "web", "enable", "--host", "localhost", "--port", fmt.Sprint(base+4), "--no-app",
			"--cert", cert, "--key", key)
		o.wants("saved", "backup", "save", file)
		stop()
		if lostFiles {
			if err := os.Remove(cert); err != nil {
				t.Fatal(err)
			}
		}
		warnings := o.restores(file, filepath.Join(o.home, "backup.key"))
		if strings.Contains(warnings, cert) != lostFiles {
			t.Errorf("with lost files: %v; got warnings %q", lostFiles, warnings)
		}
		if lostFiles {
			o.until(func(s string) bool { return strings.Contains(s, "read certificate") })
			continue
		}
		o.until(func(s string) bool { return strings.Contains(s, endpoint) && strings.Contains(s, "no problems") })
		id := must(directory.ParseLink(o.wants("starling:", "link"))).Bootstrap[0].NodeID
		if err := webgate.Probe(t.Context(), endpoint, id, roots); err != nil {
			t.Errorf("a phone after the restore: %v", err)
		}
	}
}

func TestRestoreNamesTheEndpointOfAnotherNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o, port := newOperator(t), fmt.Sprint(testenv.Ports(t, 1))
	enable := "web enable --host localhost --port " + port + " --no-app"
	o.wants("without the app", append(strings.Fields(enable), "--config", o.config(2))...)
	o.until(func(s string) bool { return strings.Contains(s, "ws://localhost:"+port) })
	o.wants("all phones go offline", "node", "remove", "node-2", "--dry-run")
	file := filepath.Join(t.TempDir(), "club.backup")
	o.wants("saved", "backup", "save", file)
	for i := range 3 {
		o.stops(i + 1)
	}
	if warnings := o.restores(file, filepath.Join(o.home, "backup.key")); !strings.Contains(warnings, enable) {
		t.Errorf("got warnings %q, want %q", warnings, enable)
	}
	o.until(func(s string) bool {
		return strings.Contains(s, "no node serves it now") && strings.Contains(s, enable)
	})
	o.wants("without the app", strings.Fields(enable)...)
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })
}

func TestRemovalSaysWhatPhonesLose(t *testing.T) {
	for want, endpoints := range map[string][2]string{
		"all phones go offline": {"https://a.example", ""},
		"get no more updates":   {"https://a.example", "wss://b.example"},
		"":                      {"wss://a.example", "https://b.example"},
	} {
		leaving, staying := ident.NodeID{1}, ident.NodeID{2}
		s := &node.Status{Nodes: []node.NodeStatus{{ID: leaving.String(), Web: endpoints[0]},
			{ID: staying.String(), Web: endpoints[1]}}}
		got := strings.Join(lostEndpoints(s, []ident.NodeID{leaving}), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", endpoints, got, want)
		}
	}
}
