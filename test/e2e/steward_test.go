package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A hosted cluster has one node, and the founder's invitation.
type hosted struct {
	*procs
	t       *testing.T
	founder string
}

func host(t *testing.T, flags ...string) *hosted {
	dir, err := os.MkdirTemp("", "e2e-") // short, for Unix sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p := &procs{swarmd: binary(t, "swarmd"), dir: dir, node: make([]*testenv.Process, 1)}
	out := mustRun(t, dir, nil, p.swarmd, append([]string{"create", "--prepare", "--host", "127.0.0.1", "--listen", "127.0.0.1",
		"--port", fmt.Sprint(testenv.Ports(t, portsPerNode)), "--out", filepath.Dir(p.config(0))}, flags...)...)
	p.run(t, 0)
	t.Cleanup(func() { p.stop(t, 0) })
	p.ready(t, 0)
	return &hosted{p, t, invitationIn(out)}
}

func invitationIn(out string) string {
	return regexp.MustCompile(`starling:invite/\S+`).FindString(out)
}

// admin runs a command of swarmd.
func (h *hosted) admin(args ...string) (doc document) {
	h.t.Helper()
	out := mustRun(h.t, h.dir, nil, h.swarmd, append(args, "--json", "--config", h.config(0))...)
	if err := json.NewDecoder(strings.NewReader(out[strings.Index(out, "{"):])).Decode(&doc); err != nil {
		h.t.Fatalf("%v: got %s", args, out)
	}
	return doc
}

// newcomer creates an account, and returns what init has said.
func (h *hosted) newcomer(name, invitation string, flags ...string) (*device, string) {
	h.t.Helper()
	d := &device{t: h.t, bin: binary(h.t, "sessionctl"), home: h.t.TempDir(), name: "default", cluster: filepath.Join(h.dir, "node-1", "cluster.json")}
	code, _, said := d.try(append([]string{"init", "--name", name, "--invite", invitation}, flags...)...)
	if code != 0 {
		h.t.Fatalf("init %s: exit code %d: %s", name, code, said)
	}
	return d, said
}

func (d *device) fails(why string, args ...string) {
	d.t.Helper()
	if code, _, said := d.try(args...); code == 0 || !strings.Contains(said, why) {
		d.t.Errorf("%v: got exit code %d and %s, want %q", args, code, said, why)
	}
}

func TestFounderRunsAClubOfTwoThousand(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := host(t, "--cluster", "club")
	alice, _ := h.newcomer("Alice", h.founder)
	swarmtest.Crowd(t, h.admin("invite", "create", "--label", "crowd", "--uses", "2000").text("link"), 2000, new(net.Dialer).DialContext)
	flyer := alice.do("invite", "create", "--label", "flyer", "--uses", "3").text("link")
	bob, warned := h.newcomer("Bob", flyer, "--yes")
	carol, _ := h.newcomer("Carol", flyer, "--yes")
	h.newcomer("Edda", flyer) // she could not be asked
	h.newcomer("Xaver", h.admin("invite", "create", "--label", "Edda").text("link"))
	dave, unwarned := h.newcomer("Dave", alice.do("invite", "create", "--label", "quiet", "--no-pseudonym").text("link"))
	if !strings.Contains(warned, "IP address") || strings.Contains(unwarned, "IP address") {
		t.Errorf("init said %q with the question, and %q without", warned, unwarned)
	}

	users, me := alice.do("steward", "users").list("users"), alice.do("invite", "status").text("id")
	var names []string
	for _, u := range users {
		if u.text("name") != "" {
			names = append(names, u.text("name")+" by "+u.text("invited_by"))
		}
	}
	if want := []string{"Carol by " + me, "Bob by " + me, "Alice by operator"}; len(users) != 2006 || !slices.Equal(names, want) {
		t.Fatalf("got %d users with the names %q, want 2,006 with %q", len(users), names, want)
	}
	if found := alice.do("steward", "users", "--search", "CAR").list("users"); len(found) != 1 {
		t.Errorf("search: got %v, want Carol", found)
	}
	if s := alice.do("steward", "status"); s["ok"] != true || s["free_bytes"] == nil || s["last_backup"] != nil {
		t.Errorf("got %v, want a healthy cluster without a backup", s)
	}
	bob.fails("no steward", "steward", "status")
	bob.fails("no steward", "steward", "users")

	alice.fails("has not told you its pseudonym", "steward", "revoke", "Dave")
	alice.fails("may be somebody else", "steward", "revoke", "Edda")
	alice.fails("only the admin can change a steward", "steward", "revoke", "me")
	alice.do("steward", "revoke", "bob")
	bob.fails("revoked your access", "sync", "pull")
	carol.do("sync", "pull")
	alice.do("steward", "readmit", "Bob")
	bob.do("sync", "pull")
	alice.do("steward", "can-invite", "quiet")
	dave.do("invite", "create")
	h.admin("user", "revoke", "quiet")
	alice.fails("the admin has revoked", "steward", "readmit", "quiet")

	for _, u := range users[10:17] {
		alice.do("steward", "revoke", u.text("label"))
	}
	alice.fails("ten orders a day", "steward", "revoke", "Carol")
	h.admin("user", "set", "founder", "--steward=false")
	alice.fails("no steward", "steward", "users")
	reverse := []string{"user", "reverse"}
	for _, o := range h.admin("user", "orders").list("orders")[2:] {
		reverse = append(reverse, o.text("id"))
	}
	h.admin(reverse...)
	h.admin("user", "set", carol.do("invite", "status").text("id"), "--steward", "--label", "Carol M.")
	if s := carol.do("steward", "status"); s["users"] != 2005.0 {
		t.Errorf("after the reversal: got %v, want 2,005 users", s)
	}

	file := filepath.Join(h.dir, "node-1", "cluster.json")
	h.Crash(t, 0)
	continued := host(t, "--continue", file)
	bob.do("net", "accept", continued.founder, "--yes")
	if got := bob.do("steward", "users").list("users"); len(got) != 1 || got[0].text("name") != "Bob" {
		t.Errorf("on the continued cluster: got %v, want its founder", got)
	}
}
