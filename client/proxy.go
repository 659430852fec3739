package client

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// ProxyOff is the value of Config.Proxy for direct connections.
const ProxyOff = proxy.Off

// ChooseProxy returns the proxy that a client of cfg would use, without opening its profile. It is nil if
// connections are direct. Errors: Invalid (Proxy is malformed), *Locked, *Damage.
func (cfg Config) ChooseProxy() (*proxy.Proxy, error) {
	url := cfg.Proxy
	if url == "" && cfg.Dir != "" {
		var err error
		if url, err = profile.ProxyOf(cfg.Dir, cfg.Password); err != nil {
			return nil, err
		}
	}
	return proxyOf(url, cfg.Getenv)
}

// fromEnvironment precedes a stored URL that KeepProxy has taken from the environment. It counts only where that names no proxy.
const fromEnvironment = "environment:"

// proxyOf returns the proxy of a URL or, if that is "", of the environment.
func proxyOf(url string, getenv func(string) string) (*proxy.Proxy, error) {
	url, yields := strings.CutPrefix(url, fromEnvironment)
	if getenv != nil && (url == "" || yields) {
		if named := proxy.FromEnv(getenv); named != nil {
			return named, nil
		}
	}
	if url == "" {
		return nil, nil
	}
	return proxy.Parse(url)
}

// makeNewDevice is makeClient for a device without keys. It stores the proxy in the profile, so that a program that is started
// without it does not connect directly.
func makeNewDevice(cfg Config, p *profile.Profile, id ident.AccountID) (*Client, error) {
	chosen, err := proxyOf(cfg.Proxy, nil)
	if chosen != nil {
		err = p.SetProxy(cfg.Proxy)
	}
	if err != nil {
		return nil, err
	}
	c, err := makeClient(cfg, p, id, nil)
	if err != nil {
		return nil, err
	}
	return c, c.KeepProxy(c.Proxy())
}

// KeepProxy stores a proxy of the environment in the profile, for programs whose environment names none. It does nothing if SetProxy has
// stored one, or if the cluster is exempt from it. through can be nil. Errors: Invalid (it is malformed), Corrupt.
func (c *Client) KeepProxy(through *proxy.Proxy) error {
	kept, err := c.profile.Proxy()
	isChosen := kept != "" && !strings.HasPrefix(kept, fromEnvironment)
	if err != nil || isChosen || !c.ProxyCoversCluster(through) {
		return err
	}
	url, err := through.URL()
	if err != nil {
		return err
	}
	if err := c.profile.SetProxy(fromEnvironment + url); err != nil {
		return err
	}
	if !through.Equal(c.Proxy()) {
		c.route.change(through)
	}
	return nil
}

// Proxy returns the proxy in use, or nil if connections are direct.
func (c *Client) Proxy() *proxy.Proxy { return c.route.current() }

// ProxyCoversCluster reports whether p applies to any of the nodes that the cluster file names.
func (c *Client) ProxyCoversCluster(p *proxy.Proxy) bool { return p.CoversCluster(c.core.Cluster) }

// SetProxy stores a proxy in the profile, as for Config.Proxy, and uses it from now on: all connections are made
// again. ProxyOff removes it, so that only Config.Getenv can name one. Errors: Invalid.
func (c *Client) SetProxy(ctx context.Context, url string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	chosen, err := proxy.Parse(url)
	if err != nil {
		return err
	}
	if chosen == nil {
		url = ""
		chosen, _ = proxyOf(url, c.route.getenv) // only a URL can fail
	}
	if err := c.profile.SetProxy(url); err != nil {
		return err
	}
	c.route.change(chosen)
	return nil
}

// KeptProxy returns the URL of the proxy that the profile stores, with its password masked, or "". Errors: Corrupt.
func (c *Client) KeptProxy() (string, error) {
	url, err := c.profile.Proxy()
	if err != nil {
		return "", err
	}
	kept, err := proxyOf(url, nil)
	return kept.String(), err
}

// route opens all of a client's connections, so that none bypasses its proxy.
type route struct {
	tcp, udp proxy.DialFunc // udp is nil if there is no UDP
	getenv   func(string) string
	origin   string // see Config.Origin

	mu      sync.Mutex
	proxy   *proxy.Proxy
	conns   map[*routedConn]bool // the open ones
	trouble error                // of the last attempt through the proxy
}

// newRoute returns the route of cfg for a proxy, which may be nil.
func newRoute(cfg Config, through *proxy.Proxy) *route {
	r := &route{tcp: cfg.Dial, udp: cfg.DialUDP, getenv: cfg.Getenv, origin: cfg.Origin, proxy: through,
		conns: map[*routedConn]bool{}}
	machine := func(network string) proxy.DialFunc {
		return func(ctx context.Context, addr string) (net.Conn, error) {
			return machinenet.DialContext(ctx, network, addr)
		}
	}
	if cfg.Dial == nil {
		r.tcp = machine("tcp")
		if r.udp == nil {
			r.udp = machine("udp")
		}
	}
	return r
}

// routeOf returns the route of an open profile. If its proxy is unreadable, the profile works offline.
func routeOf(cfg Config, p *profile.Profile) (*route, error) {
	url := cfg.Proxy
	if url == "" {
		var err error
		if url, err = p.Proxy(); err != nil {
			return newRoute(cfg, proxy.Broken(err)), nil
		}
	}
	through, err := proxyOf(url, cfg.Getenv)
	return newRoute(cfg, through), err
}

func (r *route) current() *proxy.Proxy {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.proxy
}

// proxyError returns why the last connection through the proxy failed, or nil.
func (r *route) proxyError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.trouble
}

// change switches to another proxy and closes the connections that were made before.
func (r *route) change(to *proxy.Proxy) {
	r.mu.Lock()
	r.proxy, r.trouble = to, nil
	open := slices.Collect(maps.Keys(r.conns))
	r.mu.Unlock()
	for _, conn := range open {
		conn.Close()
	}
}

func (r *route) dial(ctx context.Context, addr string) (net.Conn, error) {
	through := r.current()
	conn, err := through.Dial(ctx, r.tcp, addr)
	if through.Covers(addr) && !errors.Is(ctx.Err(), context.Canceled) {
		r.mu.Lock()
		r.trouble = err
		r.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	return r.track(conn, through)
}

func (r *route) dialUDP(ctx context.Context, addr string) (net.Conn, error) {
	through := r.current()
	if r.udp == nil || through.Covers(addr) {
		return nil, fault.New(fault.Unavailable, "dial "+addr, "UDP would bypass the proxy")
	}
	conn, err := r.udp(ctx, addr)
	if err != nil {
		return nil, err
	}
	return r.track(conn, through)
}

// track registers a connection that was made for a proxy, unless that has changed meanwhile.
func (r *route) track(conn net.Conn, madeFor *proxy.Proxy) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.proxy != madeFor {
		conn.Close()
		return nil, fault.New(fault.Unavailable, "dial", "the proxy has changed")
	}
	tracked := &routedConn{conn, r}
	r.conns[tracked] = true
	return tracked, nil
}

type routedConn struct {
	net.Conn
	route *route
}

func (c *routedConn) Close() error {
	c.route.mu.Lock()
	delete(c.route.conns, c)
	c.route.mu.Unlock()
	return c.Conn.Close()
}
