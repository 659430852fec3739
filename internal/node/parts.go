package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/calling/callrelay"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/onionrouter"
)

// parts holds the components of a running node.
type parts struct {
	node    *Node
	cluster *cluster.Node
	router  *onionrouter.Router
	calls   *callrelay.Relay // nil: off
	peer    *rpc.PeerListener
	client  *rpc.ClientListener
	ops     net.Listener // nil: none
	admin   net.Listener // nil: none
	metrics *metrics
	web     *webEndpoint
	push    *webpush.Sender

	injected atomic.Pointer[Fault] // the last that the admin socket has set; nil: none
}

// build creates the parts and binds the listeners. It starts nothing.
func (n *Node) build(data *dataDir, end *end) (_ *parts, err error) {
	p := &parts{node: n}
	defer func() {
		if err != nil {
			p.closeListeners()
		}
	}()
	cfg := n.clusterConfig(data, end, p.hung)
	p.metrics = newMetrics(p)
	cfg.Disk.OnWrite = p.metrics.load.observeWrite
	p.push = p.newPushSender()
	cfg.ProbeCalls, cfg.Notify, cfg.RelayProblems = p.probeCalls, p.notifyFunc(), p.relayProblems
	cfg.Report = p.report
	if p.cluster, err = cluster.New(cfg); err != nil {
		return nil, err
	}
	p.web = &webEndpoint{parts: p}
	if web := n.webConfig(); web.Enabled() {
		p.cluster.AnnounceWeb(web.Announcement())
	}
	p.calls = n.newCallRelay(p.cluster)
	routing := n.routerConfig(p.cluster, p.metrics.requests)
	routing.Storage = callTickets{p.calls, routing.Storage}
	if p.router, err = onionrouter.New(routing); err != nil {
		return nil, err
	}
	if err = p.cluster.PublishOnionKeys(end.ctx, p.router.OnionKeys()); err != nil {
		// Before Run, this only records the keys for the first registration.
		return nil, err
	}

	peer, err := n.listen("nodes", n.cfg.Listen.Peer)
	if err != nil {
		return nil, err
	}
	p.peer = rpc.NewPeerListener(n.faults.Listen(peer), rpc.PeerConfig{Identity: p.cluster.Identity(),
		Trust: p.cluster.Trust, Link: p.router.TakeLink, Logger: n.log})
	client, err := n.listen("clients", n.cfg.Listen.Client)
	if err != nil {
		return nil, err
	}
	p.client = rpc.NewClientListener(client, rpc.ClientConfig{Identity: p.cluster.Identity(), Logger: n.log,
		Call: p.takeCall(), Busy: p.router.Busy})
	if n.cfg.Listen.Ops != "" {
		if p.ops, err = n.listen("ops", n.cfg.Listen.Ops); err != nil {
			return nil, err
		}
	}
	if n.cfg.AdminSocket != "" {
		if p.admin, err = listenUnix(n.cfg.AdminSocket); err != nil {
			return nil, err
		}
	}
	p.cluster.RegisterPeer(p.peer.Server())
	p.cluster.RegisterClient(p.client.Server())
	p.router.RegisterPeer(p.peer.Server())
	p.router.RegisterClient(p.client.Server())
	return p, nil
}

func (n *Node) onionDir() string { return filepath.Join(n.cfg.DataDir, "onion") }

func (n *Node) routerConfig(c *cluster.Node, requests *requestMetrics) onionrouter.Config {
	out := onionrouter.Config{
		Self:      n.id,
		Dir:       n.onionDir(),
		Directory: &view{cluster: c},
		DialPeer:  c.DialPeer,
		DialLink:  c.DialLink,
		Now:       c.Now,
		Admit:     c.AdmitClient,
		UserOf:    c.UserOf,
		NoRelay:   n.cfg.roles()&directory.RoleRelay == 0,
		Logger:    n.log,
	}
	if n.cfg.roles()&directory.RoleStorage != 0 {
		out.Storage = measuredStorage{storage{c}, requests}
		if n.storage != nil {
			out.Storage = n.storage(n.id, out.Storage)
		}
	}
	return out
}

