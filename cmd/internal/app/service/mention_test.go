package service

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestEditReplacesMentionsAndKeepsNicknamesPrivate(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		alice.must("contact.nick", `{"peer": "bob", "name": "boss one"}`)
		alice.must("group.create", `{"name": "team", "member": ["boss one", "carol"]}`)
		time.Sleep(time.Minute)
		alice.must("send", `{"to": "team", "text": "who knows?"}`)
		for _, c := range []struct {
			typed, seen string
			mentioned   bool
		}{{"_ask @boss_", "_ask @bob_", true}, {"ask @carol", "ask @carol", false}, {"@boss?", "@bob?", true}, {"look", "look", false}} {
			alice.must("edit", `{"message": "last:team", "text": %q}`, c.typed)
			time.Sleep(time.Minute)
			got := bob.must("log", `{"peer": "team", "number": 1}`)
			if !strings.Contains(got, c.seen) || strings.Contains(got, `"mentions_me":true`) != c.mentioned {
				t.Errorf("%q: got %s, want %q, mentioned: %v", c.typed, got, c.seen, c.mentioned)
			}
		}

		alice.must("contact.nick", `{"peer": "carol", "name": "boss two"}`)
		for method, params := range map[string]string{"send": `"to": "team"`, "edit": `"message": "last:team"`} {
			if _, err := alice.try(nil, method, `{%s, "text": "@boss?"}`, params); err == nil || !strings.Contains(err.Error(), "nickname") {
				t.Errorf("%s with a nickname of two members: got %v, want a refusal", method, err)
			}
		}
	})
}
