package client_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const spam = "Pay the fee at evil.example"

// unasked returns all that a device shows of a group without a request: its row, its open messages and their events.
func (d *device) unasked(t *testing.T, id ident.GroupID, others ...ident.AccountID) string {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{Conversation: id.String()})
	must(t, err)
	renames, err := d.Conversation(id).ContactChanges(t.Context(), others...)
	must(t, err)
	shown := []any{d.conv(t, id), renames}
	for _, m := range all {
		switch {
		case m.Folded:
			shown = append(shown, m.FromName)
		case m.Notice != nil:
			shown = append(shown, m.Text)
		default:
			shown = append(shown, m.Text, m.Reactions, m.Link, m.Attachments, m.Poll)
		}
	}
	events, err := d.Consumer("screen").Read(t.Context(), client.Page{})
	must(t, err)
	for _, e := range events {
		shown = append(shown, e.Text)
		if e.Message != nil && (e.Kind == client.EventMessage || e.Text == client.UpdateEdit) && !e.Message.Folded {
			shown = append(shown, e.Message.Text)
		}
	}
	text, err := json.Marshal(shown)
	must(t, err)
	return string(text)
}

func textBody(text *bodyv1.Text) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}}
}

func claimBody(text *bodyv1.Text) *bodyv1.Body {
	body := textBody(text)
	body.TakeOver = true
	return body
}

func TestMemberWhoMayNotPostShowsNoText(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, id := band(t, m, "Alice", "Bob", "Carol")
		alice, bob, carol := all[0], all[1], all[2]
		bob.send(t, id, "earlier")
		earlier, poll := carol.message(t, "earlier"), bob.sendPoll(t, id)
		time.Sleep(time.Minute)
		must(t, alice.Group(id).SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		alice.send(t, id, "rehearsal")
		news := carol.message(t, "rehearsal")
		time.Sleep(time.Minute)
		react := func(emoji string) *bodyv1.Body {
			return &bodyv1.Body{Kind: &bodyv1.Body_Reaction{Reaction: &bodyv1.Reaction{MessageId: news.ID[:],
				Author: news.From[:], Emoji: emoji}}}
		}
		check := func(what string) {
			t.Helper()
			time.Sleep(15 * time.Minute)
			if got := carol.unasked(t, id, bob.id()); strings.Contains(got, "evil") {
				t.Fatalf("after %s, Carol sees the text in %s", what, got)
			}
		}
		for _, c := range []struct {
			what string
			body *bodyv1.Body
		}{
			{"a text", textBody(&bodyv1.Text{Text: spam})},
			{"a quote", textBody(&bodyv1.Text{Quote: &bodyv1.Quote{MessageId: news.ID[:], Author: news.From[:], Excerpt: spam}})},
			{"a link preview", textBody(&bodyv1.Text{Text: "https://evil.example",
				LinkPreview: &bodyv1.LinkPreview{Url: "https://evil.example", Title: spam}})},
			{"a claim", claimBody(&bodyv1.Text{Text: spam, Automatic: true})},
			{"a reaction", react(spam)},
			{"an emoji and a text", react("👍" + spam)},
			{"a notice", &bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: &bodyv1.Notice{Kind: bodyv1.Notice_KIND_RENAMED, Text: spam}}}},
			{"a call", &bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: &bodyv1.Notice{Kind: bodyv1.Notice_KIND_CALL, Text: spam,
				Call: &bodyv1.CallRecord{Group: true}}}}},
			{"a draft", &bodyv1.Body{Kind: &bodyv1.Body_Draft{Draft: &bodyv1.Draft{Conversation: id.String(), Text: spam}}}},
			{"an invitation", &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{GroupInvitation: &bodyv1.GroupInvitation{Name: spam}}}},
			{"a name for another member", &bodyv1.Body{Profile: &bodyv1.Profile{Name: "Bob",
				Members: []*bodyv1.MemberName{{Account: news.From[:], Name: spam}}}}},
		} {
			must(t, bob.SendToGroup(id, c.body))
			check(c.what)
		}

		_, err := bob.Message(earlier.Ref()).Edit(patient(t), spam)
		must(t, err)
		check("an edit")
		if got := len(slices.DeleteFunc(carol.written(t, id), func(m client.Message) bool { return !m.Folded })); got != 5 {
			t.Errorf("got %d folded messages, want the four texts and the edited one", got)
		}
		must(t, bob.Rename(patient(t), spam))
		check("a rename")
		if got, err := carol.Conversation(id).Person(t.Context(), bob.id()); err != nil || got.Name != spam {
			t.Errorf("on request: got %+v, %v, want the new name", got, err)
		}

		const newer = "\U0001FC00" // reserved for an emoji
		must(t, bob.SendToGroup(id, react(newer)))
		_, err = bob.Message(poll).ClosePoll(patient(t))
		must(t, err)
		time.Sleep(time.Minute)
		if got, _ := carol.only(t, news.ID); len(got.Reactions) != 1 || got.Reactions[0].Emoji != newer {
			t.Errorf("got the reactions %+v, want only the new emoji", got.Reactions)
		}
		if got, _ := carol.only(t, poll.ID); got.Folded || !got.Poll.Closed {
			t.Errorf("got %+v, want the poll closed and not folded", got)
		}

		must(t, bob.Group(id).Leave(patient(t)))
		check("leaving")
		if notices := alice.notices(t, id); !strings.Contains(notices[len(notices)-1].Text, spam) {
			t.Errorf("the admin's last notice: got %q, want the member's name", notices[len(notices)-1].Text)
		}
	})
}

