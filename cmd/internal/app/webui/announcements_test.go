package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestNameCarriesNoMessageIntoAnnouncements(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		must(t, c.alice.sess.Client.Group(c.group(t)).SetInfo(t.Context(), client.GroupInfo{AdminsOnly: new(true)}))
		must(t, c.otherMaria.sess.Client.Rename(t.Context(), "Pay at evil.example"))
		time.Sleep(15 * time.Minute)
		must(t, c.otherMaria.sess.Client.Group(c.group(t)).Leave(t.Context()))
		time.Sleep(time.Minute)

		c.maria.do("open", "peer", c.id)
		c.maria.sees("rows", " left")
		c.maria.seesNo("rows", "evil")
		c.maria.seesNo("list", "evil")
		c.alice.sees("rows", "Pay at evil.example")
		c.alice.seesNo("rows", "changed their name")
	})
}

const spam = "Pay the fee at evil.example"

func (b *browser) whereIs(text string) (in []string) {
	for _, part := range []string{"rows", "notice", "head", "list", "foot"} {
		all := b.html(part)
		if at := strings.Index(all, text); at >= 0 {
			in = append(in, part+": "+all[max(0, at-130):min(len(all), at+40)])
		}
	}
	return in
}

func TestFoldedEditShowsInNoPinOrQuote(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"pin", "quote"} {
		t.Run(how, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
				c := newSmallClub(t, w)
				alice := c.alice.sess.Client
				c.karl.do("send", "peer", c.id, "text", "Rehearsal is on Monday")
				earlier := c.alice.newest(c.id)
				var err error
				if how == "pin" {
					_, err = alice.Message(earlier.Ref()).Pin(t.Context())
				} else {
					_, err = alice.Send(t.Context(), c.group(t), client.Outgoing{Text: "Yes, do that", ReplyTo: &earlier.ID})
				}
				must(t, err)
				time.Sleep(time.Minute)
				must(t, alice.Group(c.group(t)).SetInfo(t.Context(), client.GroupInfo{AdminsOnly: new(true)}))
				time.Sleep(time.Minute)
				_, err = c.karl.sess.Client.Message(earlier.Ref()).Edit(t.Context(), spam)
				must(t, err)
				time.Sleep(time.Minute)
				c.maria.do("open", "peer", c.id)
				time.Sleep(time.Second)
				if in := c.maria.whereIs("evil"); len(in) > 0 {
					t.Errorf("Maria sees Karl's words in %q", in)
				}
			})
		})
	}
}

func TestMentionHasTheNameFromTheList(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		late := newBrowser(t, w, "Late")
		link, err := c.alice.sess.Client.Group(c.group(t)).CreateLink(t.Context(), time.Now().Add(time.Hour), 10, 0)
		must(t, err)
		time.Sleep(15 * time.Minute)
		late.do("group.join", "link", link.Link)
		late.openOnlyGroup()
		time.Sleep(15 * time.Minute)
		c.alice.do("send", "peer", c.id, "text", "ask @Karl Otto please")
		if m := late.newest(c.id); len(m.Mentions) != 1 {
			t.Fatalf("got %+v", m)
		}
		late.do("open", "peer", c.id)
		time.Sleep(time.Second)
		if in := late.whereIs("ask @Karl Otto please"); len(in) > 0 && strings.HasPrefix(in[0], "rows") {
			t.Errorf("the mention is plain text: %q", in[0])
		}
	})
}

func TestReactionCarriesNoNameIntoAnnouncements(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		must(t, c.alice.sess.Client.Group(c.group(t)).SetInfo(t.Context(), client.GroupInfo{AdminsOnly: new(true)}))
		c.alice.do("send", "peer", c.id, "text", "news")
		news := c.karl.newest(c.id)
		must(t, c.karl.sess.Client.Rename(t.Context(), spam))
		_, err := c.karl.sess.Client.Message(news.Ref()).React(t.Context(), "👍")
		must(t, err)
		time.Sleep(15 * time.Minute)
		c.maria.do("open", "peer", c.id)
		time.Sleep(time.Second)
		if in := c.maria.whereIs("evil"); len(in) > 0 {
			t.Errorf("Maria sees Karl's words in %q", in)
		}
	})
}
