package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// hostAlone creates a cluster of one node and runs it. It also returns an invitation for some accounts.
func hostAlone(t *testing.T, uses string, flags ...string) (*procs, string) {
	h := host(t, flags...)
	return h.procs, h.admin("invite", "create", "--label", "everybody", "--uses", uses, "--for", "30d").text("link")
}

// The procedure of docs/host/continue.md. No two devices are ever online together.
func TestFamilyContinuesItsLostCluster(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	old, invitation := hostAlone(t, "3", "--cluster", "Müllers")
	person := func(name string) (*device, string) {
		d := &device{t: t, bin: binary(t, "sessionctl"), home: t.TempDir(), name: name, cluster: filepath.Join(old.dir, "node-1", "cluster.json")}
		return d, d.do("init", "--name", name, "--invite", invitation).text("account_id")
	}
	alice, aliceID := person("alice")
	bob, bobID := person("bob")
	carol, carolID := person("carol")
	visit := func(all ...*device) {
		for _, d := range all {
			d.do("sync", "pull")
		}
	}
	bob.do("contact", "add", aliceID)
	carol.do("contact", "add", aliceID)
	alice.do("group", "create", "family", bobID, carolID)
	visit(bob, carol, alice)
	alice.send("family", "before")
	bob.send(aliceID, "hello")
	visit(bob, carol, alice)

	old.Crash(t, 0)
	bob.do("send", "family", "queued", "--wait", "queued")
	bob.do("send", aliceID, "are you there?", "--wait", "queued")
	exported := mustRun(t, bob.home, nil, bob.bin, "--home", bob.home, "-p", bob.name, "net", "export")
	if !strings.Contains(exported, `M\u00fcllers`) {
		t.Errorf("got %s, want ASCII, which no shell recodes", exported)
	}
	file := filepath.Join(t.TempDir(), "family.json")
	redirected, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(exported, "\n", "\r\n"))
	if err := os.WriteFile(file, []byte(redirected), 0o600); err != nil {
		t.Fatal(err)
	}
	host, invitation := hostAlone(t, "2", "--continue", file)
	out := mustRun(t, host.dir, nil, host.swarmd, "invite", "create", "--config", host.config(0), "--label", "me", "--can-invite")
	hostsOwn := regexp.MustCompile(`starling:invite/\S+`).FindString(out)

	for _, noun := range []string{"net", "invite"} {
		if code, _, said := bob.try(noun, "accept", invitation); code != 2 || !strings.Contains(said, "does not answer (last reached") {
			t.Fatalf("%s accept without consent: got exit code %d and %s, want the question", noun, code, said)
		}
	}
	bob.do("net", "accept", invitation, "--yes")
	bob.do("sync", "push")
	if g := bob.do("group", "show", "family"); g["stranded"] == nil {
		t.Errorf("got %v, want a stranded group", g)
	}
	if _, _, said := bob.try("send", "family", "early"); !strings.Contains(said, "waiting for an admin to move") {
		t.Errorf("send to the stranded group: got %s", said)
	}
	if _, _, said := bob.try("group", "take-over", "family"); !strings.Contains(said, "only an admin can until") {
		t.Errorf("a member's early take-over: got %s", said)
	}
	alice.do("invite", "accept", hostsOwn, "--yes")
	alice.do("sync", "push")
	alice.do("invite", "create")
	old.Restart(t, 0) // it must not hold back those who leave
	old.ready(t, 0)
	if _, _, said := carol.try("net", "accept", invitation); !strings.Contains(said, "STILL ANSWERS") {
		t.Errorf("got %s, want a warning that the old cluster runs", said)
	}
	carol.do("net", "accept", invitation, "--yes")
	carol.send(aliceID, "I have moved")
	carol.do("net", "accept", invitation) // as on a second device, with all uses spent
	visit(bob, alice, carol, bob, alice)
	carol.send("family", "after")
	for _, d := range []*device{alice, bob} {
		if got, want := d.texts("family"), []string{"before", "queued", "early", "after"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", d.name, got, want)
		}
	}
	if got, want := alice.texts(bobID), []string{"hello", "are you there?"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDeviceCatchesUpWithARunningClusterBeforeItMoves(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	old, invitation := hostAlone(t, "1", "--cluster", "Müllers")
	file := filepath.Join(old.dir, "node-1", "cluster.json")
	named := func(name string) *device {
		return &device{t: t, bin: binary(t, "sessionctl"), home: t.TempDir(), name: name, cluster: file}
	}
	phone, laptop, tablet := named("phone"), named("laptop"), named("tablet")
	phrase := phone.do("init", "--name", "Alice", "--invite", invitation).text("recovery_phrase")
	laptop.link(phrase, phone)
	tablet.link(phrase, phone)

	_, invitation = hostAlone(t, "1", "--continue", file)
	laptop.do("net", "accept", invitation, "--yes")
	laptop.do("sync", "pull")
	if got := laptop.do("device", "list")["devices"].([]any); len(got) != 3 {
		t.Errorf("got the devices %v, want all three", got)
	}
}
