package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestListsMayHaveCommas(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, carol user) {
		for _, members := range []string{`"bob,carol"`, `["bob,", "carol"]`, `"starling:` + bob.id + `; carol,"`} {
			if got := alice.must("group.create", `{"name": "team", "member": %s}`, members); !strings.Contains(got, bob.id) ||
				!strings.Contains(got, carol.id) {
				t.Errorf("%s: got %s, want both invited", members, got)
			}
		}
		if _, err := alice.try(nil, "send", `{"to": "bob, dave", "text": "hi"}`); err == nil || !strings.Contains(err.Error(), "dave") {
			t.Errorf("got %v, want an error about dave", err)
		}
		// Carol's own name begins like a list, or is one.
		for name, sends := range map[string]bool{"bob, jr": true, "bob, carol": false} {
			carol.must("account.rename", `{"name": %q}`, name)
			carol.must("send", `{"to": "alice", "text": "my new name", "wait": "delivered"}`)
			got, err := alice.try(nil, "send", `{"to": "bob, carol", "text": "hi"}`)
			if sent := err == nil && strings.Contains(got, bob.id); sent != sends || !sends && got != "" {
				t.Errorf("with %q: got %s, %v", name, got, err)
			}
			if got := alice.must("send", `{"to": "bob,", "text": "hi"}`); strings.Contains(got, carol.id) {
				t.Errorf("with %q: got %s, want a message to Bob", name, got)
			}
		}
		for _, to := range []string{"bo, car", "do not tell starling:" + carol.id + " of it"} {
			if got, err := alice.try(nil, "send", `{"to": %q, "text": "hi"}`, to); err == nil {
				t.Errorf("%q: got %s, want an error", to, got)
			}
		}
		alice.must("contact.add", `{"id": "@Alice hi, write to <https://chat.example.net/#starling:%s|me>"}`, carol.id)
	})
}

func TestDeletedAccountIsNotCountedAsInvited(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		alice.must("group.create", `{"name": "team"}`)
		if _, err := bob.sess.Client.DeleteAccount(t.Context(), bob.phrase); err != nil {
			t.Fatal(err)
		}
		if _, err := alice.try(nil, "group.add", `{"group": "team", "member": "bob"}`); err == nil || !strings.Contains(err.Error(), "deleted: bob") {
			t.Errorf("got %v, want a refusal that names bob", err)
		}
		for method, params := range map[string]string{"group.add": `"group": "team"`, "group.create": `"name": "club"`} {
			got, err := alice.try(nil, method, `{%s, "member": ["bob", "carol"]}`, params)
			if err == nil || cli.Describe(err).Exit != cli.ExitPartly || strings.Contains(got, bob.id) || !strings.Contains(got, "carol") {
				t.Errorf("%s: got %s, %v; want Carol alone, and a partial failure", method, got, err)
			}
		}
	})
}

func TestPhotoIsSentWithoutATemporaryDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	s := &Service{sess: &session.Session{Home: dir, Profile: "alice"}}
	if err := os.MkdirAll(s.sess.ProfileDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	data := strings.Repeat("photo", 100_000)
	if got, err := s.readWhole(strings.NewReader(data), 0, 1<<20); err != nil || string(got) != data {
		t.Errorf("got %d bytes, %v; want %d", len(got), err, len(data))
	}
}
