package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFounderInvitesBacksUpAndRestores(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	o := idleOperator(t)
	dir := filepath.Dir(o.home)
	file, lost := filepath.Join(dir, "club.backup"), filepath.Join(dir, "lost")
	create := []string{"create", "--cluster", "club", "--host", "127.0.0.1", "--port",
		fmt.Sprint(testenv.Ports(t, 4)), "--out"}
	refuses := func(say string, args ...string) {
		t.Helper()
		if code, _, errs := o.types(args...); code != 1 || !strings.Contains(errs, say) {
			t.Errorf("swarmd %q: exit %d, %s; want 1 and %q", args, code, errs, say)
		}
		if _, err := os.Stat(o.home); err == nil {
			t.Fatalf("swarmd %q has written to %s", args, o.home)
		}
	}
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(lost, "swarmd.yaml")}
	ended, stop := o.runs(append(create, lost)...)
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	o.wants("one copy", "status")
	refuses("address already in use", append(create, o.home)...)
	refuses("was left as it is", append(create, lost)...)
	o.wants("starling:invite/", "invite", "create", "--label", "choir", "--uses", "20")
	o.wants(`"can_invite":true`, "invite", "list", "--json") // the founder's
	o.wants("saved", "backup", "save", file)
	o.wants("complete and unaltered", "backup", "verify", file)
	o.wants("club", "backup", "inspect", file)
	refuses("is not a backup", "backup", "save", filepath.Join(lost, "admin.key"))
	link := o.wants("starling:cluster/", "link")
	stop()
	<-ended

	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	altered := slices.Clone(whole)
	altered[len(altered)-20] ^= 1
	restore := []string{"backup", "restore", "--identity", filepath.Join(lost, "backup.key"), "--out", o.home}
	longer := append(slices.Clone(whole), 0)
	for _, bad := range [][]byte{nil, whole[:100], whole[:len(whole)-1], altered, longer} {
		if err := os.WriteFile(file+".bad", bad, 0o600); err != nil {
			t.Fatal(err)
		}
		refuses("nothing was changed", append(restore, file+".bad")...)
	}
	o.wants("Restored", append(restore, file)...)
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, "swarmd.yaml")}
	o.runs("run")
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	o.wants("choir", "invite", "list")
	o.wants(link, "link")
}
