package webgate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/webapp"
)

// Env is the node around a Gate.
type Env struct {
	Dir    string         // for the ACME account and certificates; created when needed
	Take   func(net.Conn) // serves a connection as the client listener does, and closes it
	Link   func() string  // returns the cluster link
	Logger *slog.Logger
}

// A Gate is one configuration of the endpoint.
type Gate struct {
	cfg         Config
	env         Env
	certificate certSource     // nil without TLS
	proxies     []netip.Prefix // nil unless behind a proxy
	app         http.Handler

	mu      sync.Mutex
	leaf    *x509.Certificate // the newest one served
	trouble error             // of the last attempt to get a certificate
	stopped bool
	sockets sync.WaitGroup
}

// New checks the files that cfg names, and starts nothing. Errors: Invalid, NotFound (the app's files).
func New(cfg Config, env Env) (g *Gate, err error) {
	if problems := cfg.Validate(); len(problems) > 0 {
		return nil, fault.New(fault.Invalid, "", "%s", problems[0])
	}
	g = &Gate{cfg: cfg, env: env, app: http.NotFoundHandler()}
	if !cfg.NoApp {
		dir, err := webapp.Find(cfg.AppDir)
		if err != nil {
			return nil, err
		}
		g.app = webapp.Handler(dir)
	}
	switch cfg.Source() {
	case FromFiles:
		g.certificate, err = fileSource(cfg)
	case FromACME:
		g.certificate, err = acmeSource(cfg, env.Dir)
	case FromProxy:
		g.proxies, err = cfg.proxies()
	}
	return g, err
}

// Timeouts of HTTP connections. A slow phone may take long to download the app.
const (
	requestTimeout  = 10 * time.Second
	idleTimeout     = 30 * time.Second
	downloadTimeout = 30 * time.Minute
)

// Serve serves l until ctx ends, and then closes it and all connections. Errors: Unavailable.
func (g *Gate) Serve(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	if g.certificate != nil {
		// Without HTTP/2, a connection has one request at a time, which the listener's limits rely on.
		l = tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: g.getCertificate,
			NextProtos: []string{"http/1.1", acme.ALPNProto}})
		watching.Go(func() { g.watchCertificate(ctx) })
	}
	failures := contain.NewLog(func(text string) { g.env.Logger.Error("web request failed", "error", text) })
	server := &http.Server{Handler: failures.Handler(http.HandlerFunc(g.serveHTTP)), MaxHeaderBytes: 16 << 10,
		ReadTimeout: requestTimeout, WriteTimeout: downloadTimeout, IdleTimeout: idleTimeout,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)} // it would log clients' addresses
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	err := server.Serve(l)
	stop()
	cancel()
	_ = server.Close()
	g.mu.Lock()
	g.stopped = true
	g.mu.Unlock()
	g.sockets.Wait()
	watching.Wait()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fault.Wrap(fault.Unavailable, "serve the web endpoint", err)
}

func (g *Gate) getCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	challenge := slices.Contains(hello.SupportedProtos, acme.ALPNProto)
	g.mu.Lock()
	missing := g.leaf == nil && g.trouble != nil
	g.mu.Unlock()
	if missing && !challenge { // visitors must not use up the authority's limit of failed orders
		return nil, fault.New(fault.Unavailable, "", "no certificate yet")
	}
	cert, err := g.certificate(hello)
	if err == nil && !challenge {
		g.noteCertificate(cert, nil)
	}
	return cert, err
}

// linkPath serves the cluster link, with which a browser that has lost its data finds the cluster again. The client
// listener gives the same to anyone.
const linkPath = "/starling/v1/link"

func (g *Gate) serveHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case directory.WebSocketPath:
		g.serveSocket(w, r)
	case linkPath:
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = io.WriteString(w, g.env.Link()) // fails if the browser has gone
	default:
		g.app.ServeHTTP(w, r)
	}
}

// State describes an endpoint, for swarmd's commands.
type State struct {
	URL         string `json:"url"`
	Listen      string `json:"listen"`
	App         bool   `json:"app"`               // it serves the app's files
	Certificate string `json:"certificate"`       // acme, files, proxy or none
	Expires     int64  `json:"expires,omitempty"` // of the certificate, in Unix milliseconds
	Problem     string `json:"problem,omitempty"`
}

// StateOf returns the part of a State that follows from the configuration.
func StateOf(c Config) State {
	return State{URL: c.URL(), Listen: c.ListenAddr(), App: !c.NoApp, Certificate: c.Source()}
}

// State returns the endpoint's state at time now.
func (g *Gate) State(now time.Time) State {
	s := StateOf(g.cfg)
	if s.Certificate == FromFiles {
		g.noteCertificate(g.certificate(nil))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leaf == nil {
		if g.trouble != nil {
			s.Problem = "it has no certificate: " + g.trouble.Error()
		}
		return s
	}
	s.Expires = g.leaf.NotAfter.UnixMilli()
	// Renewal is due when a third of the lifetime is left.
	switch left := g.leaf.NotAfter.Sub(now); {
	case left <= 0:
		s.Problem = "its certificate has expired"
	case left < min(g.leaf.NotAfter.Sub(g.leaf.NotBefore)/6, 15*24*time.Hour):
		s.Problem = "its certificate expires on " + g.leaf.NotAfter.UTC().Format(time.DateOnly) +
			" and has not been renewed"
	}
	return s
}
