package webui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/text/locale"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// parts is a set of regions of the page.
type parts uint32

const (
	frame  parts = 1 << iota // everything that is cheap to render
	thread                   // the messages
	list                     // the conversations

	everything = frame | thread | list
)

// A tab is one connected page. Only the goroutine in run uses its view and its socket's writing side.
type tab struct {
	srv  *Server
	key  string                        // in the URLs of files
	zone atomic.Pointer[time.Location] // of the browser
	conn Socket
	ctx  context.Context // ends with the socket

	presence presence // guarded by srv.mu

	browserLanguage string // the tag of the catalog that suits the browser best
	chosenLanguage  string // the setting, as it was last known
	shownIn         atomic.Pointer[locale.Language]

	view     view
	sent     map[string][]sentFragment // by container
	commands []sessionapi.PageCommand
	cache    cache

	stale      staleness
	dirty      atomic.Uint32
	visible    atomic.Value // string: view.Conversation, for other goroutines
	quoting    atomic.Value // string: the last conversation in which a private reply was drawn
	lastUpload atomic.Pointer[ident.MessageID]
	woken      chan struct{}
	ordered    chan func() // actions that must not overtake each other
	running    sync.WaitGroup

	mu     sync.Mutex
	posted []func()
}

// request is a message from the page. The first one has no N or Do, and only it has the other fields besides Args.
type request struct {
	Key, Zone                       string
	BrowserLanguage, ChosenLanguage string

	N    int // echoed in the command "done"
	Do   string
	Args url.Values
}

// Close codes that the page knows.
const (
	closeUnknownKey websocket.StatusCode = 4001
	closeEnded      websocket.StatusCode = 4002
)

// maxRequest admits the longest text, with every byte escaped.
const maxRequest = 1 << 20

func (s *Server) serveSocket(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "http://"+r.Host {
		http.Error(w, "wrong origin", http.StatusForbidden)
		return
	}
	s.sockets.Add(1)
	defer s.sockets.Done()
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has answered
	}
	defer conn.CloseNow()
	s.serveTab(r.Context(), conn, func(key string) bool {
		if subtle.ConstantTimeCompare([]byte(key), []byte(s.pageKey)) != 1 {
			return false
		}
		conn.SetReadLimit(maxRequest)
		return true
	})
}

// A Socket carries the messages of one page: a WebSocket, or a message port in the web app.
type Socket interface {
	Read(context.Context) (websocket.MessageType, []byte, error)
	Write(context.Context, websocket.MessageType, []byte) error
	Close(websocket.StatusCode, string) error
}

func readRequest(ctx context.Context, conn Socket) (r request, err error) {
	_, b, err := conn.Read(ctx)
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	return r, err
}

// serveTab serves a page until it disconnects. admit checks its key, and is called with s.mu held.
func (s *Server) serveTab(ctx context.Context, conn Socket, admit func(key string) bool) {
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	hello, err := readRequest(soon, conn)
	if err != nil {
		return
	}
	ctx, cancel = context.WithCancel(ctx)
	defer cancel()
	t := &tab{srv: s, key: rand.Text(), conn: conn, ctx: ctx,
		sent:  map[string][]sentFragment{},
		woken: make(chan struct{}, 1), ordered: make(chan func(), 1024)}
	t.setZone(hello.Zone)
	t.browserLanguage, t.chosenLanguage = hello.BrowserLanguage, hello.ChosenLanguage
	t.shownIn.Store(locale.Choose(t.chosenLanguage, t.browserLanguage))
	s.mu.Lock()
	admitted := admit(hello.Key)
	if admitted {
		s.tabs[t.key], s.lastUsed = t, t
	}
	s.mu.Unlock()
	if !admitted {
		conn.Close(closeUnknownKey, "")
		return
	}
	t.command("hello", "/f/"+t.key+"/")
	t.command("substitutes", naming.Substitutes)
	t.post(func() { t.dispatch(request{Do: "open", Args: hello.Args}) })
	go t.read(cancel)
	t.run()
	s.mu.Lock()
	delete(s.tabs, t.key)
	if s.lastUsed == t {
		s.lastUsed = nil
		s.lastUsed = s.bestTab(func(presence) bool { return true })
	}
	s.mu.Unlock()
	s.presenceChanged.Fire()
	if s.ctx.Err() != nil {
		conn.Close(closeEnded, "")
	}
	cancel()
	t.running.Wait()
}

func (t *tab) read(stop func()) {
	defer stop()
	for {
		// Cancelling a read would drop the connection before the page is told why.
		r, err := readRequest(context.WithoutCancel(t.ctx), t.conn)
		if err != nil {
			return
		}
		t.post(func() { t.dispatch(r) })
	}
}

// post runs f in the tab's goroutine, before the next rendering. It does not block.
func (t *tab) post(f func()) {
	t.mu.Lock()
	t.posted = append(t.posted, f)
	t.mu.Unlock()
	notify.Wake(t.woken)
}

// invalidate has parts rendered again, with the help of the cache.
func (t *tab) invalidate(p parts) {
	t.dirty.Or(uint32(p))
	notify.Wake(t.woken)
}

// redraw has everything read and rendered again.
func (t *tab) redraw() {
	t.stale.addAll()
	t.invalidate(everything)
}

// showsMessagesOf reports whether the open thread may have a message of a conversation, as a row or as a quote.
func (t *tab) showsMessagesOf(conversation string) bool {
	open := t.showing()
	return open == conversation || t.quoting.Load() == open
}

func (t *tab) showing() string {
	id, _ := t.visible.Load().(string)
	return id
}

// command queues a command for the page's scripts. Call it in the tab's goroutine.
func (t *tab) command(name string, value any) {
	t.commands = append(t.commands, sessionapi.PageCommand{Name: name, Value: value})
}

func (t *tab) run() {
	t.running.Go(func() {
		for f := range t.ordered {
			f()
		}
	})
	defer close(t.ordered)
	defer t.runPosted()                  // a message may arrive just before the tab closes
	clock := time.NewTicker(time.Minute) // "today" and mutes end
	defer clock.Stop()
	var rest <-chan time.Time // limits the share of time that a busy account spends on the list
	for {
		select {
		case <-t.woken:
		case <-rest:
			rest = nil
		case <-clock.C:
			t.cache.dropShown()
			t.invalidate(everything)
		case <-t.ctx.Done():
			return
		}
		t.runPosted()
		t.visible.Store(t.view.Conversation)
		// The list goes last and separately, so that it never delays a message.
		if t.flush(parts(t.dirty.And(uint32(list)))&^list) != nil {
			return
		}
		if rest == nil && parts(t.dirty.And(^uint32(list)))&list != 0 {
			began := time.Now()
			if t.flush(list) != nil {
				return
			}
			rest = time.After(3 * time.Since(began))
		}
	}
}

func (t *tab) runPosted() {
	t.mu.Lock()
	posted := t.posted
	t.posted = nil
	t.mu.Unlock()
	for _, f := range posted {
		f()
	}
}

// flush renders parts and sends their changes, followed by the queued commands.
func (t *tab) flush(p parts) error {
	var u sessionapi.PageUpdate
	if p != 0 {
		if !t.srv.failures.Try("render the page", func() { u.Patches = t.render(p) }) {
			clear(t.sent) // it lists fragments that the page did not get
		}
	}
	if u.Commands, t.commands = t.commands, nil; len(u.Patches)+len(u.Commands) == 0 {
		return nil
	}
	b, err := json.Marshal(u)
	if err != nil {
		return err
	}
	return t.conn.Write(t.ctx, websocket.MessageText, b)
}
