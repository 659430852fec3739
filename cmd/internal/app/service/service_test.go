package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/webpage"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// user is an account with a running client, as a daemon holds it.
type user struct {
	*Service
	t      *testing.T
	id     string
	phrase string
}

// withUsers runs a test on a cluster in fake time. Alice is a contact of Bob and Carol.
func withUsers(t *testing.T, test func(t *testing.T, w *swarmtest.World, alice, bob, carol user)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
		var all []user
		for _, name := range []string{"alice", "bob", "carol"} {
			sess := &session.Session{Home: t.TempDir(), Profile: name, Report: Unattended{}}
			c, phrase, err := client.Create(t.Context(),
				client.Config{Dir: sess.ProfileDir(), Cluster: w.ClusterFile(), Dial: w.Dialer(name)}, name)
			if err != nil {
				t.Fatal(err)
			}
			sess.Start(t.Context(), c)
			defer sess.Close()
			s := New(Config{Session: sess, UI: Unattended{}, Process: process.Local{Shared: true}})
			all = append(all, user{s, t, c.Account().ID.String(), phrase})
		}
		for _, other := range all[1:] {
			all[0].must("contact.add", `{"id": %q, "nick": %q}`, other.id, other.sess.Profile)
			other.must("contact.add", `{"id": %q, "nick": "alice"}`, all[0].id)
		}
		test(t, w, all[0], all[1], all[2])
	})
}

func (u user) try(token *sessionapi.Token, method, params string, args ...any) (string, error) {
	out, err := u.Call(u.t.Context(), Lookup(method), fmt.Appendf(nil, params, args...), token)
	return string(out.Result), err
}

func (u user) must(method, params string, args ...any) string {
	u.t.Helper()
	result, err := u.try(nil, method, params, args...)
	if err != nil {
		u.t.Fatalf("%s: %v", method, err)
	}
	return result
}

func TestReadsAreLocal(t *testing.T) {
	withUsers(t, func(t *testing.T, w *swarmtest.World, alice, bob, _ user) {
		alice.must("group.create", `{"name": "team", "member": "bob"}`)
		w.Net.Shape(memnet.Quality{Delay: 25 * time.Millisecond}, "alice")
		// Fake time stands still unless the call waits, so any traffic in between is the call's.
		usesCluster := func(method, params string) bool {
			time.Sleep(time.Minute)
			synctest.Wait()
			before, _ := w.Net.Host("alice").Traffic()
			began := time.Now()
			alice.must(method, "%s", params)
			synctest.Wait()
			after, _ := w.Net.Host("alice").Traffic()
			return after != before || time.Since(began) > 0
		}
		if !usesCluster("conv.list", "{}") {
			t.Error("a client that is not known to be caught up did not fetch")
		}
		if usesCluster("conv.list", `{"sync": false}`) {
			t.Error("conv.list with sync false used the cluster")
		}
		defer alice.sess.KeepCurrent()()
		for _, method := range []string{"conv.list", "log", "contact.list", "group.list", "request.list",
			"device.list", "settings.list", "schedule.list", "file.list", "sync.status"} {
			if usesCluster(method, "{}") {
				t.Errorf("%s used the cluster although the client is caught up", method)
			}
		}
		if !usesCluster("conv.list", `{"sync": true}`) || !usesCluster("sync.pull", `{"sync": false}`) {
			t.Error("an explicit sync did not fetch")
		}

		w.Net.Partition("alice")
		bob.must("send", `{"to": "alice", "text": "while away", "wait": "stored"}`)
		time.Sleep(5 * time.Minute)
		if got := alice.must("conv.list", "{}"); !strings.Contains(got, `"warnings":["offline`) {
			t.Errorf("without a connection: got %s, want a warning", got)
		}
		w.Net.Heal()
		time.Sleep(5 * time.Minute)
		if usesCluster("log", "{}") || !strings.Contains(alice.must("log", "{}"), "while away") {
			t.Error("after reconnecting, the client did not catch up by itself")
		}
	})
}

func TestInterfacesGetTheSameWarningsAndPreviews(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, carol user) {
		alice.cfg.ReadPage = func(context.Context, string) (webpage.Page, error) {
			return webpage.Page{Title: "A page"}, nil
		}
		alice.must("settings.set", `{"name": "links", "value": "on"}`)
		for name, namesake := range map[string]user{"Sam Bob": bob, "Sam Carol": carol} {
			namesake.must("account.rename", `{"name": %q}`, name)
			namesake.must("send", `{"to": "alice", "text": "my new name", "wait": "delivered"}`)
		}
		alice.must("group.create", `{"name": "team", "member": [%q, %q]}`, bob.id, carol.id)
		heic := filepath.Join(t.TempDir(), "a.heic")
		if err := os.WriteFile(heic, []byte("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00"), 0o600); err != nil {
			t.Fatal(err)
		}
		const text = "@sam see https://example.org/"
		var warnings []string
		ui := alice.Interactive(Unattended{OnWarn: func(text string) { warnings = append(warnings, text) }})
		r := sessionapi.SendRequest{To: []string{"team"},
			SendOptions: sessionapi.SendOptions{Text: text, Files: []string{heic}}}
		sent, err := ui.Send(t.Context(), r)
		if !errors.As(err, new(ConsentError)) || sent != nil {
			t.Fatalf("got %v, %v; want a question before anything is sent", sent, err)
		}
		warnings = append(warnings, err.Error())
		if _, err := ui.Send(WithConsent(t.Context()), r); err != nil {
			t.Fatal(err)
		}
		var called struct{ Warnings []string }
		result := alice.must("send", `{"to": "team", "text": %q, "files": %q, "yes": true}`, text, heic)
		if err := json.Unmarshal([]byte(result), &called); err != nil || len(warnings) != 2 ||
			!slices.Equal(called.Warnings, warnings) {
			t.Errorf("got %q in a user interface and %s in a call, want the same two warnings", warnings, result)
		}
		if log := alice.must("log", "{}"); strings.Count(log, `"title":"A page"`) != 2 {
			t.Errorf("got %s, want two messages with a preview", log)
		}
		for _, name := range []string{"-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"} {
			if _, err := alice.try(nil, "send", `{"to": "me", "files": %q}`, name); !errors.Is(err, fault.Invalid) {
				t.Errorf("the file %s in a call: got %v, want invalid", name, err)
			}
		}
	})
}

