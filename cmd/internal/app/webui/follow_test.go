package webui

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// offerOf returns a device link of b's account, and a function that returns the device that has opened it, if any.
func offerOf(b *browser) (link string, opened func() (client.WaitingDevice, bool)) {
	link, err := b.sess.Client.NewDeviceLink(b.t.Context())
	must(b.t, err)
	return link, func() (client.WaitingDevice, bool) {
		ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
		defer cancel()
		d, err := b.sess.Client.AwaitDevice(ctx, link)
		return d, err == nil
	}
}

func TestDeviceLinkNeedsConsent(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		author, fresh := newBrowser(t, w, "Alice"), newBrowser(t, w, "")
		link, opened := offerOf(author)
		other, _ := offerOf(author)
		for _, action := range []string{"follow", "start.cluster"} {
			for _, form := range []string{link, directory.WebLink("https://club.example", link)} {
				fresh.do(action, "link", form)
				fresh.sees("start", "They can then read everything")
				fresh.do("start.step", "name", "cluster")
				fresh.sees("start", "Invitation link")
			}
		}
		fresh.do("start.pair", "link", link) // it was declined
		fresh.do("follow", "link", link)
		fresh.do("follow", "link", other) // must not replace the link under the user's eyes
		fresh.do("start.pair", "link", other)
		if _, sent := opened(); sent {
			t.Error("the device was offered without consent")
		}
		if left, _ := os.ReadDir(fresh.sess.Home); len(left) > 0 {
			t.Errorf("got the files %v without consent", left)
		}

		fresh.do("start.pair", "link", link)
		fresh.sees("start", "Confirm on your other device")
		fresh.do("follow", "link", w.ClusterFile().Link().String()) // must not end the wait
		d, _ := opened()
		_, err := author.sess.Client.LinkDevice(t.Context(), d.Invitation)
		must(t, err)
		fresh.sees("side", "Chats")
	})
}

func TestWithdrawnDeviceLinkCannotBeAnswered(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		mallory, fresh := newBrowser(t, w, "Mallory"), newBrowser(t, w, "")
		link, opened := offerOf(mallory)
		fresh.do("follow", "link", link)
		fresh.do("start.pair", "link", link)
		d, _ := opened()
		fresh.do("start.step", "name", "cluster")
		_, err := mallory.sess.Client.LinkDevice(t.Context(), d.Invitation)
		must(t, err)

		fresh.do("follow", "link", w.ClusterFile().Link().String())
		fresh.do("start.link")
		time.Sleep(10 * time.Second)
		fresh.sees("start", "Link this device")
	})
}

func TestInvitationSaysWhoBecomesAContact(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		must(t, w.SetLimit(t.Context(), "user-invites", 1))
		alice, fresh := newBrowser(t, w, "Alice"), newBrowser(t, w, "")
		invitation, err := alice.sess.Client.Invite(t.Context(), client.InviteOptions{})
		must(t, err)
		fresh.do("follow", "link", invitation.Link)
		fresh.sees("start", "becomes your contact")
		if left, _ := os.ReadDir(fresh.sess.Home); len(left) > 0 {
			t.Errorf("got the files %v without consent", left)
		}
		fresh.do("follow", "link", w.ClusterFile().Link().String()) // must not replace the invitation
		fresh.do("start.create", "name", "Bob")
		fresh.sees("start", "Save your recovery phrase")
		if contacts, _ := fresh.sess.Client.Contacts(t.Context()); len(contacts) != 1 {
			t.Errorf("got %d contacts, want the inviter", len(contacts))
		}
	})
}

func TestLinksAskAnExistingAccount(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := newBrowser(t, w, "Alice"), newBrowser(t, w, "Bob")
		bob.do("group.create", "name", "Walkers", "public", "1")
		bob.sees("head", "Walkers")
		groups, err := bob.sess.Client.Groups(t.Context())
		must(t, err)
		made, err := bob.sess.Client.Group(groups[0].ID).CreateLink(t.Context(), time.Now().Add(time.Hour), 1, 0)
		must(t, err)
		groupLink := made.Link
		deviceLink, opened := offerOf(bob)
		count := func() int {
			contacts, _ := alice.sess.Client.Contacts(t.Context())
			groups, _ := alice.sess.Client.Groups(t.Context())
			return len(contacts) + len(groups)
		}

		questions := map[string]string{groupLink: "Join this group?", "starling:" + bob.id(): "Start a chat?",
			deviceLink: "", w.ClusterFile().Link().String(): ""}
		for link, question := range questions {
			for _, form := range []string{link, directory.WebLink("https://club.example", link)} {
				for action, field := range map[string]string{"follow": "link", "write": "name"} {
					alice.do(action, field, form, "close", "1")
					alice.sees("dialog", question)
					alice.do("dialog")
				}
			}
		}
		if _, sent := opened(); sent || count() != 0 {
			t.Fatalf("without consent: device offered %t, %d contacts and groups", sent, count())
		}
		alice.do("link.accept", "link", "starling:"+bob.id())
		alice.do("link.accept", "link", groupLink)
		alice.sees("head", "Walkers")
		if got := count(); got != 2 {
			t.Errorf("got %d contacts and groups, want one of each", got)
		}
	})
}