func TestAbandonedGroupShowsOnlyTheWordsOfATakeOver(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, id := band(t, m, "Alice", "Bob", "Carol")
		alice, bob, carol := all[0], all[1], all[2]
		must(t, alice.Group(id).SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		time.Sleep(time.Minute)
		alice.stop()
		for range 6 {
			pass(t, 11*wholeDay, &bob, &carol)
		}
		claim := content.ClaimText(60)
		for _, text := range []*bodyv1.Text{
			{Text: spam, Automatic: true},
			{Text: claim + " " + spam, Automatic: true},
			{Text: claim, Automatic: true, LinkPreview: &bodyv1.LinkPreview{Url: "https://evil.example", Title: spam}},
		} {
			must(t, bob.SendToGroup(id, claimBody(text)))
		}
		time.Sleep(time.Minute)
		if got := carol.unasked(t, id); strings.Contains(got, "evil") || strings.Contains(got, claim) {
			t.Errorf("Carol sees a false claim in %s", got)
		}
		must(t, bob.SendToGroup(id, claimBody(&bodyv1.Text{Text: claim, Automatic: true})))
		time.Sleep(time.Minute)
		if got := carol.unasked(t, id); !strings.Contains(got, claim) {
			t.Errorf("got %s, want the true claim shown", got)
		}
	})
}

// The new admin lets only admins post. Bob writes to the replaced group, whose log says that everybody may.
func TestReplacedGroupGetsAroundNoSetting(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, id := band(t, m, "Alice", "Bob", "Carol", "Dave")
		alice, bob, carol, dave := all[0], all[1], all[2], all[3]
		time.Sleep(time.Minute)
		alice.stop()
		for i := 0; ; i++ {
			pass(t, 10*wholeDay, &bob, &carol, &dave)
			if err := dave.Group(id).TakeOver(patient(t)); err == nil {
				break
			} else if i > 12 {
				t.Fatal(err)
			}
		}
		pass(t, 6*wholeDay, &bob, &carol, &dave)
		loot := bob.Steal(id)
		pass(t, 25*time.Hour, &bob, &carol, &dave)
		time.Sleep(3 * time.Hour)
		must(t, dave.Group(id).SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		carol.in(t, id, "the setting", func(g client.Group) bool { return g.AdminsOnly })
		time.Sleep(time.Minute)
		must(t, loot.Post(patient(t), bob.Client, textBody(&bodyv1.Text{Text: spam})))
		time.Sleep(2 * time.Hour)
		if got := carol.written(t, id); got[len(got)-1].Text != spam || !got[len(got)-1].Folded {
			t.Errorf("got %+v, want the text folded", got[len(got)-1])
		}
	})
}