func TestFailedCallKeepsItsPartialResult(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		bob.must("send", `{"to": "alice", "text": "only one"}`)
		got, err := alice.try(nil, "receive", `{"max": 2}`)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(got, "only one") {
			t.Errorf("got %s, %v; want the message and a timeout", got, err)
		}
	})
}

func TestLimitedTokenLearnsNothingOfOtherConversations(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, carol user) {
		const secretID = "00112233445566778899aabbccddeeff"
		token := &sessionapi.Token{Name: "t", Scope: ScopeSend, Conversations: []string{bob.id}}
		if _, err := alice.try(token, "events.read", "{}"); err != nil {
			t.Fatal(err)
		}
		alice.must("send", `{"to": "bob", "text": "for bob", "wait": "stored"}`)
		alice.must("send", `{"to": "carol", "text": "for carol", "id": %q, "wait": "stored"}`, secretID)
		probe := func(params string) string {
			result, err := alice.try(token, "send", `{"to": %q, "text": "x", %s}`, bob.id, params)
			if err == nil {
				t.Errorf("%s: got %s, want an error", params, result)
				return ""
			}
			return fmt.Sprintf("%s %v %v", result, err, cli.Describe(err).Meant)
		}
		for _, params := range []string{`"reply": "last:c"`, `"reply": "last:caro1"`, `"reply": "last:#t"`,
			`"reply": "0011223@c"`, `"id": "` + secretID + `"`} {
			if said := probe(params); strings.Contains(said, "carol") || strings.Contains(said, carol.id[:10]) {
				t.Errorf("%s reveals Carol: %s", params, said)
			}
		}
		for _, pair := range [][2]string{{"last:carol", "last:nobody"}, {"0011223", "0011224"}} {
			exists := strings.ReplaceAll(probe(`"reply": "`+pair[0]+`"`), strings.TrimPrefix(pair[0], "last:"), "")
			absent := strings.ReplaceAll(probe(`"reply": "`+pair[1]+`"`), strings.TrimPrefix(pair[1], "last:"), "")
			if exists != absent {
				t.Errorf("the errors tell what exists: %q and %q", exists, absent)
			}
		}
		if _, err := alice.try(token, "send", `{"to": %q, "text": "x", "reply": "last"}`, bob.id); err != nil {
			t.Errorf("a reply within the token's conversation: %v", err)
		}
		events, err := alice.try(token, "events.read", "{}")
		if err != nil || !strings.Contains(events, "for bob") || strings.Contains(events, carol.id) {
			t.Errorf("got %s, %v; want only the events of Bob's conversation", events, err)
		}
	})
}

func TestEventsMatchTheirSchemas(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		alice.must("events.read", `{"consumer": "c"}`)
		ctx, cancel := context.WithCancel(t.Context())
		live := alice.Subscribe(ctx)
		alice.must("settings.set", `{"name": "typing", "value": "on"}`)
		bob.must("settings.set", `{"name": "typing", "value": "on"}`)
		alice.must("send", `{"to": "bob", "text": "hi", "wait": "delivered"}`)
		alice.must("edit", `{"message": "last", "text": "hello"}`)
		alice.must("conv.pin", `{"peer": "bob"}`)
		alice.must("contact.verify", `{"peer": "bob", "yes": true}`)
		alice.must("group.create", `{"name": "team"}`)
		bob.must("typing", `{"peer": "alice"}`)
		time.AfterFunc(time.Minute, cancel)
		seen := map[client.EventKind]bool{}
		for e := range live {
			seen[e.Kind] = true
		}
		if !seen[client.EventOnline] || !seen[client.EventTyping] || !seen[client.EventMessage] {
			t.Errorf("Subscribe delivered %v, want the connection state, typing and messages", seen)
		}
		var page struct{ Events []map[string]any }
		if err := json.Unmarshal([]byte(alice.must("events.read", `{"consumer": "c"}`)), &page); err != nil {
			t.Fatal(err)
		}
		kinds := map[any]bool{}
		for _, e := range page.Events {
			kinds[e["kind"]] = true
			i := slices.IndexFunc(sessionapi.EventKinds,
				func(k sessionapi.EventKind) bool { return k.Name == e["kind"] })
			if i < 0 {
				t.Fatalf("no schema for %v", e)
			}
			schema := EventSchema(sessionapi.EventKinds[i])
			schema.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
			resolved, err := schema.Resolve(nil)
			if err == nil {
				err = resolved.Validate(e)
			}
			if err != nil {
				t.Errorf("%v: %v", e, err)
			}
		}
		if len(kinds) < 7 {
			t.Errorf("got only the kinds %v", kinds)
		}
	})
}
