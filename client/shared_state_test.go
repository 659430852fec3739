package client_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// checkedStatus returns a device's status, after comparing its cached digests with those of the whole state.
func checkedStatus(t *testing.T, c *client.Client) client.SyncStatus {
	t.Helper()
	status, err := c.SyncStatus(t.Context())
	must(t, err)
	state, err := c.SharedState(t.Context())
	must(t, err)
	if !maps.Equal(status.Digests, state.Digests()) {
		t.Errorf("got the digests %v, want those of the state: %v", status.Digests, state.Digests())
	}
	return status
}

// differingParts returns the parts whose digests differ between two devices.
func differingParts(t *testing.T, a, b *client.Client) (parts []string) {
	t.Helper()
	first, second := checkedStatus(t, a), checkedStatus(t, b)
	for _, part := range slices.Sorted(maps.Keys(first.Digests)) {
		if first.Digests[part] != second.Digests[part] {
			parts = append(parts, part)
		}
	}
	if (first.Digest == second.Digest) != (len(parts) == 0) {
		t.Errorf("got the digests %s and %s, although the parts that differ are %q", first.Digest, second.Digest, parts)
	}
	return parts
}

func wantAgreement(t *testing.T, when string, a, b *device) {
	t.Helper()
	time.Sleep(2 * time.Second)
	first, err := a.SharedState(t.Context())
	must(t, err)
	second, err := b.SharedState(t.Context())
	must(t, err)
	if parts := differingParts(t, a.Client, b.Client); len(parts) > 0 {
		t.Fatalf("%s: the devices differ in %q: %q", when, parts, first.Diff(second))
	}
}

func TestDigestsShowWhereDevicesDiffer(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		ctx := t.Context()
		phone, words := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		_, err := phone.AddContact(ctx, bob.id(), "bob")
		must(t, err)
		_, err = bob.AddContact(ctx, phone.id(), "alice")
		must(t, err)
		own := phone.Message(client.Ref{Author: phone.id(), ID: phone.send(t, bob.id(), "before the link").ID})
		laptop := link(t, cluster, phone, words, "laptop")
		wantAgreement(t, "after the link", phone, laptop)

		check := func(_ any, err error) { must(t, err) }
		name := "Club"
		var poll client.Sent
		for _, c := range []struct {
			what, part string
			do         func()
		}{
			{"name", "profile", func() { must(t, phone.Rename(ctx, "Alice L.")) }},
			{"nickname", "contacts", func() { must(t, phone.Contact(bob.id()).SetNick(ctx, "Bobby")) }},
			{"setting", "settings", func() { must(t, phone.SetSetting(ctx, "typing", false)) }},
			{"archiving", "conversations", func() { must(t, phone.Conversation(bob.id()).Archive(ctx)) }},
			{"draft", "drafts", func() { must(t, phone.Conversation(bob.id()).SetDraft(ctx, "dear")) }},
			{"label", "devices", func() { check(phone.Device(phone.Account().Device).Rename(ctx, "pocket")) }},
			{"group", "groups", func() { check(phone.CreateGroup(ctx, client.GroupInfo{Name: &name}, client.GroupShared)) }},
			{"scheduling", "scheduled", func() {
				check(phone.Schedule(ctx, bob.id(), client.Outgoing{Text: "later"}, time.Now().Add(time.Hour)))
			}},
			{"incoming message", "messages", func() { bob.send(t, phone.id(), "hello") }},
			{"reading", "conversations", func() { check(phone.Conversation(bob.id()).MarkRead(ctx)) }},
			{"read receipt", "messages", func() { check(bob.Conversation(phone.id()).MarkRead(ctx)) }},
			{"reaction", "messages", func() { check(own.React(ctx, "👍")) }},
			{"edit", "messages", func() { check(own.Edit(ctx, "edited")) }},
			{"pin", "messages", func() { check(own.Pin(ctx)) }},
			{"poll", "messages", func() {
				poll, err = phone.Send(ctx, bob.id(), client.Outgoing{Poll: &client.OutgoingPoll{Question: "When?",
					Options: []string{"now", "later"}}})
				must(t, err)
			}},
			{"vote", "messages", func() { check(bob.Message(client.Ref{Author: phone.id(), ID: poll.ID}).Vote(ctx, 1)) }},
			{"deletion", "messages", func() { check(own.DeleteForEveryone(ctx)) }},
		} {
			laptop.stop()
			off, err := client.Open(laptop.cfg)
			must(t, err)
			c.do()
			time.Sleep(2 * time.Second)
			if got := differingParts(t, phone.Client, off); !slices.Contains(got, c.part) || len(got) > 3 {
				t.Errorf("%s: got differences in %q, want one in %q, and few others", c.what, got, c.part)
			}
			laptop = run(t, off, laptop.cfg)
			wantAgreement(t, c.what, phone, laptop)
		}
	})
}

