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
	"sync"
	"time"

	"github.com/mholt/acmez/v3"

	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node/webapp"
)

// Env is the node around a Gate.
type Env struct {
	Dir    string         // for the ACME account and certificates; created when needed
	Take   func(net.Conn) // serves a connection as the client listener does, and closes it
	Link   func() string  // returns the cluster link
	Logger *slog.Logger

	// TURN serves the media of a call on a connection until that or ctx ends. Nil means that the node relays no calls.
	TURN func(ctx context.Context, conn net.Conn)

	// OrderNow ends the pause after a failed order of an earlier Gate.
	OrderNow bool
	// DialACME connects to the certificate authority. Nil means the machine's network.
	DialACME func(ctx context.Context, network, addr string) (net.Conn, error)
}

// A certSource keeps the endpoint's certificate current.
type certSource interface {
	// get is tls.Config.GetCertificate.
	get(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// state returns the certificate in use, or nil; and the error of the last attempt to get a newer one.
	state() (*x509.Certificate, error)
	// run does the work that needs no request, until ctx ends.
	run(ctx context.Context)
}

// A Gate is one configuration of the endpoint.
type Gate struct {
	cfg         Config
	env         Env
	certificate certSource     // nil without TLS
	proxies     []netip.Prefix // nil unless behind a proxy
	app         http.Handler

	mu      sync.Mutex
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
		g.certificate, err = newCertFiles(cfg)
	case FromACME:
		g.certificate, err = newACMECerts(cfg, env)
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
		l = tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: g.certificate.get,
			NextProtos: []string{"http/1.1", acmez.ACMETLS1Protocol}})
		watching.Go(func() { g.certificate.run(ctx) })
	}
	if !g.cfg.BehindProxy {
		l = turnListener{Listener: l, gate: g, ctx: ctx}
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
	if g.certificate == nil {
		return s
	}
	leaf, trouble := g.certificate.state()
	if leaf == nil {
		if trouble != nil {
			s.Problem = "it has no certificate: " + trouble.Error()
		}
		return s
	}
	s.Expires = leaf.NotAfter.UnixMilli()
	// Renewal is due when a third of the lifetime is left.
	switch left := leaf.NotAfter.Sub(now); {
	case left <= 0:
		s.Problem = "its certificate has expired"
	case trouble != nil || left < min(leaf.NotAfter.Sub(leaf.NotBefore)/6, 15*24*time.Hour):
		s.Problem = "its certificate expires on " + leaf.NotAfter.UTC().Format(time.DateOnly) +
			" and has not been renewed"
	}
	if trouble != nil {
		s.Problem += ": " + trouble.Error()
	}
	return s
}
