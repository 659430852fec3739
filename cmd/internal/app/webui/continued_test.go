package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// pause closes the profiles and stops the cluster for a time. It calls meanwhile before it opens them again.
func pause(t *testing.T, w *swarmtest.World, days time.Duration, meanwhile func(), all ...*browser) {
	for _, b := range all {
		b.srv.closeProfile(start{Step: "locked"})
	}
	w.Off(t, days*24*time.Hour)
	meanwhile()
	for _, b := range all {
		b.do("unlock")
	}
}

func TestAppLeadsFromALostClusterToItsContinuation(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice, bob := friends(t, w)
		carol := newBrowser(t, w, "Carol")
		carol.do("write", "name", alice.id())
		g, err := alice.sess.Client.CreateGroup(t.Context(), client.GroupInfo{Name: new("family")}, "")
		must(t, err)
		must(t, alice.sess.Client.Group(g.ID).Add(t.Context(), 0, bob.sess.Client.Account().ID, carol.sess.Client.Account().ID))
		time.Sleep(time.Minute)
		group := g.ID.String()
		alice.srv.closeProfile(start{Step: "locked"})

		pause(t, w, 8, func() { w.Continue(t, "new-host", true) }, bob, carol)
		bob.sees("banners", "What to do")
		if hints := strings.Join(bob.sess.NetworkHints(), "\n"); !strings.Contains(hints, "net export") {
			t.Errorf("got the hints %s, want net export", hints)
		}
		for _, b := range []*browser{bob, carol} {
			link, err := w.Invite(t.Context(), b.id()[:8])
			must(t, err)
			b.do("cluster.paste", "link", link)
			b.sees("dialog", "Your server last answered on")
			if b.sess.Client.ClusterFile().Successor != nil {
				t.Fatal("the device has moved without consent")
			}
			b.do("cluster.use", "link", link, "admin", "true")
			b.do("open", "peer", group)
			b.sees("notice", "Waiting for an admin to move")
			b.sees("notice", "any member can continue")
			time.Sleep(time.Minute)
			if said := b.take("toast"); !strings.Contains(said, "The link was used") {
				t.Errorf("got the toasts %s, want success", said)
			}
		}

		pause(t, w, 15, func() {}, bob, carol)
		bob.do("open", "peer", group)
		bob.sees("notice", "Continue the group")
		bob.do("group.take-over", "group", group)
		carol.do("open", "peer", group)
		carol.sees("notice", "has continued this group")
		carol.do("group.join", "link", group)
		time.Sleep(time.Minute)
		if g, err = carol.sess.Client.Group(g.ID).Get(t.Context()); err != nil || g.Stranded != nil || g.Status != client.GroupJoined {
			t.Errorf("got %+v, %v, want a member of the continued group", g, err)
		}

		tapped := newBrowser(t, w, "")
		tapped.do("follow", "link", bob.sess.Client.ClusterLink())
		tapped.sees("start", "Already using Starling?")
	})
}
