package session

import (
	"context"
	"net"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/proxy"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// ChooseProxy returns the proxy for all connections of this session, or nil. It need not open the profile, but may
// ask for its password. Errors: those of client.Config.ChooseProxy and Unlock, with hints.
func (s *Session) ChooseProxy(ctx context.Context) (chosen *proxy.Proxy, err error) {
	if s.Client != nil {
		return s.Client.Proxy(), nil
	}
	cfg := s.config()
	if err := s.WithLock(ctx, func(password string) (err error) {
		cfg.Password = password
		chosen, err = cfg.ChooseProxy()
		return err
	}); err != nil {
		return nil, s.OpenError(err)
	}
	return chosen, nil
}

// dialer returns how nodes are reached without a client. Errors: those of ChooseProxy.
func (s *Session) dialer(ctx context.Context) (rpc.DialFunc, error) {
	through, err := s.ChooseProxy(ctx)
	direct := s.Dial
	if direct == nil {
		direct = func(ctx context.Context, addr string) (net.Conn, error) {
			return machinenet.DialContext(ctx, "tcp", addr)
		}
	}
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return through.Dial(ctx, direct, addr) }, err
}

// DirectClusterFile is ClusterFile for tests and measurements, whose clients connect directly. It fails if the user
// has asked for a proxy.
func (s *Session) DirectClusterFile(ctx context.Context) (*directory.ClusterFile, error) {
	cf, err := s.ClusterFile(ctx)
	if err != nil {
		return nil, err
	}
	through, err := s.ChooseProxy(ctx)
	if err == nil && through.CoversCluster(cf) {
		err = cli.Usage("this command cannot use the proxy %s; add --proxy off to connect directly", through)
	}
	return cf, err
}

// CheckHostProxy refuses a forwarded command if it asks for a proxy that the profile's holder does not use. The
// caller's environment is satisfied by any proxy.
func (s *Session) CheckHostProxy(getenv func(string) string) error {
	if s.Client == nil {
		return nil
	}
	wanted, used := proxy.FromEnv(getenv), s.Client.Proxy()
	switch {
	case s.Proxy != "":
		wanted, _ = proxy.Parse(s.Proxy) // it was checked with the other flags
		if wanted.Equal(used) {
			return nil
		}
	case s.Client.ProxyCoversCluster(used) || !s.Client.ProxyCoversCluster(wanted):
		return nil
	}
	return cli.Fail("use proxy "+describe(wanted), fault.New(fault.Exists, "",
		"the program that has the profile open runs with proxy %s: stop it, or change the setting \"proxy\"",
		describe(used)), s.Self()+" settings get proxy")
}

func describe(p *proxy.Proxy) string {
	if p == nil {
		return proxy.Off
	}
	return p.String()
}
