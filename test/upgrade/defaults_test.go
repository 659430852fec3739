package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Release 0.7 stored a keep-days of 14 as unset, and no key with an invitation.
func TestUpgradeRaisesKeepDaysAndAsksAboutEarlierInvitations(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, "bf19058"), build(t, "")
	l := newLab(t, old)
	admin := func(args ...string) []string {
		return append(args, "--config", l.config(1), "--admin-key", filepath.Join(l.dir, "admin.key"))
	}
	awaitLimits := func(want map[string]int) {
		l.until(fmt.Sprint("the limits are ", want), func() bool {
			var status struct{ Limits map[string]int }
			stdout, _, _ := l.run(current, "swarmd", "status", "--json", "--config", l.config(1))
			err := json.Unmarshal([]byte(stdout), &status)
			maps.DeleteFunc(status.Limits, func(name string, _ int) bool { return want[name] == 0 })
			return err == nil && maps.Equal(status.Limits, want)
		})
	}
	l.ok(old, "swarmd", admin("limit", "set", "keep-days=14")...)
	l.ok(old, "swarmd", admin("invite", "create", "--label", "flyer")...)
	for _, name := range []string{"bob", "carol"} {
		l.until("the key is added", func() bool {
			_, _, exit := l.run(old, "swarmd", admin("admin", "add", name, "--out", filepath.Join(l.dir, name+".key"))...)
			return exit == 0
		})
	}
	for n := 1; n <= 5; n++ {
		l.stop(n, syscall.SIGTERM)
		l.start(current, n)
		l.ready(current, n)
		if n == 1 {
			l.ok(current, "swarmd", admin("limit", "set", "stamp-bits=9")...)
			awaitLimits(map[string]int{"stamp-bits": 9, "keep-days": 14, "file-days": 30})
		}
	}
	awaitLimits(map[string]int{"keep-days": 90, "file-days": 90})

	if _, stderr, exit := l.run(current, "swarmd", admin("admin", "revoke", "bob")...); exit != cli.ExitUsage ||
		!strings.Contains(stderr, "flyer") || !strings.Contains(stderr, "--yes") {
		t.Errorf("without an answer: got exit code %d, %s; want the list and the flag", exit, stderr)
	}
	for _, step := range [][3]string{{"bob", "--keep-invitations", "valid"}, {"carol", "--yes", "revoked"}} {
		l.ok(current, "swarmd", admin("admin", "revoke", step[0], step[1])...)
		l.until("the invitation is "+step[2], func() bool {
			return strings.Contains(l.ok(current, "swarmd", "invite", "list", "--config", l.config(1)), step[2])
		})
	}
}
