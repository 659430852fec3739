package upgrade

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The admin never returns after a restore. One member stores her changes again, and another of the last release follows them.
func TestMemberOfTheLastReleaseFollowsARepair(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, lastRelease().commit), build(t, "")
	l := newLab(t, current)
	ids := map[string]string{}
	releases := map[string]release{"admin": current, "keeper": current, "removed": current, "earlier": old}
	as := func(profile string, args ...string) string {
		t.Helper()
		return l.ok(releases[profile], "sessionctl", append([]string{"-p", profile}, args...)...)
	}
	for name := range releases {
		ids[name] = accountID.FindString(as(name, "--json", "init", "--name", name))
	}
	members := []string{"keeper", "removed", "earlier"}
	for _, name := range members {
		as("admin", "contact", "add", ids[name], "--nick", name)
		as(name, "contact", "add", ids["admin"], "--nick", "admin")
	}
	as("admin", append([]string{"group", "create", "team"}, members...)...)
	for _, name := range members {
		as(name, "sync", "pull")
	}
	as("admin", "send", "team", "before")
	for _, name := range members {
		l.hasOnce(releases[name], name, []string{"before"})
	}
	backup := filepath.Join(l.dir, "club.backup")
	l.ok(current, "swarmd", "backup", "save", "--config", l.config(1), backup)
	as("admin", "group", "remove", "team", "removed", "--yes")
	as("keeper", "sync", "pull")
	as("keeper", "sync", "pull")

	l.restore(current, backup)
	as("keeper", "send", "team", "after")
	l.hasOnce(old, "earlier", []string{"before", "after"})
	as("earlier", "send", "team", "answer")
	l.hasOnce(current, "keeper", []string{"answer"})
	if log := as("removed", "log"); strings.Contains(log, "after") {
		t.Errorf("the removed member has read on:\n%s", log)
	}
}

// restore replaces all nodes by one that is made from a backup, at the address of the first.
func (l *lab) restore(r release, backup string) {
	l.Helper()
	loaded, err := node.Load(node.Layers{File: l.config(1)})
	if err != nil {
		l.Fatal(err)
	}
	_, port, err := net.SplitHostPort(loaded.Config.Listen.Client)
	if err != nil {
		l.Fatal(err)
	}
	for n := 1; n <= 5; n++ {
		l.stop(n, syscall.SIGKILL)
	}
	dir := filepath.Dir(l.config(1))
	lost := dir + ".lost"
	if err := os.Rename(dir, lost); err != nil {
		l.Fatal(err)
	}
	l.ok(r, "swarmd", "backup", "restore", backup, "--identity", filepath.Join(l.dir, "backup.key"), "--out", dir,
		"--host", "127.0.0.1", "--listen", "127.0.0.1", "--port", port)
	l.start(r, 1)
	l.ready(r, 1)
}
