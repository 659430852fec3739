package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// refuses types a command that must fail with an exit code and say something.
func (o *operator) refuses(exit int, say string, args ...string) {
	o.t.Helper()
	if code, out, errs := o.types(args...); code != exit || !strings.Contains(errs, say) {
		o.t.Fatalf("swarmd %s: exit %d, %s%s; want %d and %q", strings.Join(args, " "), code, out, errs, exit, say)
	}
}

func TestOperatorRemovesLostMachines(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	o.refuses(cli.ExitFailed, "not lost", "node", "remove", "node-2", "--lost", "--yes")
	o.stops(2)
	o.stops(3)
	o.until(func(s string) bool { return strings.Contains(s, " --lost`") })
	saved := filepath.Join(o.home, "club.backup")
	o.wants("may be behind", "backup", "save", saved)
	o.wants("complete and unaltered", "backup", "verify", saved)
	o.refuses(cli.ExitFailed, "add --lost", "node", "remove", "node-2", "node-3")
	o.refuses(cli.ExitFailed, "mail that only the lost nodes had is lost", "node", "remove", "node-2", "node-3", "--lost")
	o.wants("node-3", "node", "remove", "node-2", "node-3", "--lost", "--yes")
	o.wants(leftCluster, "node", "remove", "node-2", "node-3", "--lost")
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })

	o.refuses(cli.ExitNetwork, "swarmd reset", "run", "--config", o.config(2))
	token := strings.TrimSpace(o.wants("starling:join/", "join-token", "create"))
	dir := filepath.Dir(o.config(2))
	o.refuses(cli.ExitFailed, "swarmd reset", "join", token, "--out", dir)
	o.wants("is ready for", "reset", "--yes", "--config", o.config(2))
	o.runs("join", token, "--out", dir, "--name", "again")
	o.until(func(s string) bool { return strings.Contains(s, "again") && strings.Contains(s, "no problems") })
}

func TestOperatorShrinksTheCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	o.refuses(cli.ExitFailed, "two copies", "node", "remove", "node-3")
	if status := o.wants("node-3", "status"); strings.Contains(status, "draining") {
		t.Errorf("a refused removal has drained the node: %s", status)
	}
	o.wants(leftCluster, "node", "remove", "node-3", "--yes")
	o.wants(leftCluster, "node", "remove", "node-1", "--yes") // the node that takes the command
	o.env = []string{"SWARMD_CONFIG=" + o.config(2)}
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })
}

func TestOperatorWithdrawsTheirOwnNodeWithoutTheAdminKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	if err := os.Remove(filepath.Join(o.home, node.AdminKeyFile)); err != nil {
		t.Fatal(err)
	}
	o.refuses(cli.ExitUsage, "admin key was not found", "node", "remove", "node-3", "--yes")
	own := filepath.Join(filepath.Dir(o.config(1)), "node.key")
	o.refuses(cli.ExitDenied, "admin key", "node", "remove", "node-3", "--yes", "--admin-key", own)
	o.refuses(cli.ExitFailed, "admin key", "node", "drain", "node-1", "--admin-key", own)
	o.wants(leftCluster, "node", "remove", "node-3", "--yes", "--config", o.config(3))
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })
}

func TestResetMakesRoomAndDeletesNothing(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := idleOperator(t)
	config := filepath.Join(o.home, "swarmd.yaml")
	create := []string{"create", "--cluster", "club", "--host", "127.0.0.1", "--out", o.home, "--prepare",
		"--port", fmt.Sprint(testenv.Ports(t, 4))}
	o.wants("is ready for", "reset", "--config", config) // nothing is there
	o.wants("Created cluster", create...)
	key, err := os.ReadFile(filepath.Join(o.home, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	o.refuses(cli.ExitFailed, "swarmd reset", create...)
	o.refuses(cli.ExitUsage, "admin.key is among them", "reset", "--config", config)

	ended, stop := o.runs("run", "--config", config)
	o.env = []string{"SWARMD_CONFIG=" + config}
	o.until(func(string) bool { return true })
	o.refuses(cli.ExitFailed, "the node is running", "reset", "--yes")
	stop()
	<-ended
	o.wants("moved to", "reset", "--yes")
	kept, _ := filepath.Glob(filepath.Join(o.home, "before-reset-*", "admin.key"))
	data, _ := filepath.Glob(filepath.Join(o.home, "data", "before-reset-*", "node.json"))
	if len(kept) != 1 || len(data) != 1 {
		t.Fatalf("got %q and %q, want the admin key and the data", kept, data)
	}
	if got, err := os.ReadFile(kept[0]); err != nil || string(got) != string(key) {
		t.Errorf("the admin key has changed: %v", err)
	}
	o.wants("Created cluster", create...)

	// Data without a configuration, and a configuration that does not parse.
	for _, damage := range []func() error{
		func() error { return os.Remove(config) },
		func() error { return os.WriteFile(config, []byte("{"), 0o600) },
	} {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		o.wants("moved to", "reset", "--yes")
		o.wants("Created cluster", create...)
	}
}

func TestNameComesBeforeAnIDThatBeginsAlike(t *testing.T) {
	s := &node.Status{Nodes: []node.NodeStatus{{ID: "c1", Name: "a"}, {ID: "d2", Name: "c", State: "removed"},
		{ID: "e3", Name: "c"}, {ID: "f4", Name: "e", State: "removed"},
		{ID: "0123456789"}, {ID: "99", Name: "01234567"}}}
	for arg, want := range map[string]string{"c": "e3", "e": "f4", "c1": "c1", "d": "d2", "01234567": "0123456789"} {
		if got := matchingNodes(s, arg); len(got) != 1 || got[0].ID != want {
			t.Errorf("%s: got %v, want node %s", arg, got, want)
		}
	}
}
