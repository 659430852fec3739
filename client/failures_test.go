package client_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestMessageThatCannotBeAppliedLeavesAPlaceholder(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var mu sync.Mutex
		var reports []string
		cfg := config(t, m, "Alice")
		cfg.OnFailure = func(text string) {
			mu.Lock()
			defer mu.Unlock()
			reports = append(reports, text)
		}
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		bob.send(t, alice.id(), "hello")
		alice.message(t, "hello")
		alice.send(t, bob.id(), "hi")
		bob.message(t, "hi")
		alice.stop()

		// They arrive in one batch.
		bob.send(t, alice.id(), "before")
		for _, body := range []*bodyv1.Body{
			{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: "secret"}}, Profile: &bodyv1.Profile{Name: "Mallory"}},
			{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: "secret", Quote: &bodyv1.Quote{}}}},
			{Kind: &bodyv1.Body_Reaction{Reaction: &bodyv1.Reaction{Emoji: "secret"}}},
		} {
			time.Sleep(time.Second)
			if err := bob.SendBody(alice.id(), body); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		bob.send(t, alice.id(), "after")
		time.Sleep(time.Minute)
		c, err := client.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.PanicAtMallory()
		alice = run(t, c, cfg)
		if got := alice.message(t, "after").FromName; got != "Bob" {
			t.Errorf("got the name %q, want Bob: the failed message must change nothing", got)
		}

		shown := func() (texts []string, placeholders []client.Ref) {
			all, err := alice.Messages(t.Context(), client.Filter{})
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range all {
				texts = append(texts, m.Text)
				if m.Unsupported {
					placeholders = append(placeholders, m.Ref())
				}
			}
			return texts, placeholders
		}
		texts, placeholders := shown()
		if want := []string{"hello", "hi", "before", "", "", "after"}; !slices.Equal(texts, want) || len(placeholders) != 2 {
			t.Fatalf("got %q with %d placeholders, want %q with 2", texts, len(placeholders), want)
		}
		for _, ref := range placeholders {
			if _, err := alice.Message(ref).Delete(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if texts, _ := shown(); len(texts) != 4 {
			t.Errorf("got %q after removing the placeholders", texts)
		}
		mu.Lock()
		defer mu.Unlock()
		if len(reports) != 2 || strings.Contains(strings.Join(reports, ""), "secret") {
			t.Errorf("got the reports %q, want the panic and the malformed bodies, without content", reports)
		}
	})
}

func TestMalformedGroupMessageLeavesAPlaceholder(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, id := band(t, m, "Alice", "Bob")
		truncated := &bodyv1.Body{}
		truncated.ProtoReflect().SetUnknown([]byte{0xff})
		ok(t, "send", all[0].SendGroupBody(id, truncated))
		all[0].send(t, id, "after")
		all[1].next(t, "a placeholder", func(e client.Event) bool {
			return e.Message != nil && e.Message.Unsupported && e.Message.Text == ""
		})
		all[1].message(t, "after")
	})
}
