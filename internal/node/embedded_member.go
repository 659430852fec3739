package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/onionrouter"
)

// member is one node of an embedded cluster, across restarts.
type member struct {
	cfg    Config
	id     ident.NodeID
	log    *slog.Logger
	faults *netfault.Switch

	storage func(ident.NodeID, onionrouter.Storage) onionrouter.Storage
	onHung  func(error)
	disk    cluster.DiskConfig
	push    webpush.Network

	mu      sync.Mutex
	current *life // nil when the node does not run
}

// life is one run of a node.
type life struct {
	node   *Node
	cancel context.CancelFunc
	done   chan struct{} // closed when Run has returned
	err    error         // of Run; read after done
}

func newMember(file string, cfg EmbeddedConfig, faults *netfault.Switch) (*member, error) {
	loaded, err := Load(Layers{File: file, Flags: map[string]string{"admin_socket": ""}})
	if err != nil {
		return nil, err
	}
	m := &member{cfg: loaded.Config, log: cfg.Logger, faults: faults, storage: cfg.Storage,
		onHung: cfg.OnHung, push: cfg.PushNetwork}
	if cfg.NoOps {
		m.cfg.Listen.Ops = ""
	}
	m.faults.SetDelay(cfg.Latency, cfg.Loss)
	n, err := m.make()
	if err != nil {
		return nil, err
	}
	m.id = n.ID()
	return m, nil
}

func (m *member) make() (*Node, error) {
	return New(m.cfg, Options{Logger: m.log, Faults: m.faults, Storage: m.storage, OnHung: m.onHung,
		Disk: m.disk, PushNetwork: m.push})
}

func (m *member) run() *life {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// start runs the node in the background.
func (m *member) start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.current != nil {
		return fault.New(fault.Exists, "start node "+m.cfg.Name, "it runs")
	}
	n, err := m.make()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &life{node: n, cancel: cancel, done: make(chan struct{})}
	m.current = l
	go func() {
		defer close(l.done)
		l.err = n.Run(ctx)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.current = nil
	}()
	return nil
}

// stop stops the node, with crash unless that is nil, and waits for Run to return.
func (m *member) stop(crash func(*Node)) error {
	l := m.run()
	if l == nil {
		return fault.New(fault.NotFound, "stop node "+m.cfg.Name, "it is not running")
	}
	if crash != nil {
		crash(l.node)
	}
	l.cancel()
	<-l.done
	if errors.Is(l.err, errCrashed) && crash != nil {
		return nil
	}
	return l.err
}

// waitReady waits until the node is ready, or has ended.
func (m *member) waitReady(ctx context.Context) error {
	l := m.run()
	if l == nil {
		return fault.New(fault.Unavailable, "wait for node "+m.cfg.Name, "it is not running")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-l.done:
		case <-ctx.Done():
		}
	}()
	err := l.node.WaitReady(ctx)
	select {
	case <-l.done:
		if l.err != nil {
			return l.err
		}
		return fault.New(fault.Unavailable, "wait for node "+m.cfg.Name, "it stopped")
	default:
		return err
	}
}
