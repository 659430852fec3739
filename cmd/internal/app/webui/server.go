package webui

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/notify"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
)

// They are two variables so that the web app, whose host serves the static files, links only the templates.
var (
	//go:embed static
	staticFiles embed.FS
	//go:embed templates
	templateFiles embed.FS
)

// Config is the environment of a Server.
type Config struct {
	// Session is the profile, which may be locked or have no account yet. The Server opens it, and closes it
	// unless it is forwarded.
	Session *session.Session
	Service *service.Service
	// Host serves other commands while the profile is open, and keeps the client caught up.
	Host func() (stop func())
	// Name is the secret label of the page's host name, and ForgetName keeps later processes from using it.
	Name       string
	ForgetName func() error
	Exports    ExportKeys
	Desktop    Desktop // can be nil
	Keyring    Keyring // can be nil
	Origin     string  // of the web app; "" on a desktop
}

// A Server serves one profile on one port of the loopback addresses.
type Server struct {
	cfg       Config
	failures  *contain.Log
	listeners []net.Listener
	ctx       context.Context // of Serve
	web       *http.Server    // of Serve
	sockets   sync.WaitGroup

	presenceChanged notify.Broadcast // of a tab, or the set of tabs

	lifecycle sync.Mutex // held while the Session is in use; see profile.go

	mu          sync.Mutex
	codes       map[string]time.Time // unused launch codes, and when they expire
	pageKey     string
	privateUsed bool // a browser has been admitted at the private address
	fallback    fallback
	tabs        map[string]*tab // by the key in their file URLs
	lastUsed    *tab
	errand      *errand  // waits for a window
	account     *account // nil unless the profile is open
	start       start    // the screen without an open profile
}

// New returns a Server for a listener on 127.0.0.1, and one on the same port of ::1 if the machine has that.
func New(cfg Config, listeners ...net.Listener) *Server {
	cfg.Session.ManualRinging = true // see noteRinging
	return &Server{cfg: cfg, failures: cfg.Session.Failures(), listeners: listeners, codes: map[string]time.Time{}, pageKey: rand.Text(),
		tabs: map[string]*tab{}}
}

// Serve opens the profile if it can, calls ready, and serves until ctx ends. Errors: those of opening a
// profile that exists, other than a missing password.
func (s *Server) Serve(ctx context.Context, ready func()) error {
	if inBrowser {
		return errors.ErrUnsupported // which keeps the HTTP server out of the download
	}
	for _, l := range s.listeners {
		defer l.Close()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.ctx = ctx
	if err := s.openAtStart(); err != nil {
		return err
	}
	srv := &http.Server{Handler: s.handler(), ReadHeaderTimeout: 10 * time.Second,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)} // the handler reports its own panics
	s.web = srv
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	ready()
	ended := make(chan error, len(s.listeners))
	for _, l := range s.listeners {
		go func() { ended <- srv.Serve(l) }()
	}
	err := <-ended
	cancel()
	s.sockets.Wait()
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	s.closeProfile(start{})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; " +
	"media-src 'self' blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types view padding"

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", serveStatic)
	mux.HandleFunc("GET /static/{name}", serveStatic)
	mux.HandleFunc("POST /key", s.serveKey)
	mux.HandleFunc("POST /private", s.servePrivate)
	mux.HandleFunc("GET /socket", s.serveSocket)
	s.handleFiles(mux)
	protected := s.failures.Handler(http.NewCrossOriginProtection().Handler(mux))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", pagePolicy)
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		switch {
		case !s.admitHost(r.Host): // prevents DNS rebinding
			http.Error(w, "open http://"+s.loopbackHost()+"/", http.StatusForbidden)
		case r.Header.Get("Service-Worker") == "script":
			evictWorker(w)
		default:
			protected.ServeHTTP(w, r)
		}
	})
}

// handleFiles registers the routes that the web app has too.
func (s *Server) handleFiles(mux *http.ServeMux) {
	mux.HandleFunc("GET /f/{tab}/{kind}/{id}", s.withTab(serveFile))
	mux.HandleFunc("POST /f/{tab}/upload", s.withTab(serveUpload))
	mux.HandleFunc("POST /f/{tab}/import", s.serveImport)
}

// staticTypes does not depend on the system's table, which on Windows can call a script text/plain.
var staticTypes = map[string]string{".js": "text/javascript", ".css": "text/css", ".html": "text/html",
	".svg": "image/svg+xml"}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	if name == "" {
		name = "index.html"
	}
	body, err := fs.ReadFile(staticFiles, "static/"+name)
	if name == "messages.js" {
		body, err = scriptMessages()
	}
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", mime.FormatMediaType(staticTypes[path.Ext(name)],
		map[string]string{"charset": "utf-8"}))
	_, _ = w.Write(body) // the browser has gone
}

// serveKey trades a launch code for the page key. For any other code the body is empty.
func (s *Server) serveKey(w http.ResponseWriter, r *http.Request) {
	code, _ := io.ReadAll(io.LimitReader(r.Body, 64)) // a partial code matches none
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain")
	if time.Now().Before(s.codes[string(code)]) {
		s.privateUsed = s.privateUsed || r.Host == s.privateHost()
		s.fallback.used = s.fallback.used || r.Host == s.fallback.host
		_, _ = io.WriteString(w, s.pageKey)
	}
	delete(s.codes, string(code))
}

// withTab admits a request whose URL holds the key of a connected tab, while the profile is open.
func (s *Server) withTab(serve func(*call, http.ResponseWriter, *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		t := s.tabs[r.PathValue("tab")]
		s.mu.Unlock()
		if t == nil {
			http.NotFound(w, r)
			return
		}
		k, done := t.begin(r.Context(), r.URL.Query())
		defer done()
		if k.account == nil {
			http.NotFound(w, r)
			return
		}
		// A paused download or upload must not keep the profile open when the user locks it.
		transfer := http.NewResponseController(w)
		interrupted := make(chan struct{})
		stop := context.AfterFunc(k.ctx, func() {
			defer close(interrupted)
			_ = transfer.SetReadDeadline(time.Now())
			_ = transfer.SetWriteDeadline(time.Now())
		})
		serve(k, w, r)
		if !stop() {
			<-interrupted
		}
	}
}

// each calls f for every tab. f must not block.
func (s *Server) each(f func(*tab)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tabs {
		f(t)
	}
}

// invalidate makes all tabs render parts again.
func (s *Server) invalidate(p parts) { s.each(func(t *tab) { t.invalidate(p) }) }

// redraw makes all tabs read and render everything again.
func (s *Server) redraw() { s.each((*tab).redraw) }
