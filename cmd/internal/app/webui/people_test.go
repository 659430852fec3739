package webui

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/locale"
)

// section returns the part of the list below a heading.
func (b *browser) section(heading string) string {
	_, below, _ := strings.Cut(b.html("list"), `class="heading">`+heading+"</h2>")
	below, _, _ = strings.Cut(below, "<h2")
	return below
}

func (b *browser) isContactOf(other *browser) bool {
	c, _ := other.sess.Client.Contact(b.sess.Client.Account().ID).Get(b.t.Context())
	return c.Approved
}

func TestPeopleAreFoundByAnyPartOfTheirName(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		must(t, c.maria.sess.Client.Rename(t.Context(), "Anna Müller"))
		c.maria.do("send", "peer", c.id, "text", "hello")
		c.alice.newest(c.id)
		c.alice.do("conv.delete", "peer", c.karl.id())
		stranger := newBrowser(t, w, "Otto Muller")
		stranger.do("send", "peer", c.alice.id(), "text", "hi")
		c.alice.newest(stranger.id())

		c.alice.do("search", "text", "MULL")
		if got := c.alice.section("In your groups"); !strings.Contains(got, c.maria.id()) || !strings.Contains(got, "Choir") {
			t.Errorf("got the members %s, want Anna and her group", got)
		}
		c.alice.do("search", "text", "otto")
		if got := c.alice.section("Conversations") + c.alice.section("Contacts"); !strings.Contains(got, c.karl.id()) ||
			strings.Contains(got, stranger.id()) {
			t.Errorf("got the contacts %s, want Karl without the stranger", got)
		}
		if got := c.alice.section("Message requests"); !strings.Contains(got, stranger.id()) {
			t.Errorf("got the requests %s, want the stranger", got)
		}

		for _, dialog := range []string{"new", "group-new"} {
			c.alice.do("dialog", "name", dialog)
			c.alice.sees("dialog", `data-words="Anna Müller`)
			c.alice.seesNo("dialog", stranger.id())
		}
		c.alice.do("dialog", "name", "group-add")
		c.alice.seesNo("dialog", c.maria.id())

		c.alice.do("write", "name", "anna")
		c.alice.sees("dialog", "Not a contact")
		if c.maria.isContactOf(c.alice) {
			t.Error("a member has become a contact by a name that was typed")
		}
		c.alice.do("write", "name", c.maria.id())
		c.alice.sees("head", "Anna Müller")
	})
}

func TestMembersNameNeverPassesForAContacts(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		must(t, c.maria.sess.Client.Rename(t.Context(), "Grumpy"))
		c.maria.do("send", "peer", c.id, "text", "hello")
		c.alice.newest(c.id)
		c.alice.do("search", "text", "grumpy")
		if got := c.alice.section("In your groups"); !strings.Contains(got, c.maria.id()[:10]+"…") {
			t.Errorf("got the members %s, want the namesake with her ID", got)
		}
		c.alice.do("write", "name", "grum")
		if got := c.alice.take("done"); !strings.Contains(got, "Several people match") {
			t.Errorf("a part of both names: got %q, want to be asked to choose", got)
		}
		c.alice.do("write", "name", "grumpy")
		c.alice.inTab(func(p *page) {
			if p.Conversation != c.karl.id() {
				t.Errorf("the whole name has opened %s, want the contact %s", p.Conversation, c.karl.id())
			}
		})
	})
}

