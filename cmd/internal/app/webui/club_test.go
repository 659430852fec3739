package webui

import (
	"archive/zip"
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A smallClub has Alice as its admin, two Marias, and Karl, whom Alice calls Grumpy. Only Karl is her contact.
type smallClub struct {
	alice, maria, otherMaria, karl *browser
	id                             string
}

func newSmallClub(t *testing.T, w *swarmtest.World) smallClub {
	c := smallClub{alice: newBrowser(t, w, "Alice"), maria: newBrowser(t, w, "Maria"), otherMaria: newBrowser(t, w, "Maria"),
		karl: newBrowser(t, w, "Karl Otto")}
	c.alice.do("group.create", "name", "Choir", "public", "1")
	c.id = c.alice.openOnlyGroup()
	link, err := c.alice.sess.Client.Group(c.group(t)).CreateLink(t.Context(), time.Now().Add(time.Hour), 10, 0)
	must(t, err)
	for _, b := range []*browser{c.maria, c.otherMaria, c.karl} {
		b.do("group.join", "link", link.Link)
		b.openOnlyGroup()
	}
	c.alice.do("write", "name", c.karl.id())
	c.alice.do("nick", "peer", c.karl.id(), "name", "Grumpy")
	c.alice.do("open", "peer", c.id)
	return c
}

func (c smallClub) group(t *testing.T) ident.GroupID {
	id, err := ident.ParseGroupID(c.id)
	must(t, err)
	return id
}

// newest returns the last message of a conversation, once others had time to get it.
func (b *browser) newest(conversation string) client.Message {
	b.t.Helper()
	time.Sleep(10 * time.Second)
	all, err := b.sess.Client.Messages(b.t.Context(), client.Filter{Conversation: conversation, Newest: true, Limit: 1})
	if err != nil || len(all) == 0 {
		b.t.Fatalf("got %d messages, %v", len(all), err)
	}
	return all[0]
}

func TestOthersLearnWhoIsMeantAndNoNickname(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.alice.do("members")
		if got := c.alice.take("members"); !strings.Contains(got, `"label":"Grumpy","name":"Karl Otto"`) {
			t.Errorf("got the suggestions %s, want Karl under his nickname, with his own name to insert", got)
		}
		c.alice.do("send", "peer", c.id, "text", "@Maria and @Grumpy", "mention", c.otherMaria.id())
		for b, meant := range map[*browser]bool{c.maria: false, c.otherMaria: true, c.karl: true} {
			if m := b.newest(c.id); m.Text != "@Maria and @Karl Otto" || m.MentionsMe != meant {
				t.Errorf("got %q, mentioned: %v, want own names and %v", m.Text, m.MentionsMe, meant)
			}
		}
		sent := c.alice.newest(c.id)
		c.alice.do("send", "edit", sent.Ref().String(), "text", "@Maria, not @Grumpy")
		if got := c.karl.newest(c.id).Text; got != "@Maria, not @Karl Otto" {
			t.Errorf("after an edit: got %q", got)
		}

		c.alice.do("poll.create", "peer", c.id, "question", "Should @Grumpy sing?", "option", "yes", "option", "not @Grumpy")
		if poll := c.karl.newest(c.id).Poll; poll.Question != "Should @Karl Otto sing?" || poll.Options[1].Text != "not @Karl Otto" {
			t.Errorf("got the poll %+v, want it with own names", poll)
		}

		// Somebody who guesses a nickname must not learn its bearer from a forward.
		c.maria.do("send", "peer", c.id, "text", "Who is @Grumpy?")
		guess := c.alice.newest(c.id)
		c.alice.do("forward", "message", guess.Ref().String(), "peer", c.id)
		if m := c.maria.newest(c.id); m.Mine || m.Text != guess.Text || len(m.Mentions) > 0 {
			t.Errorf("forwarded: got %q for %v, want it unchanged and for nobody", m.Text, m.Mentions)
		}

		c.karl.do("send", "peer", c.id, "text", "Hello")
		hello := c.alice.newest(c.id)
		c.alice.do("select", "message", hello.Ref().String())
		c.alice.sees("foot", `data-copy="Karl Otto: Hello"`)

		c.alice.do("card.send", "contact", c.karl.id(), "peer", c.id)
		if got, want := c.maria.newest(c.id).Text, "Karl Otto\nstarling:"+c.karl.id(); got != want {
			t.Errorf("card: got %q, want %q", got, want)
		}
		c.maria.sees("rows", `class="preview contact"`)
	})
}