func TestDigestShowsADifferentTextUnderTheSameID(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		phone, words := create(t, cluster, "Alice")
		must(t, phone.Seed(3, 3, 500))
		laptop := link(t, cluster, phone, words, "laptop")
		laptop.whole(t)
		wantAgreement(t, "after the link", phone, laptop)
		must(t, laptop.Grow(10))
		if got := differingParts(t, phone.Client, laptop.Client); !slices.Equal(got, []string{"messages"}) {
			t.Errorf("got differences in %q, want one in messages", got)
		}
	})
}

func TestDigestFollowsTheWindowAndWorksOnAFullDisk(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		must(t, alice.Seed(3, 3, 2_000)) // one in each minute
		alice.stop()
		off, err := client.Open(alice.cfg)
		must(t, err)
		defer off.Close()
		off.SetStoreHook(func(string) error { return fault.New(fault.Limited, "write store", "the disk is full") })
		uncached := checkedStatus(t, off).Digests["messages"]
		off.SetStoreHook(nil)
		if got := checkedStatus(t, off).Digests["messages"]; got != uncached {
			t.Errorf("got the digest %s, and %s on a full disk", got, uncached)
		}
		time.Sleep(90 * 24 * time.Hour)
		if got := checkedStatus(t, off).Digests["messages"]; got == uncached {
			t.Errorf("got the same digest %s after some messages have left the window", got)
		}
	})
}

// Profiles cache sums of these descriptions, so a change needs a migration that empties the table digest_sums.
func TestDescriptionOfAMessageIsStable(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		ref := client.Ref{Author: alice.id(), ID: alice.send(t, alice.id(), "one").ID}
		_, err := alice.Message(ref).Edit(t.Context(), "two")
		must(t, err)
		m, err := alice.Message(ref).React(t.Context(), "👍")
		must(t, err)
		state, err := alice.SharedState(t.Context())
		must(t, err)
		want := fmt.Sprintf(`"two", %s, edited, reaction "👍" by %s, in %[2]s at %d, number 0`, m.State, alice.id(), m.SentAt.UnixMilli())
		if got := state["messages"][ref.String()]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, want := (client.SharedState{"a": {"b": "c"}}).Digests()["a"], "2976048eb19ff480"; got != want {
			t.Errorf("got the digest %s, want %s", got, want)
		}
	})
}

func TestDigestsIncludeChangesThatAreNotStoredYet(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		phone, words := create(t, cluster, "Alice")
		laptop := link(t, cluster, phone, words, "laptop")
		wantAgreement(t, "after the link", phone, laptop)
		var off []*client.Client
		for i, d := range []*device{phone, laptop} {
			d.stop()
			c, err := client.Open(d.cfg)
			must(t, err)
			defer c.Close()
			// Only the document has the end of a mute.
			must(t, c.Conversation(c.Account().ID).Mute(t.Context(), time.Now().Add(time.Duration(i+1)*time.Hour)))
			off = append(off, c)
		}
		if got := differingParts(t, off[0], off[1]); !slices.Equal(got, []string{"conversations"}) {
			t.Errorf("got differences in %q, want one in conversations", got)
		}
	})
}

func TestDigestsLeaveOutWhatDevicesNeedNotShare(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		ctx := t.Context()
		phone, words := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		_, err := phone.AddContact(ctx, bob.id(), "bob")
		must(t, err)
		bob.send(t, phone.id(), "before the link")
		phone.message(t, "before the link")
		must(t, phone.Conversation(bob.id()).SetDraft(ctx, "dear"))
		time.Sleep(time.Minute)
		phone.KeepHistory(true)
		laptop := link(t, cluster, phone, words, "laptop")
		time.Sleep(time.Minute) // the names of contacts come with the first comparison
		wantAgreement(t, "linked without history", phone, laptop)

		_, err = bob.Send(ctx, phone.id(), client.Outgoing{Text: "file",
			Files: []client.File{{Name: "a.txt", Size: 1, Data: bytes.NewReader([]byte("a"))}}})
		must(t, err)
		m := phone.message(t, "file")
		_, err = phone.SaveAttachment(ctx, m.Attachments[0], t.TempDir())
		must(t, err)
		must(t, phone.Message(m.Ref()).MarkHandedOut(ctx))
		wantAgreement(t, "after a download on one device", phone, laptop)

		laptop.stop()
		off, err := client.Open(laptop.cfg)
		must(t, err)
		defer off.Close()
		bob.send(t, phone.id(), "after the link")
		phone.message(t, "after the link")
		if got := differingParts(t, phone.Client, off); !slices.Contains(got, "messages") {
			t.Errorf("a message after the link: got differences in %q, want one in messages", got)
		}
	})
}

func TestEveryDocumentButHistoriesHasADigest(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		status, err := alice.SyncStatus(t.Context())
		must(t, err)
		for doc := devicesync.Doc(1); doc.String() != "unknown"; doc++ {
			if _, ok := status.Digests[doc.String()]; ok == (doc == devicesync.Histories) {
				t.Errorf("the document %s has a digest: %t", doc, ok)
			}
		}
	})
}
