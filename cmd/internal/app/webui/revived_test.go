package webui

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// missRemoval plays a group whose second admin, Dora, continues it on a new cluster without knowing that Carol was removed. Bob
// knows, and has written a message. All have the group open.
func missRemoval(t *testing.T, w *swarmtest.World) (bob, carol, dora *browser, group string) {
	w.Honest = false
	alice, bob := friends(t, w)
	carol, dora = newBrowser(t, w, "Carol"), newBrowser(t, w, "Dora")
	idOf := func(b *browser) client.AccountID { return b.sess.Client.Account().ID }
	for _, b := range []*browser{carol, dora} {
		b.do("write", "name", alice.id())
	}
	g, err := alice.sess.Client.CreateGroup(t.Context(), client.GroupInfo{Name: new("family")}, "")
	must(t, err)
	family, removed := alice.sess.Client.Group(g.ID), idOf(carol)
	must(t, family.Add(t.Context(), 0, idOf(bob), removed, idOf(dora)))
	time.Sleep(time.Minute)
	must(t, family.SetRole(t.Context(), idOf(dora), client.RoleAdmin))
	time.Sleep(time.Minute)
	carol.srv.closeProfile(start{Step: "locked"})
	dora.srv.closeProfile(start{Step: "locked"})
	must(t, family.Remove(t.Context(), removed))
	time.Sleep(time.Minute)
	alice.srv.closeProfile(start{Step: "locked"})

	pause(t, w, 8, func() { w.Continue(t, "new-host", true) }, bob)
	carol.do("unlock")
	dora.do("unlock")
	for _, b := range []*browser{bob, carol, dora} {
		link, err := w.Invite(t.Context(), b.id()[:8])
		must(t, err)
		b.do("cluster.use", "link", link, "admin", "true")
		b.do("open", "peer", g.ID.String())
	}
	time.Sleep(5 * time.Minute)
	_, err = bob.sess.Client.Send(t.Context(), g.ID, client.Outgoing{Text: "held back"})
	must(t, err)
	bob.sees("notice", "has undone the removal of")
	bob.sees("notice", "Send anyway")
	dora.sees("notice", "was removed before the server was restored")
	return bob, carol, dora, g.ID.String()
}

func TestAppOffersTheAnswersToAnUndoneRemoval(t *testing.T) {
	testenv.Extended(t)
	for _, answer := range []string{"group.send-anyway", "group.keep"} {
		t.Run(answer, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
				bob, carol, dora, group := missRemoval(t, w)
				if answer == "group.keep" {
					dora.do(answer, "group", group, "member", carol.id())
				} else {
					bob.do(answer, "group", group)
				}
				time.Sleep(time.Minute)
				shown, err := carol.sess.Client.Messages(t.Context(), client.Filter{Conversation: group})
				must(t, err)
				if got := shown[len(shown)-1].Text; got != "held back" {
					t.Errorf("got the last message %q, want the one that was held", got)
				}
			})
		})
	}
}
