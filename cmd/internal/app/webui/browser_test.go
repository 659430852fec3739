package webui

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A browser is a Server with one page that has no scripts. It implements Socket.
type browser struct {
	t        *testing.T
	srv      *Server
	sess     *session.Session
	requests chan []byte
	closed   <-chan struct{}

	mu         sync.Mutex
	containers map[string]sessionapi.PagePatch
	commands   []sessionapi.PageCommand
	failures   []string // the test fails if any are left at its end
}

func inFakeTime(t *testing.T, test func(*testing.T, *swarmtest.World)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Name: "club", Nodes: 1}, test)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newBrowser opens the page of a new profile, which has an account unless name is "".
func newBrowser(t *testing.T, w *swarmtest.World, name string, options ...func(*Config)) *browser {
	ctx, cancel := context.WithCancel(t.Context())
	b := &browser{t: t, requests: make(chan []byte, 1), closed: ctx.Done(), containers: map[string]sessionapi.PagePatch{}}
	b.sess = &session.Session{Home: t.TempDir(), Profile: "default", Report: service.Unattended{}, Dial: w.Dialer("of" + name),
		OnFailure: func(text string) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.failures = append(b.failures, text)
		}}
	svc := service.New(service.Config{Session: b.sess, UI: service.Unattended{}})
	if name != "" {
		_, err := svc.CreateAccount(ctx, b.sess.ConfigIn(w.ClusterFile()), client.CreateOptions{Name: name})
		must(t, err)
	}
	cfg := Config{Session: b.sess, Service: svc, Host: func() func() { return func() {} }}
	for _, apply := range options {
		apply(&cfg)
	}
	b.srv = New(cfg)
	_, err := b.srv.Start(ctx)
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { b.srv.ServePage(b) })
	t.Cleanup(func() {
		cancel()
		serving.Wait()
		b.srv.closeProfile(start{Step: "busy"})
		if failures := b.takeFailures(); len(failures) > 0 {
			t.Errorf("got the failures %q, want none", failures)
		}
	})
	b.do("") // the greeting
	return b
}

func (b *browser) Read(context.Context) (websocket.MessageType, []byte, error) {
	select {
	case r := <-b.requests:
		return websocket.MessageText, r, nil
	case <-b.closed:
		return 0, nil, context.Canceled
	}
}

func (b *browser) Write(_ context.Context, _ websocket.MessageType, message []byte) error {
	var u sessionapi.PageUpdate
	if err := json.Unmarshal(message, &u); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range u.Patches {
		for _, key := range p.Keys {
			if _, changed := p.HTML[key]; !changed {
				p.HTML[key] = b.containers[p.ID].HTML[key]
			}
		}
		b.containers[p.ID] = p
	}
	b.commands = append(b.commands, u.Commands...)
	return nil
}

func (b *browser) Close(websocket.StatusCode, string) error { return nil }

// do sends a request with pairs of names and values, and lets it take effect.
func (b *browser) do(action string, pairs ...string) {
	args := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		args.Add(pairs[i], pairs[i+1])
	}
	encoded, err := json.Marshal(request{Do: action, Args: args})
	must(b.t, err)
	b.requests <- encoded
	time.Sleep(time.Second)
}

// html returns the content of a container.
func (b *browser) html(container string) (all string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range b.containers[container].Keys {
		all += b.containers[container].HTML[key]
	}
	return all
}

// sees waits until a container has a text.
func (b *browser) sees(container, text string) {
	b.t.Helper()
	for range 60 {
		if strings.Contains(b.html(container), text) {
			return
		}
		time.Sleep(time.Second)
	}
	b.t.Fatalf("%s: got %s, want %q", container, b.html(container), text)
}

// take returns the commands with a name since its last call, as JSON.
func (b *browser) take(name string) (all string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.commands {
		if c.Name == name {
			encoded, _ := json.Marshal(c.Value)
			all += string(encoded)
		}
	}
	b.commands = nil
	return all
}

func (b *browser) takeFailures() (all []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, b.failures = b.failures, nil
	return all
}

// inTab runs f with a page, in the goroutine of the tab.
func (b *browser) inTab(f func(*page)) {
	var running sync.WaitGroup
	b.srv.each(func(t *tab) {
		running.Add(1)
		t.post(func() {
			defer running.Done()
			k, done := t.begin(t.ctx, nil)
			defer done()
			p := &page{call: k, view: &t.view}
			p.load()
			f(p)
		})
	})
	running.Wait()
	time.Sleep(time.Second)
}

func (b *browser) id() string { return b.sess.Client.Account().ID.String() }

// friends returns the pages of two contacts, each with the conversation open.
func friends(t *testing.T, w *swarmtest.World) (alice, bob *browser) {
	alice, bob = newBrowser(t, w, "Alice"), newBrowser(t, w, "Bob Smith")
	alice.do("write", "name", bob.id())
	bob.do("write", "name", alice.id())
	return alice, bob
}