func (n *Node) clusterConfig(data *dataDir, end *end, onHung func(error)) cluster.Config {
	c := &n.cfg
	var options directory.Options
	if c.BootstrapExpect == 1 {
		options = directory.GrowingOptions()
	}
	if c.Limits.InviteOnly {
		options = options.InviteOnlyFromTheStart()
	}
	return cluster.Config{
		Name:            n.cfg.Name,
		Identity:        n.key,
		ClusterFile:     n.file,
		Secret:          n.secret,
		Ticket:          n.ticket,
		BootstrapExpect: c.BootstrapExpect,
		Dir:             c.DataDir,
		Roles:           c.roles(),
		Zone:            c.Zone,
		Operator:        c.Operator,
		Weight:          uint16(c.Weight),
		PeerAddr:        c.Advertise.Peer,
		ClientAddrs:     c.Advertise.Client,
		GossipBind:      c.Listen.Gossip,
		GossipAdvertise: c.Advertise.Gossip,
		Join:            c.Join,
		Swarms:          c.Swarms,
		Replication:     c.Replication,
		Params: directory.Params{
			StampDifficulty: uint8(c.Limits.StampDifficulty), QuotaBytes: uint64(c.Limits.MailboxQuota),
			CircuitsPerConn: uint16(c.Limits.ClientCircuits), MaxFileBytes: uint64(c.Limits.MaxFile),
			Options: options,
		},
		KeepDays:        c.Limits.KeepDays,
		Incarnation:     data.info.Incarnation,
		WALSegmentBytes: int(c.WALSegment),
		Faults:          n.faults,
		Logger:          n.log,
		OnFatal:         func(err error) { n.fatal(end, err) },
		OnHung:          onHung,
		Disk:            n.disk,

		FounderCertificate: c.founderCertificate(),
	}
}

// fatal stops the node without a flush, because no file may be written after a failed write.
func (n *Node) fatal(end *end, err error) {
	n.log.Error("disk failed", "err", err)
	end.with(err)
	n.Crash()
}

// hung stops a node whose disk has hung. It closes the connections first: even exiting may block on the disk,
// and other nodes must not wait for that.
func (p *parts) hung(err error) {
	closed := make(chan struct{})
	go func() { defer close(closed); p.closeListeners() }()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
	if p.node.onHung != nil {
		p.node.onHung(err)
	}
}

func (p *parts) closeListeners() {
	if p.peer != nil {
		p.peer.Close()
	}
	if p.client != nil {
		p.client.Close()
	}
	for _, l := range []net.Listener{p.ops, p.admin} {
		if l != nil {
			_ = l.Close()
		}
	}
}

// publishKeys keeps the relay's onion keys in the directory up to date. The cluster retries while the directory
// is unreachable. After a rejection, the next attempt comes with the next period's keys.
func (p *parts) publishKeys(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.router.KeysChanged():
		}
		if err := p.cluster.PublishOnionKeys(ctx, p.router.OnionKeys()); err != nil && ctx.Err() == nil {
			p.node.log.Error("onion keys not published", "err", err)
		}
	}
}

// listenUnix binds the admin socket, replacing one left by a crashed process. The data directory's lock
// guarantees that no other process of this node is running.
func listenUnix(path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fault.Wrap(fault.Invalid, "listen for admin", err)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSocket != 0 {
		_ = os.Remove(path)
	}
	l, err := net.Listen("unix", path)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w: set admin_socket to a path in a writable directory, such as data_dir", err)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, "listen for admin", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		_ = l.Close()
		return nil, fault.Wrap(fault.Invalid, "listen for admin", err)
	}
	return l, nil
}

// identity reads the node's key, or generates one for a node that has never run.
func identity(path, dataDir string) (private.SigningKey, error) {
	key, err := ReadIdentity(path)
	if !errors.Is(err, fault.NotFound) {
		return key, err
	}
	if _, statErr := os.Stat(filepath.Join(dataDir, "node.json")); statErr == nil {
		// A node that has run must not restart with a new identity.
		return private.SigningKey{}, fault.Wrap(fault.NotFound, "read identity "+path, ErrKeyGone)
	}
	return NewIdentity(path)
}

// storage adapts the cluster node to onionrouter.Storage.
type storage struct{ cluster *cluster.Node }

func (s storage) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	return s.cluster.Do(ctx, tag, signed)
}

func (s storage) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(envelope.Seq, []byte) error) error {
	return s.cluster.Subscribe(ctx, tag, signed,
		func(e envelope.Envelope) error { return send(e.Seq, e.Encode()) })
}

// view implements onionrouter.Directory. It computes the digest once per version.
type view struct {
	cluster *cluster.Node

	mu     sync.Mutex
	of     *directory.Signed
	digest [32]byte
}

func (v *view) Current() (*directory.Directory, [32]byte) {
	d, signed := v.cluster.Directory()
	if d == nil {
		return nil, [32]byte{}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.of != signed {
		v.of, v.digest = signed, directory.Digest(signed.Body)
	}
	return d, v.digest
}