func TestClubShowsWhoIsWho(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		if rows := c.alice.html("rows"); strings.Count(rows, " joined") != 1 || !strings.Contains(rows, "and Grumpy joined") {
			t.Errorf("got %s, want one line for the three who joined", rows)
		}
		c.alice.do("panel", "name", "members")
		for typed, want := range map[string]int{"": 4, "maria": 2, "otto": 1, "GRUMP": 1, c.maria.id()[:10] + "…": 1, "nobody": 0} {
			c.alice.do("members.search", "value", typed)
			if got := strings.Count(c.alice.html("details"), "data-member="); got != want {
				t.Errorf("search for %q: got %d members, want %d", typed, got, want)
			}
		}

		c.alice.do("poll.create", "peer", c.id, "question", "When?", "option", "May", "option", "June")
		poll := c.karl.newest(c.id)
		c.karl.do("poll.vote", "message", poll.Ref().String(), "option", "1")
		c.alice.do("dialog", "name", "votes", "message", poll.Ref().String())
		c.alice.sees("dialog", "<bdi>Not voted</bdi><small>3</small>")
		if _, silent, _ := strings.Cut(c.alice.html("dialog"), "Not voted"); strings.Contains(silent, "Grumpy") {
			t.Errorf("a voter is among those who have not voted: %s", silent)
		}

		c.maria.do("send", "peer", c.karl.id(), "text", "A question")
		c.karl.do("open", "peer", c.maria.id())
		c.karl.sees("foot", "You are both in Choir.")
	})
}

func TestSentencesCountThoseWhomTheyDoNotName(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		bob.do("send", "peer", alice.id(), "text", "hello")
		known := bob.sess.Client.Account().ID
		unknown := []ident.AccountID{{5, 1}, {5, 2}, {5, 3}, {5, 4}}
		alice.inTab(func(p *page) {
			for want, people := range map[string][]ident.AccountID{
				"0501000000…":                 unknown[:1],
				"4 people":                    unknown,
				"Bob Smith and You":           {known, p.me},
				"Bob Smith and 1 other":       {unknown[0], known},
				"Bob Smith, You and 4 others": slices.Concat(unknown, []ident.AccountID{known, p.me}),
			} {
				if got := p.someNames(people); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
		})
	})
}

func TestInviteesAreContactsWithoutEmptyChats(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, carol := newBrowser(t, w, "Alice"), newBrowser(t, w, "")
		_, link := alice.invitesToNewGroup("Walkers")
		carol.do("follow", "link", link)
		carol.do("start.create", "name", "Carol")
		carol.do("setup", "next", "")
		time.Sleep(time.Minute)
		alice.do("dialog", "name", "new")
		alice.sees("dialog", "Carol")
		row := `data-peer="` + carol.id()
		if strings.Contains(alice.html("list"), row) {
			t.Error("the invitee has an empty chat")
		}
		carol.do("send", "peer", alice.id(), "text", "Thanks")
		alice.sees("list", row)
	})
}

func TestSearchOfAChatStepsThroughAllMatches(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice := newBrowser(t, w, "Alice")
		const count = findPage + 2
		for i := range count {
			_, err := alice.sess.Client.Send(t.Context(), alice.sess.Client.Account().ID, client.Outgoing{Text: fmt.Sprint("Café ", i, ".")})
			must(t, err)
		}
		alice.do("open", "peer", alice.id())
		shows := func(number int, count string) {
			t.Helper()
			_, found, _ := strings.Cut(alice.html("rows"), ` found"`)
			found, _, _ = strings.Cut(found, "</article>")
			if want := fmt.Sprint("<mark>Café</mark> ", number, "."); !strings.Contains(found, want) {
				t.Errorf("got %s, want %s", found, want)
			}
			alice.inTab(func(p *page) {
				if got := p.foundState()["count"]; got != count {
					t.Errorf("got %q, want %q", got, count)
				}
			})
		}
		alice.do("find", "text", "cafe")
		shows(count-1, "1 of over 100")
		alice.do("find.step", "newer", "1")
		shows(count-1, "1 of over 100")
		for range count { // one more than there are
			alice.do("find.step")
		}
		shows(0, "102 of 102")

		oldest, err := alice.sess.Client.Messages(t.Context(), client.Filter{Limit: 1})
		must(t, err)
		alice.do("delete", "message", oldest[0].Ref().String())
		alice.do("find.step", "newer", "1")
		shows(1, "101 of 101")
	})
}

