package stories

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// cards is what the browser of a closed phone has stored.
type cards []client.WebPushCard

func cardsOf(t *testing.T, c *client.Client) (all cards) {
	t.Helper()
	legend, err := c.WebPush().Legend(t.Context())
	must(t, "get the legend", err)
	for _, m := range legend.Mailboxes {
		card, err := c.WebPush().Card(t.Context(), m)
		must(t, "get a card", err)
		all = append(all, card)
	}
	return all
}

// read returns the signer and the text of a note, as far as any key shows them.
func (all cards) read(m pushtest.Mark) (writer ident.AccountID, text string) {
	for _, card := range all {
		for _, w := range card.Writers {
			if m.SignedBy(w.Key, w.Signing) {
				writer = w.Account
			}
		}
		for _, days := range card.Keys {
			for _, key := range days {
				if p, ok := m.Open(key); ok {
					text = p.Text
				}
			}
		}
	}
	return writer, text
}

func (w *pushWorld) withPreviews(t *testing.T, d *device) *phone {
	t.Helper()
	p := w.subscribe(t, d, pushtest.Google)
	must(t, "turn previews on", errors.Join(p.WebPush().SetPreviews(t.Context(), true), p.Flush(patient(t))))
	return p
}

// putAway closes the app, and returns what its browser keeps.
func (p *phone) putAway(t *testing.T) cards {
	t.Helper()
	time.Sleep(time.Minute)
	all := cardsOf(t, p.Client)
	p.close()
	return all
}

// shows checks the one notification that arrives. writer is nil unless a member is to be named.
func (p *phone) shows(t *testing.T, all cards, writer *device, text string) {
	t.Helper()
	time.Sleep(notifiedWithin)
	messages := p.browser.Take()
	if len(messages) != 1 {
		t.Fatalf("%q: got %d push messages, want 1", text, len(messages))
	}
	payload, err := messages[0].Decode()
	must(t, "decode the payload", err)
	var want ident.AccountID
	if writer != nil {
		want = writer.id()
	}
	if gotWriter, got := all.read(payload.Marks[0]); gotWriter != want || got != text {
		t.Errorf("got %q from %s, want %q from %s", got, gotWriter.Short(), text, want.Short())
	}
}

func (d *device) says(t *testing.T, to ident.Peer, m client.Outgoing) client.Sent {
	t.Helper()
	s, err := d.Send(patient(t), to, m)
	must(t, "send "+m.Text, err)
	d.stored(t, s)
	return s
}

// A recorder keeps all requests that a node sees.
type recorder struct {
	mu       sync.Mutex
	requests [][]byte
	stores   []envelope.Store // those with a tag
}

func (r *recorder) cluster() node.EmbeddedConfig {
	return node.EmbeddedConfig{Nodes: 1, Storage: intercept(func(req *envelope.Request) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.requests = append(r.requests, req.Encode())
		for _, op := range req.Ops {
			if put, ok := op.(envelope.Store); ok && put.Wake != nil {
				put.Note = bytes.Clone(put.Note)
				r.stores = append(r.stores, put)
			}
		}
		return false
	})}
}

func (r *recorder) lastMark() pushtest.Mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	put := r.stores[len(r.stores)-1]
	return pushtest.Mark{Tag: put.Wake[:pushwire.SenderTagSize], Note: put.Note}
}

func TestClosedPhoneReadsWritersAndTextsThatNodesCannot(t *testing.T) {
	var seen recorder
	pushStory(t, seen.cluster(), func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "Alexandrina"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		p := w.withPreviews(t, bob)
		tablet := w.withPreviews(t, bob.join(t, w.World, "tablet"))
		onTablet, onPhone := tablet.putAway(t), p.putAway(t)

		const secret = "the hall is locked"
		alice.says(t, p.account, client.Outgoing{Text: secret})
		p.shows(t, onPhone, nil, secret)
		tablet.shows(t, onTablet, nil, secret)
		alice.says(t, g, client.Outgoing{Text: secret + strings.Repeat("ü", 100)})
		p.shows(t, onPhone, alice, secret+strings.Repeat("ü", 45)+"…")
		alice.says(t, g, client.Outgoing{Text: "it was ||" + secret + "||"})
		p.shows(t, onPhone, alice, "it was ▒▒▒▒")
		for to, writer := range map[ident.Peer]*device{g: alice, p.account: nil} {
			alice.says(t, to, client.Outgoing{Text: secret, Expire: &client.Timer{After: time.Hour}})
			p.shows(t, onPhone, writer, "")
		}
		create(t, w.World, "stranger").says(t, p.account, client.Outgoing{Text: secret})
		p.shows(t, onPhone, nil, "")

		p.reopen(t)
		must(t, "turn previews off", p.WebPush().SetPreviews(t.Context(), false))
		onPhone = p.putAway(t)
		tablet.browser.Take()
		alice.says(t, g, client.Outgoing{Text: secret})
		p.shows(t, onPhone, alice, "")
		alice.says(t, p.account, client.Outgoing{Text: secret})
		p.shows(t, onPhone, nil, "")

		// A push node sees the notes and the payloads that it makes of them. A push service sees those encrypted.
		all := seen.requests
		for _, m := range tablet.browser.Take() {
			all = append(all, m.Payload)
		}
		for _, b := range all {
			if bytes.Contains(b, []byte("hall is")) || bytes.Contains(b, []byte("Alexandrina")) {
				t.Fatalf("a node has seen %q", b)
			}
		}
		if slices.ContainsFunc(seen.stores, func(put envelope.Store) bool { return len(put.Note) != envelope.NoteSize }) {
			t.Error("a node can tell by its size whether a note has a preview")
		}
	})
}

