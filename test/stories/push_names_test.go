package stories

import (
	"net/http"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPhoneNamesEachChatUnlessItWasReadElsewhere(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		ctx := t.Context()
		alice, carol, laptop := create(t, w.World, "alice"), create(t, w.World, "carol"), create(t, w.World, "laptop")
		befriend(t, alice, laptop)
		befriend(t, carol, laptop)
		g := alice.founds(t, laptop)
		time.Sleep(time.Minute)
		p := w.subscribe(t, laptop.join(t, w.World, "phone"), pushtest.Google)
		p.sees(t, g, "in", joined(2))
		time.Sleep(10 * time.Second)
		legend, err := p.WebPush().Legend(ctx)
		must(t, "get the legend", err)
		p.close()

		alice.tells(t, p.account)
		time.Sleep(2 * time.Second)
		carol.tells(t, p.account)
		alice.tells(t, p.account)
		p.named(t, "two people within seconds", legend, alice.id(), carol.id(), alice.id())
		alice.tells(t, g)
		p.named(t, "group", legend, g)

		reads := func(peers ...ident.Peer) {
			t.Helper()
			time.Sleep(time.Second)
			for _, peer := range peers {
				must(t, "read", second(laptop.Conversation(peer).MarkRead(ctx)))
			}
		}
		time.Sleep(burstOver)
		alice.tells(t, p.account)
		alice.tells(t, g)
		reads(alice.id(), g)
		p.named(t, "read on the laptop", legend)

		alice.tells(t, p.account)
		carol.tells(t, p.account)
		reads(alice.id())
		p.named(t, "one of two read on the laptop", legend, carol.id())

		time.Sleep(burstOver)
		c := carol.calls(t, p.account)
		time.Sleep(500 * time.Millisecond)
		alice.tells(t, p.account)
		reads(alice.id())
		time.Sleep(notifiedWithin)
		rang := false
		for _, m := range p.browser.Take() {
			payload, _ := m.Decode()
			rang = rang || payload.Kind == "call" && conversationOf(legend, payload.Scope, payload.Marks[0]) == carol.id().String()
		}
		if !rang {
			t.Error("reading Alice's message on the laptop has silenced Carol's call")
		}
		c.Hangup()
	})
}

func TestPhoneLearnsThatItsSubscriptionHasExpired(t *testing.T) {
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		check := func(what string, want bool) {
			t.Helper()
			if got, err := bob.WebPush().Expired(patient(t)); got != want || err != nil {
				t.Errorf("%s: got expired %t, %v, want %t", what, got, err, want)
			}
		}
		p := w.subscribe(t, bob, pushtest.Google)
		check("at first", false)
		p.close()
		p.notified(t, "the check")
		p.browser.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
		alice.tells(t, p.account)
		time.Sleep(time.Minute)
		p.reopen(t)
		check("after a notification has failed", true)
		w.subscribe(t, bob, pushtest.Google)
		check("after the renewal", false)
	})
}

func TestJoiningAGroupNotifiesTheAdminAndThenTheNewcomer(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		ctx := t.Context()
		alice, bob, carol := create(t, w.World, "alice"), create(t, w.World, "bob"), create(t, w.World, "carol")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		alice.tells(t, g)
		link, err := alice.Group(g).CreateLink(patient(t), time.Now().Add(24*time.Hour), 1, 0)
		must(t, "make a link", err)
		closed := func(p *phone) client.WebPushLegend {
			t.Helper()
			legend, err := p.WebPush().Legend(ctx)
			must(t, "get the legend", err)
			p.close()
			return legend
		}
		time.Sleep(time.Minute)
		admin, member := w.subscribe(t, alice, pushtest.Google), w.subscribe(t, bob, pushtest.Apple)
		newcomer := w.subscribe(t, carol, pushtest.Mozilla)
		adminLegend := closed(admin)
		member.close()

		must(t, "ask to join", second(carol.JoinGroup(patient(t), link.Link)))
		newcomerLegend := closed(newcomer)
		admin.named(t, "the request and its name", adminLegend, g, g)
		newcomer.notified(t, "before the admission")
		admin.reopen(t)
		admin.sees(t, g, "three members", joined(3))
		newcomer.named(t, "admission", newcomerLegend, g)
		member.notified(t, "a member who is no admin")
		newcomer.reopen(t)
		newcomer.sees(t, g, "in", joined(3))
		if requests, err := newcomer.Requests(ctx); len(requests) > 0 || err != nil {
			t.Errorf("the newcomer has the message requests %v, %v, want none", requests, err)
		}

		admin.close()
		recovered := &device{cfg: config(t, w.World, "recovered")}
		recovered.Client, _, err = client.Restore(patient(t), recovered.cfg, bob.words, client.RestoreOptions{NoWait: true})
		must(t, "recover", err)
		recovered.run(t)
		recovered.sees(t, g, "returning", is(client.GroupReturning))
		time.Sleep(10 * time.Minute) // the request is not sent at once
		admin.named(t, "request to rejoin", adminLegend, g)
	})
}
