package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// webEndpoint runs the node's web endpoint, whose configuration can change while the node runs.
type webEndpoint struct {
	parts *parts

	mu     sync.Mutex
	gate   *webgate.Gate // nil: off, or it could not be started
	failed error         // why it could not be started
	stop   func()        // of gate
	ended  bool
}

// webRetry is the time between two attempts to start an endpoint, whose port or files may be unavailable at boot.
const webRetry = 30 * time.Second

// run serves until ctx ends. An endpoint that cannot start does not stop the node; the status reports it.
func (e *webEndpoint) run(ctx context.Context) error {
	for {
		e.mu.Lock()
		if cfg := e.parts.node.webConfig(); e.gate == nil && cfg.Enabled() {
			if e.failed = e.start(cfg, false); e.failed != nil {
				e.parts.node.log.Error("the web endpoint does not run", "err", e.failed)
			}
		}
		e.mu.Unlock()
		select {
		case <-time.After(webRetry):
		case <-ctx.Done():
			e.mu.Lock()
			defer e.mu.Unlock()
			e.ended = true
			e.halt()
			return nil
		}
	}
}

// change replaces the configuration. After an error, the previous one stays in force.
func (e *webEndpoint) change(cfg webgate.Config) error {
	n := e.parts.node
	if problems := n.cfg.validateWeb(cfg); len(problems) > 0 {
		return problems
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended {
		return fault.New(fault.Unavailable, "change the web endpoint", "the node is shutting down")
	}
	if !cfg.Enabled() {
		e.halt()
	} else if err := e.start(cfg, true); err != nil {
		if old := n.webConfig(); e.gate == nil && old.Enabled() {
			e.failed = e.start(old, false)
		}
		return err
	}
	e.failed = nil
	n.forgetLostWeb()
	n.mu.Lock()
	n.web = cfg
	n.mu.Unlock()
	e.parts.cluster.AnnounceWeb(cfg.Announcement())
	return nil
}

// start replaces the running gate. e.mu is held.
func (e *webEndpoint) start(cfg webgate.Config, byOperator bool) error {
	n := e.parts.node
	gate, err := webgate.New(cfg, webgate.Env{Dir: filepath.Join(n.cfg.DataDir, "acme"), Take: e.parts.client.Take,
		Link: func() string { return e.parts.cluster.ClusterFile().Link().String() }, TURN: e.parts.serveTURN(),
		Logger: n.log, OrderNow: byOperator})
	if err != nil {
		return err
	}
	e.halt()
	l, err := e.listen(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := gate.Serve(ctx, l); err != nil {
			n.log.Error("the web endpoint stopped", "err", err)
		}
	})
	e.gate = gate
	e.stop = func() {
		cancel()
		serving.Wait()
	}
	return nil
}

func (e *webEndpoint) listen(cfg webgate.Config) (net.Listener, error) {
	n := e.parts.node
	if n.cfg.sharesClientPort(cfg) {
		return e.parts.client.Share(), nil
	}
	l, err := n.listen("browsers", cfg.ListenAddr())
	switch {
	case err != nil:
		return nil, err
	case cfg.BehindProxy: // all connections have the proxy's address
		return rpc.Patient(l), nil
	}
	return rpc.LimitStrangers(l), nil
}

// halt stops the gate, if one runs. e.mu is held.
func (e *webEndpoint) halt() {
	if e.gate != nil {
		e.stop()
		e.gate = nil
	}
}

// state returns nil if the endpoint is off.
func (e *webEndpoint) state() *webgate.State {
	e.mu.Lock()
	defer e.mu.Unlock()
	cfg := e.parts.node.webConfig()
	if !cfg.Enabled() {
		return nil
	}
	s := webgate.StateOf(cfg)
	if e.gate != nil {
		s = e.gate.State(time.Now())
	} else if e.failed != nil {
		s.Problem = e.failed.Error()
	}
	return &s
}

func (n *Node) webConfig() webgate.Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.web
}

