package groupchat

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv"
)

// What people do in groups, in the words of the tests.

// friends makes accounts that have approved each other.
func friends(t testing.TB, m *clustertest.Mailboxes, n int) (out []*device) {
	t.Helper()
	for range n {
		out = append(out, create(t, m))
	}
	for _, a := range out {
		for _, b := range out {
			if a != b {
				a.approve(t, b.id())
			}
		}
	}
	return out
}

// approve makes two accounts contacts of each other.
func approve(t testing.TB, a, b *device) {
	t.Helper()
	a.approve(t, b.id())
	b.approve(t, a.id())
}

// band makes a group of n friends, the first its admin.
func band(t testing.TB, m *clustertest.Mailboxes, n int) ([]*device, ident.GroupID) {
	t.Helper()
	all := friends(t, m, n)
	id := all[0].group(t, "band").ID
	all[0].add(t, id, all[1:]...)
	for _, d := range all {
		d.in(t, id, "all are members", members(n))
	}
	return all, id
}

func (d *device) group(t testing.TB, name string) View {
	t.Helper()
	return d.groupOf(t, name, Shared)
}

func (d *device) groupOf(t testing.TB, name string, form Form) View {
	t.Helper()
	g, err := d.Create(patient(t), Info{Name: &name}, form)
	ok(t, "create group", err)
	return g
}

// link makes a link of a group that is good for an hour.
func (d *device) link(t testing.TB, id ident.GroupID, uses, history int) Link {
	t.Helper()
	l, err := d.MakeLink(patient(t), id, time.Now().Add(time.Hour), uses, history)
	ok(t, "link", err)
	return l
}

// open makes a public group and a link of it.
func (d *device) open(t testing.TB, name string, uses int) (ident.GroupID, Link) {
	t.Helper()
	g := d.groupOf(t, name, Public)
	if g.Form != Public {
		t.Errorf("made a group of form %q, want public", g.Form)
	}
	return g.ID, d.link(t, g.ID, uses, 0)
}

// walkIn joins by a link, at once.
func (d *device) walkIn(t testing.TB, link Link) View {
	t.Helper()
	g, err := d.JoinLink(patient(t), link.Link)
	ok(t, "join", err)
	if g.Status != Joined || g.Form != Public {
		t.Fatalf("got a group %+v, want a public one that was joined at once", g)
	}
	return g
}

// sayAtOnce stores a message in a group's mailbox at once, past the outbox.
func (d *device) sayAtOnce(ctx context.Context, id ident.GroupID, body []byte) error {
	s, err := d.seal(id, body)
	if err != nil {
		return err
	}
	return s.store(ctx, d)
}

// join asks to join by a link.
func (d *device) join(t testing.TB, link Link) {
	t.Helper()
	_, err := d.JoinLink(patient(t), link.Link)
	ok(t, "join", err)
}

func (d *device) add(t testing.TB, id ident.GroupID, who ...*device) {
	t.Helper()
	var ids []ident.AccountID
	for _, w := range who {
		ids = append(ids, w.id())
	}
	ok(t, "add", d.Add(patient(t), id, 0, ids...))
}

// let adds a contact to a group and waits until both sides know.
func (d *device) let(t testing.TB, id ident.GroupID, who *device) {
	t.Helper()
	d.add(t, id, who)
	who.in(t, id, "the account is in", status(Joined))
	d.in(t, id, "the account is a member", isMember(who.id()))
}

// in waits until f holds of a group.
func (d *device) in(t testing.TB, id ident.GroupID, what string, f func(View) bool) (g View) {
	t.Helper()
	d.until(t, what, func() bool {
		var err error
		g, err = d.View(t.Context(), id)
		return err == nil && f(g)
	})
	return g
}

func status(want Status) func(View) bool {
	return func(g View) bool { return g.Status == want }
}

func members(n int) func(View) bool {
	return func(g View) bool { return g.Status == Joined && len(inside(g)) == n }
}

func isMember(id ident.AccountID) func(View) bool {
	return func(g View) bool {
		return slices.ContainsFunc(g.Members,
			func(m Member) bool { return m.Account == id && m.Status == "member" })
	}
}

func inside(g View) (out []ident.AccountID) {
	for _, m := range g.Members {
		if m.Status != "invited" {
			out = append(out, m.Account)
		}
	}
	return out
}

// said returns the texts of a group's conversation.
func (d *device) said(t testing.TB, id ident.GroupID) (out []string) {
	t.Helper()
	for _, m := range d.messages(t, id) {
		if !m.Notice {
			out = append(out, m.Text)
		}
	}
	return out
}

func (d *device) messages(t testing.TB, id ident.GroupID) (all []store.Message) {
	t.Helper()
	ok(t, "read messages", d.core.View(func(tx *store.Tx) (err error) {
		all, err = tx.Messages(store.Query{Conversation: id.String()})
		return err
	}))
	return all
}

// isTold waits until the user is told something with these words.
func (d *device) isTold(t testing.TB, words string) {
	t.Helper()
	d.next(t, words, func(f core.Event) bool {
		return f.Kind == core.EventNotice && (strings.Contains(f.Text, words) ||
			f.Row != nil && strings.Contains(f.Row.Text, words))
	})
}

// told counts what a conversation says that happened to an account.
func (d *device) told(t testing.TB, id ident.GroupID, who ident.AccountID) map[conv.NoticeKind]int {
	t.Helper()
	out := map[conv.NoticeKind]int{}
	for _, m := range d.messages(t, id) {
		if !m.Notice {
			continue
		}
		body, _ := content.DecodeBody(m.Body)
		if n := conv.NoticeOf(body.GetNotice()); len(n.Members) == 1 && n.Members[0] == who {
			out[n.Kind]++
		}
	}
	return out
}

func (d *device) sawReturn(t testing.TB, id ident.GroupID, who ident.AccountID) {
	t.Helper()
	if got := d.told(t, id, who); got[conv.NoticeReturned] != 1 || got[conv.NoticeRemoved] != 0 ||
		got[conv.NoticeJoined] != 0 {
		t.Errorf("was told %v, want one return and nothing else", got)
	}
}