func TestMentionsAndRepliesPassAMuteOnAClosedPhone(t *testing.T) {
	testenv.Extended(t)
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupOwnKeys} {
		t.Run(string(form), func(t *testing.T) {
			pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) { mentionsPassAMute(t, w, form) })
		})
	}
}

func mentionsPassAMute(t *testing.T, w *pushWorld, form client.GroupForm) {
	ctx := t.Context()
	alice, carol, laptop := create(t, w.World, "alice"), create(t, w.World, "carol"), create(t, w.World, "laptop")
	befriend(t, alice, laptop)
	befriend(t, alice, carol)
	g := alice.invites(t, form, laptop, carol)
	laptop.sees(t, g, "in", joined(3))
	carol.sees(t, g, "in", joined(3))
	own := laptop.says(t, g, client.Outgoing{Text: "who has the key?"})
	p := w.subscribe(t, laptop.join(t, w.World, "phone"), pushtest.Apple)
	p.close()
	does := func(what string, err error) {
		t.Helper()
		must(t, what, errors.Join(err, laptop.Flush(ctx)))
	}
	check := func(from *device, m client.Outgoing, passes bool) {
		t.Helper()
		from.says(t, g, m)
		got := laptop.gets(t, m.Text)
		v, err := laptop.Conversation(g).Get(ctx)
		must(t, "get the conversation", err)
		if v.Silences(&got, time.Now()) == passes {
			t.Errorf("%s: on the laptop it passes the mute: %t, want %t", m.Text, !passes, passes)
		}
		if passes {
			p.notified(t, m.Text, "message")
		} else {
			p.notified(t, m.Text)
		}
	}
	named := []ident.AccountID{alice.id(), alice.id(), p.account}

	does("mute", laptop.Conversation(g).Mute(ctx, client.Forever()))
	check(carol, client.Outgoing{Text: "plain"}, false)
	check(carol, client.Outgoing{Text: "to another", Mentions: named[:1]}, false)
	check(carol, client.Outgoing{Text: "mention", Mentions: named}, true)
	check(carol, client.Outgoing{Text: "reply", ReplyTo: &own.ID}, true)
	check(alice, client.Outgoing{Text: "@all by an admin", MentionAll: true}, true)
	check(carol, client.Outgoing{Text: "@all by a member", MentionAll: true}, false)
	if v, _ := laptop.Conversation(g).Get(ctx); v.Mentions != 3 {
		t.Errorf("got %d mentions, want 3", v.Mentions)
	}
	must(t, "promote", alice.Group(g).SetRole(patient(t), carol.id(), client.RoleModerator))
	carol.sees(t, g, "moderator", client.Group.Moderates)
	check(carol, client.Outgoing{Text: "@all by a moderator", MentionAll: true}, true)

	does("block", laptop.Contact(carol.id()).Block(ctx))
	carol.says(t, g, client.Outgoing{Text: "blocked", Mentions: named, MentionAll: true})
	p.notified(t, "blocked")

	does("mute", laptop.Conversation(g).MuteWithMentions(ctx, client.Forever()))
	check(alice, client.Outgoing{Text: "muted too", Mentions: named, MentionAll: true}, false)
}

func TestRemovalOfADeviceEndsItsPreviews(t *testing.T) {
	testenv.Extended(t)
	var seen recorder
	pushStory(t, seen.cluster(), func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		stolen := alice.join(t, w.World, "stolen")
		p := w.withPreviews(t, bob.join(t, w.World, "phone"))
		before := p.putAway(t)
		stolen.says(t, p.account, client.Outgoing{Text: "before"})
		p.shows(t, before, nil, "before")
		old := seen.lastMark()
		revoke := func(by, d *device) {
			t.Helper()
			must(t, "revoke", errors.Join(by.Device(d.Account().Device).Revoke(patient(t)), by.Flush(patient(t))))
			time.Sleep(time.Minute)
		}

		revoke(alice, stolen)
		p.reopen(t)
		after := p.putAway(t)
		if _, text := after.read(old); text != "" {
			t.Error("the phone still accepts the key that Alice's removed device has")
		}
		alice.says(t, p.account, client.Outgoing{Text: "after"})
		p.shows(t, after, nil, "after")

		p.reopen(t)
		p.close()
		revoke(bob, p.device)
		alice.says(t, p.account, client.Outgoing{Text: "private"})
		if _, text := after.read(seen.lastMark()); text != "" {
			t.Error("Bob's removed phone can read a later preview")
		}
	})
}
