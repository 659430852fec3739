package webui

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestArrivingMessageRendersOnlyWhatItChanges(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		for i := range 5 {
			c.alice.do("group.create", "name", fmt.Sprint("Team ", i))
			c.karl.do("send", "peer", c.id, "text", fmt.Sprint("news ", i))
		}
		c.alice.do("open", "peer", c.id)
		time.Sleep(5 * time.Minute)
		c.alice.awaitFullRedraw()

		// Marks survive only in what is neither read nor rendered again.
		const markedSum, markedText = 1, "marked"
		var group *client.Group
		c.alice.inTab(func(p *page) {
			group = p.tab.cache.group
			for i := range p.tab.cache.conversations {
				p.tab.cache.conversations[i].LastText = markedText
			}
			for _, container := range []string{"rows", "list"} {
				for i := range p.tab.sent[container] {
					p.tab.sent[container][i].sum = markedSum
				}
			}
		})
		c.karl.do("send", "peer", c.id, "text", "the latest")
		c.alice.sees("rows", "the latest")
		c.alice.do("read", "peer", c.id)
		c.alice.inTab(func(p *page) {
			if p.tab.cache.group != group {
				t.Error("got the group read again, want the cached one")
			}
			read := slices.DeleteFunc(slices.Clone(p.tab.cache.conversations),
				func(v client.Conversation) bool { return v.LastText == markedText })
			if len(read) != 1 {
				t.Errorf("got %d of %d conversations read again, want 1", len(read), len(p.tab.cache.conversations))
			}
			// The message before the new one is no longer the last of its author's burst.
			for container, most := range map[string]int{"rows": 2, "list": 1} {
				rendered := slices.DeleteFunc(slices.Clone(p.tab.sent[container]), func(f sentFragment) bool {
					_, comparable := p.tab.cache.drawn[container][f.key]
					return !comparable || f.sum == markedSum
				})
				if len(rendered) == 0 || len(rendered) > most {
					t.Errorf("%s: got %d of %d rendered, want 1 to %d", container, len(rendered), len(p.tab.sent[container]), most)
				}
			}
		})
	})
}

func TestClockReadsOnlyTheShownConversations(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.alice.do("send", "peer", c.karl.id(), "text", "hello")
		must(t, c.alice.sess.Client.Conversation(c.group(t)).Archive(t.Context()))
		c.alice.do("open", "peer", c.karl.id())
		time.Sleep(5 * time.Minute)
		c.alice.awaitFullRedraw()

		const marked = "marked"
		c.alice.inTab(func(p *page) {
			for i := range p.tab.cache.conversations {
				p.tab.cache.conversations[i].LastText = marked
			}
			p.tab.cache.rows[c.karl.id()] = listRow{When: marked}
		})
		c.alice.awaitFullRedraw()
		c.alice.inTab(func(p *page) {
			if p.tab.cache.rows[c.karl.id()].When == marked {
				t.Error("got the cached time of a row, want it formatted again")
			}
			if len(p.tab.cache.conversations) < 2 {
				t.Errorf("got %d conversations, want a shown and an archived one", len(p.tab.cache.conversations))
			}
			for _, v := range p.tab.cache.conversations {
				if read := v.LastText != marked; read == v.Archived {
					t.Errorf("%s, archived %v: got read again %v, want %v", v.Name, v.Archived, read, !read)
				}
			}
		})
	})
}

// awaitFullRedraw returns just after the clock has redrawn the page, which leaves a test most of a minute.
func (b *browser) awaitFullRedraw() {
	const mark = "mark"
	b.inTab(func(p *page) { p.tab.cache.drawn[mark] = nil })
	for marked := true; marked; {
		b.inTab(func(p *page) { _, marked = p.tab.cache.drawn[mark] })
	}
}

// shown returns the content of all containers.
func (b *browser) shown() map[string]string {
	b.mu.Lock()
	names := slices.Collect(maps.Keys(b.containers))
	b.mu.Unlock()
	all := map[string]string{}
	for _, name := range names {
		all[name] = b.html(name)
	}
	return all
}

func TestCachedPageEqualsOneThatIsReadAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		alice, karl := c.alice, c.karl
		karl.do("write", "name", alice.id())
		step := func(b *browser, action string, pairs ...string) {
			t.Helper()
			b.do(action, pairs...)
			time.Sleep(3 * time.Second)
			cached := alice.shown()
			alice.srv.redraw()
			time.Sleep(time.Millisecond)
			for container, want := range alice.shown() {
				if cached[container] != want {
					t.Errorf("%s after %s %q: got %s, want %s", container, action, pairs, cached[container], want)
				}
			}
		}
		step(karl, "send", "peer", c.id, "text", "first")
		sent := karl.newest(c.id)
		first := sent.Ref().String()
		step(c.maria, "send", "peer", c.id, "text", "a reply", "reply", first)
		step(karl, "send", "peer", c.id, "text", "edited", "edit", first)
		step(c.maria, "react", "message", first, "emoji", "👍")
		step(karl, "typing", "peer", alice.id())
		step(karl, "send", "peer", alice.id(), "text", "in private")
		step(c.maria, "send", "peer", alice.id(), "text", "a request")
		step(alice, "read", "peer", c.id)
		step(alice, "draft", "peer", karl.id(), "text", "not yet")
		step(alice, "send", "peer", c.id, "text", "mine")
		step(c.maria, "rename", "name", "Mary")
		step(c.maria, "send", "peer", c.id, "text", "renamed")
		step(karl, "delete", "message", first, "everyone", "1")
		step(c.otherMaria, "group.leave", "group", c.id)
		step(alice, "open", "peer", karl.id())
		step(alice, "search", "text", "mine")
		step(alice, "search", "text", "")

		// A command changes the profile without an action of the page.
		group := alice.sess.Client.Conversation(c.group(t))
		must(t, group.Pin(t.Context()))
		step(alice, "used")
		must(t, group.Hide(t.Context()))
		step(alice, "used")
		step(karl, "send", "peer", c.id, "text", "it is back")
		must(t, group.Archive(t.Context()))
		step(alice, "used")
	})
}

func TestListShowsTheEndOfAMuteWithTheHead(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.alice.awaitFullRedraw()
		must(t, c.alice.sess.Client.Conversation(c.group(t)).Mute(t.Context(), time.Now().Add(5*time.Second)))
		c.alice.sees("list", "#i-mute")
		time.Sleep(5 * time.Second)
		c.alice.do("open", "peer", c.id)
		for _, container := range []string{"head", "list"} {
			if got := c.alice.html(container); strings.Contains(got, "#i-mute") {
				t.Errorf("%s: got %s, want no sign of the mute", container, got)
			}
		}
	})
}

func TestListShowsTheDraftOfAnotherTab(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.alice.awaitFullRedraw()
		other := &browser{t: t, requests: make(chan []byte, 1), closed: c.alice.closed, containers: map[string]sessionapi.PagePatch{}}
		go c.alice.srv.ServePage(other)
		other.do("") // the greeting
		other.do("draft", "peer", c.karl.id(), "text", "not yet")
		c.alice.do("open", "peer", c.id)
		if got := c.alice.html("list"); !strings.Contains(got, "not yet") {
			t.Errorf("got %s, want the draft", got)
		}
	})
}
