package stories

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const (
	// notifiedWithin is the promised time from the store of a message to its notification.
	notifiedWithin = 10 * time.Second
	// burstOver is the time after which a message is no longer part of the last burst.
	burstOver = time.Minute
)

// pushWorld is a cluster whose first node has a web endpoint, with a mock push service.
type pushWorld struct {
	*swarmtest.World
	service *pushtest.Service
}

func pushStory(t *testing.T, cfg node.EmbeddedConfig, story func(t *testing.T, w *pushWorld)) {
	testenv.Slow(t)
	service := pushtest.New()
	cfg.PushNetwork = service.Network()
	swarmtest.Bubble(t, cfg, func(t *testing.T, world *swarmtest.World) {
		l, err := world.Net.Host("push-service").Listen("tcp", ":443")
		must(t, "listen", err)
		w := &pushWorld{world, service}
		service.Start(l, world.Net.Host("internet").DialContext)
		t.Cleanup(func() { must(t, "requests to the push service", w.service.Close()) })
		w.serveWeb(t, 0, true)
		story(t, w)
	})
}

func (w *pushWorld) serveWeb(t *testing.T, i int, on bool) {
	t.Helper()
	cfg := webgate.Defaults()
	if on {
		cfg.Host, cfg.BehindProxy, cfg.Listen, cfg.NoApp = "chat.example.net", true, ":7780", true
	}
	must(t, "change the web endpoint", w.SetWeb(patient(t), i, cfg))
}

// phone is a device with notifications on.
type phone struct {
	*device
	browser *pushtest.Browser
	account ident.AccountID
}

// subscribe turns notifications on, or renews the subscription.
func (w *pushWorld) subscribe(t *testing.T, d *device, host string) *phone {
	t.Helper()
	must(t, "connect", d.WaitOnline(patient(t)))
	state, err := d.WebPush().Get(t.Context())
	must(t, "get the state", err)
	b := w.service.Subscribe(host, state.Key)
	must(t, "subscribe", d.WebPush().Subscribe(t.Context(), client.WebPushSubscription{Endpoint: b.Endpoint,
		P256DH: b.Public(), Auth: b.Auth[:], Origin: "https://chat.example.net"}))
	must(t, "flush", d.Flush(patient(t)))
	return &phone{d, b, d.id()}
}

// close stops the app as a user would, a moment after its last action.
func (p *phone) close() {
	time.Sleep(5 * time.Second)
	p.stop()
}

// notified checks the kinds of the notifications that arrive in the promised time, and then lets the burst end.
func (p *phone) notified(t *testing.T, what string, want ...string) {
	t.Helper()
	time.Sleep(notifiedWithin)
	var got []string
	for _, m := range p.browser.Take() {
		payload, err := m.Decode()
		must(t, "decode the payload", err)
		got = append(got, payload.Kind)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: %s got the notifications %q, want %q", what, p.cfg.Label, got, want)
	}
	if len(got) > 0 {
		time.Sleep(burstOver)
	}
}

// named checks the conversations that the app finds for the messages of which it is notified in the promised time.
func (p *phone) named(t *testing.T, what string, legend client.WebPushLegend, want ...ident.Peer) {
	t.Helper()
	time.Sleep(notifiedWithin)
	var got, wanted []string
	for _, m := range p.browser.Take() {
		payload, err := m.Decode()
		must(t, "decode the payload", err)
		for _, mark := range payload.Marks {
			got = append(got, conversationOf(legend, payload.Scope, mark))
		}
	}
	for _, peer := range want {
		wanted = append(wanted, peer.String())
	}
	if !slices.Equal(got, wanted) {
		t.Errorf("%s: got notifications for %q, want %q", what, got, wanted)
	}
}

func conversationOf(legend client.WebPushLegend, scope []byte, mark pushtest.Mark) string {
	for _, m := range legend.Mailboxes {
		if bytes.Equal(m.Scope, scope) && m.Group != "" {
			return m.Group
		}
	}
	for conversation, key := range legend.TagKeys {
		if mark.SentBy(key) {
			return conversation
		}
	}
	return "unknown"
}

// tells stores a message, however long the device takes to find the cluster again.
func (d *device) tells(t *testing.T, to ident.Peer) {
	t.Helper()
	s := d.writes(t, to, "hello")
	for ctx := patient(t); ; time.Sleep(100 * time.Millisecond) {
		if _, err := d.Wait(ctx, s.ID, client.StateStored); !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			must(t, "wait until it is stored", err)
			return
		}
	}
}

// befriend makes two accounts contacts that have each other's access key.
func befriend(t *testing.T, a, b *device) {
	t.Helper()
	a.knows(t, b)
	b.knows(t, a)
	talk(t, a, b, "hi")
	talk(t, b, a, "hi there")
}