func TestAlbumShowsAFewPicturesAndKeepsAll(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		var picture bytes.Buffer
		must(t, png.Encode(&picture, image.NewGray(image.Rect(0, 0, 8, 8))))
		album := client.Outgoing{Text: "The trip ||https://hidden.example|| https://example.org/map"}
		for range 8 {
			album.Files = append(album.Files, client.File{Name: "same.png", Type: "image/png", Size: int64(picture.Len()),
				Data: bytes.NewReader(picture.Bytes()), Media: client.Media{Width: 8, Height: 8, Preview: picture.Bytes()}})
		}
		album.Files = append(album.Files, client.File{Name: "plan.txt", Size: 4, Data: strings.NewReader("plan")})
		_, err := bob.sess.Client.Send(t.Context(), alice.sess.Client.Account().ID, album)
		must(t, err)
		m := alice.newest(bob.id())
		alice.do("open", "peer", bob.id())
		rows := alice.html("rows")
		if strings.Count(rows, `class="picture"`) != albumTiles || !strings.Contains(rows, ">+3<") || !strings.Contains(rows, "plan.txt") {
			t.Errorf("got %s, want five pictures, +3 and the document", rows)
		}

		saved := httptest.NewRecorder()
		alice.inTab(func(p *page) {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.SetPathValue("id", m.Ref().String())
			serveAlbum(p.call, saved, r)
		})
		archive, err := zip.NewReader(bytes.NewReader(saved.Body.Bytes()), int64(saved.Body.Len()))
		if err != nil || len(archive.File) != 9 || archive.File[0].Name == archive.File[1].Name {
			t.Fatalf("Save all: got %+v, %v, want nine files with names of their own", archive, err)
		}

		for tab, want := range map[string][3]int{"media": {8, 0, 0}, "files": {0, 1, 0}, "links": {0, 0, 1}} {
			alice.do("panel", "name", tab)
			shown := alice.html("details")
			got := [3]int{strings.Count(shown, "data-file="), strings.Count(shown, " download>"), strings.Count(shown, "data-link=")}
			if got != want || !strings.Contains(shown, "January 2000") {
				t.Errorf("%s: got %v pictures, files and links, want %v under their month", tab, got, want)
			}
		}

		alice.do("dialog", "name", "viewer", "file", fileID(&m, 6))
		alice.sees("dialog", "The trip")
		alice.sees("dialog", `data-file="7"`)
		alice.do("forward", "message", m.Ref().String(), "file", "7", "peer", alice.id())
		if got := alice.newest(alice.id()); len(got.Attachments) != 1 || got.Text != "" {
			t.Errorf("forwarded from the viewer: got %d files and %q, want the one picture", len(got.Attachments), got.Text)
		}
	})
}

func TestMembersReactButDoNotPostInAnnouncements(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		c.karl.do("send", "peer", c.id, "text", "Too late", "at", "10m")
		c.alice.do("group.posting", "group", c.id, "value", "on")
		c.alice.do("send", "peer", c.id, "text", "Rehearsal at seven")
		news := c.maria.newest(c.id)
		c.maria.sees("rows", "Alice let only admins post")
		c.maria.sees("foot", "Only admins and moderators can post here")
		c.maria.inTab(func(p *page) {
			p.load()
			targets, _ := p.Targets()
			if p.state()["canWrite"] == true || slices.ContainsFunc(targets, func(to person) bool { return to.ID == c.id }) {
				t.Error("a member has a composer, or can forward to the group")
			}
		})
		if shown := c.maria.html("rows") + c.maria.html("head"); strings.Contains(shown, `data-do="reply"`) ||
			strings.Contains(shown, `data-local="call"`) {
			t.Error("a member is offered a reply or a call")
		}
		c.maria.do("react", "message", news.Ref().String(), "emoji", "👍")
		c.alice.sees("rows", "👍")

		time.Sleep(10 * time.Minute)
		c.alice.sees("rows", "Show a message that <bdi>Grumpy</bdi> wrote")
		c.karl.sees("rows", "Folded, because only admins can post")
		if shown := c.alice.html("rows") + c.alice.html("list"); strings.Contains(shown, "Too late") {
			t.Errorf("the folded text is shown: %s", shown)
		}
		c.maria.do("search", "text", "late")
		c.maria.sees("list", "Folded, because only admins can post")
		c.alice.do("unfold", "at", fmt.Sprint(c.alice.newest(c.id).Seq))
		c.alice.sees("rows", "Too late")
	})
}