func TestPrivateReplyQuotesOnlyItsRecipient(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.maria.do("send", "peer", c.id, "text", "Who has a car?")
		question := c.alice.newest(c.id)
		c.alice.sees("rows", " private")
		c.alice.do("reply.private", "message", question.Ref().String())
		c.alice.sees("foot", "Who has a car?")
		if c.maria.isContactOf(c.alice) {
			t.Error("the author has become a contact before the reply was sent")
		}
		c.alice.do("send", "peer", c.maria.id(), "text", "I do", "reply", question.Ref().String())
		c.maria.do("open", "peer", c.alice.id())
		for _, b := range []*browser{c.alice, c.maria} {
			b.sees("rows", "Who has a car?")
			b.sees("rows", `data-do="open" data-peer="`+c.id)
		}
		if got := c.karl.newest(c.id); got.ID != question.ID {
			t.Errorf("the group has got %q", got.Text)
		}
		_, err := c.alice.sess.Client.Send(t.Context(), c.karl.sess.Client.Account().ID,
			client.Outgoing{Text: "look", ReplyTo: &question.ID, ReplyToAuthor: &question.From})
		if !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a reply to somebody else: got %v, want not found", err)
		}

		c.maria.do("delete", "message", question.Ref().String(), "for_everyone", "1")
		time.Sleep(3 * time.Second)
		c.alice.seesNo("rows", "Who has a car?")
	})
}

func TestDirectChatHasPinsAndNamesTheSendersOfFiles(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		_, err := bob.sess.Client.Send(t.Context(), alice.sess.Client.Account().ID,
			client.Outgoing{Files: []client.File{{Name: "notes.txt", Size: 1, Data: strings.NewReader("a")}}})
		must(t, err)
		m := alice.newest(bob.id())
		alice.do("open", "peer", bob.id())
		alice.sees("rows", " pin")
		alice.do("message.pin", "message", m.Ref().String())
		alice.sees("rows", " pin pinned")
		alice.do("panel", "name", "files")
		alice.sees("details", "<bdi>Bob Smith</bdi> ·")
		alice.sees("details", fmt.Sprintf(`data-at="%d"`, m.Seq))
	})
}

func TestLinkToSeveralGroupsCanBringTheirLastTwoWeeks(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := newBrowser(t, w, "Alice"), newBrowser(t, w, "Bob")
		news, _ := alice.invitesToNewGroup("News")
		chat, _ := alice.invitesToNewGroup("Chat")
		alice.do("send", "peer", news, "text", "welcome")
		alice.do("invite")
		alice.sees("dialog", `name="history"`)
		alice.do("invite.create", "uses", "1", "history", "14") // no group is ticked
		alice.do("invite.create", "groups", news, "groups", chat, "uses", "1", "history", "14")
		_, link, _ := strings.Cut(alice.html("dialog"), "<code>")
		link, _, _ = strings.Cut(link, "</code>")
		bob.do("cluster.use", "link", link)
		time.Sleep(time.Minute)
		bob.do("open", "peer", news)
		bob.sees("rows", "welcome")
	})
}

func TestReviewBeginsWithWhatGivesAccess(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		laptop := newBrowser(t, w, "Alice")
		phone := laptop.linkNew(w)
		for i := range maxUnfolded + 1 {
			phone.do("write", "name", newBrowser(t, w, fmt.Sprint("Friend ", i)).id())
		}
		_, err := phone.sess.Client.Schedule(t.Context(), phone.sess.Client.Account().ID, client.Outgoing{Text: "pay me"},
			time.Now().Add(time.Hour))
		must(t, err)
		time.Sleep(time.Minute)
		laptop.do("device.revoke", "device", phone.device())
		time.Sleep(time.Minute)
		laptop.do("page", "name", "devices")
		open, folded, _ := strings.Cut(laptop.html("page"), `<details class="roll"`)
		const contact = "removed a contact"
		if !strings.Contains(open, "pay me") || strings.Contains(open, contact) || !strings.Contains(folded, contact+"<small>4") {
			t.Errorf("got %s and then, folded, %s; want the scheduled message first, and the contacts folded", open, folded)
		}
	})
}

func TestListOfPinsMarksWhatAnAdminHasPassedOn(t *testing.T) {
	var html strings.Builder
	pins := map[string]any{"Pinned": []map[string]string{{"Author": "Bob", "Summary": "welcome", "PassedOn": "Alice"}}}
	must(t, templates(locale.Find("en")).ExecuteTemplate(&html, "dialog-pinned", pins))
	if got := html.String(); !strings.Contains(got, "Passed on by") || !strings.Contains(got, "Alice") {
		t.Errorf("got %s, want the message marked as Alice's word", got)
	}
}
