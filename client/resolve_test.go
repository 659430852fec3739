package client

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/naming"
)

func TestNamesOfPeersAndGroups(t *testing.T) {
	alice, bob, climbers, cooks := ident.AccountID{0: 5, 1: 1}, ident.AccountID{0: 5,
		1: 2}, ident.GroupID{0: 3, 1: 1}, ident.GroupID{0: 3, 1: 2}
	known := func(name string) naming.Called { return naming.Called{Name: name, Known: name} }
	all := []NamedPeer{
		{alice, naming.Called{Nick: "Al", Name: "Alice"}}, {bob, known("Bob")},
		{climbers, known("Climbers")}, {cooks, known("Bob's kitchen")},
	}
	for _, c := range []struct {
		name string
		want ident.Peer
		kind fault.Kind
	}{
		{"al", alice, 0}, {"ALICE", alice, 0}, {"bob", bob, 0}, {"climb", climbers, 0}, {"bob's", cooks, 0},
		{"b", nil, fault.Invalid}, {"", nil, fault.NotFound}, {"dora", nil, fault.NotFound}, {"bo",
			nil, fault.Invalid},
	} {
		got, err := pick(c.name, all, "conversation")
		if got != c.want || err != nil && !errors.Is(err, c.kind) || (err == nil) != (c.want != nil) {
			t.Errorf("%q: got %v, %v, want %v, %v", c.name, got, err, c.want, c.kind)
		}
	}
	_, err := pick("b", all, "conversation")
	if text := err.Error(); !strings.Contains(text, bob.String()) || !strings.Contains(text, cooks.String()) {
		t.Errorf("got %q, want the IDs of all that fit", text)
	}
}

func TestPastedAccountsAreFound(t *testing.T) {
	entropy, err := private.Draw(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	want := account.NewRoot(entropy).ID()
	for _, s := range []string{want.String(), LinkOf(want)} {
		upper := strings.ToUpper(s)
		for _, typed := range []string{s, upper, "(" + s + ").", "\u201c" + upper + "\u201d",
			s[:40] + "\n" + s[40:], s[:20] + "\u200b" + s[20:]} {
			if got, ok, err := parsePeer(typed); got != want || !ok || err != nil {
				t.Errorf("%q: got %v, %t, %v", typed, got, ok, err)
			}
		}
	}
	if _, ok, err := parsePeer("Bob."); ok || err != nil {
		t.Errorf("a name: got %t, %v, want that it is no ID", ok, err)
	}
}