// sharesClientPort reports whether web listens on the port of the client listener.
func (c *Config) sharesClientPort(web webgate.Config) bool {
	_, client, _ := net.SplitHostPort(c.Listen.Client)
	_, port, _ := net.SplitHostPort(web.ListenAddr())
	return port == client
}

// validateWeb returns the problems of web as a section of c.
func (c *Config) validateWeb(web webgate.Config) Problems {
	p := Problems(web.Validate())
	if !web.Enabled() {
		return p
	}
	if source := web.Source(); c.sharesClientPort(web) && (source == webgate.FromProxy || source == webgate.NoTLS) {
		p = append(p, "web.listen: can share the port of listen.client only with a certificate of its own")
	}
	if c.roles()&directory.RoleRelay == 0 {
		p = append(p, "roles: lacks relay, which a web endpoint needs")
	}
	if len(c.Advertise.Client) >= directory.MaxClientAddrs {
		p = append(p, "advertise.client: has too many addresses to announce a web endpoint as well")
	}
	return p
}

// CheckWeb reports what can be known without starting the node about whether it can serve web. Errors: Invalid,
// NotFound.
func (c *Config) CheckWeb(web webgate.Config) error {
	if problems := c.validateWeb(web); len(problems) > 0 {
		return problems
	}
	if !web.Enabled() {
		return nil
	}
	_, err := webgate.New(web, webgate.Env{})
	return err
}

func (p *parts) handleWeb(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/web", func(w http.ResponseWriter, r *http.Request) {
		var cfg webgate.Config
		err := readJSON(w, r, &cfg)
		if err == nil {
			err = p.web.change(cfg)
		}
		answer(w, struct{}{}, err)
	})
}

// SetWeb starts, changes or stops the node's web endpoint, until the node restarts. Errors: Invalid (the endpoint
// cannot run like that, and is unchanged), Unavailable.
func (a *Admin) SetWeb(ctx context.Context, cfg webgate.Config) error {
	err := a.ask(ctx, http.MethodPost, "web", cfg, new(struct{}))
	if refusal, ok := errors.AsType[*fault.Error](err); ok && refusal.Kind == fault.Invalid {
		refusal.Op = "" // the node's text names the operation
	}
	return err
}

// SetWeb is like Admin.SetWeb for node i. The setting outlasts a restart. It returns when the directories of all
// running nodes have the change.
func (e *Embedded) SetWeb(ctx context.Context, i int, cfg webgate.Config) error {
	m := e.member(i)
	r := m.run()
	if r == nil {
		return fault.New(fault.NotFound, "change the web endpoint", "node %d is not running", i)
	}
	if err := r.node.endpoint.Load().change(cfg); err != nil {
		return err
	}
	m.mu.Lock()
	m.cfg.Web = cfg
	m.mu.Unlock()
	for _, other := range e.all() {
		for !other.lists(m, cfg.Announcement()) {
			select {
			case <-time.After(20 * time.Millisecond):
			case <-ctx.Done():
				return errors.Join(fault.New(fault.Unavailable, "announce the web endpoint", "timed out"), ctx.Err())
			}
		}
	}
	return nil
}

// lists reports whether m's directory has the announcement for a node. It is true if m does not run.
func (m *member) lists(node *member, announcement string) bool {
	r := m.run()
	if r == nil {
		return true
	}
	c, err := r.node.running()
	if err != nil {
		return false
	}
	d, _ := c.Directory()
	entry, ok := d.Node(node.id)
	return ok && cmp.Or(directory.WebAddrs(entry.ClientAddrs)...) == announcement
}

// Link returns the cluster's current link, as node i gives it. Errors: NotFound, Unavailable (it is not running).
func (e *Embedded) Link(i int) (directory.Link, error) {
	r := e.member(i).run()
	if r == nil {
		return directory.Link{}, fault.New(fault.NotFound, "get the cluster link", "node %d is not running", i)
	}
	c, err := r.node.running()
	if err != nil {
		return directory.Link{}, err
	}
	return c.ClusterFile().Link(), nil
}
