// Package onionrouter implements a node's part in the onion network: the relay that forwards a circuit's
// cells, and the storage end at which a circuit reaches a swarm. The package exists for Starling's own
// commands, and has no stable API.
//
// New validates a Config and loads the onion keys and the replay set. Run rotates the keys, and closes all
// circuits when its context ends. RegisterClient and RegisterPeer register the gRPC stream of cells
// (internal/transport/cellstream) on the two listeners, and TakeLink accepts the connections that circuits between
// nodes share. The node publishes OnionKeys in the directory.
//
// A relay keeps no log of circuits. On any failure its neighbours see the stream end with one constant
// status; only the client learns more, from a cell or a CREATED sealed for it. Formats and keys: package
// onion and docs/internals/formats/onion.md, section 2.
package onionrouter

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Storage serves the requests of circuits that end at this node. It must be safe for concurrent use.
type Storage interface {
	// Do answers an encoded envelope.Signed with an encoded envelope.Response, which also carries any error.
	Do(ctx context.Context, tag [32]byte, signed []byte) []byte
	// Subscribe calls send with each encoded envelope after the subscription's cursor, in order. It returns a
	// *fault.Error when ctx ends, send fails, or the subscription is rejected or ends. send blocks until the
	// client acknowledges, so it must not delay other work.
	Subscribe(ctx context.Context, tag [32]byte, signed []byte,
		send func(seq envelope.Seq, envelope []byte) error) error
}

// Directory is the node's view of the cluster.
type Directory interface {
	// Current returns the newest directory and the digest of its bytes; nil before the first.
	Current() (*directory.Directory, [32]byte)
}

// Config configures a Router.
type Config struct {
	Self      ident.NodeID // this node
	Dir       string       // directory of the onion keys and replay files; created if absent (0700)
	Storage   Storage      // nil: this node does not serve as a storage end
	Directory Directory

	// DialPeer returns the connection to another node's peer listener; it is shared and never closed here.
	DialPeer func(ctx context.Context, node ident.NodeID) (grpc.ClientConnInterface, error)

	// DialLink, if not nil, opens a connection to another node's TakeLink.
	DialLink func(ctx context.Context, node ident.NodeID) (net.Conn, error)

	// Admit, if not nil, decides whether the client with a pass, which may be nil, gets a circuit. Its error
	// is sent to the client. admitted must not block; Recheck ends the circuit once it returns false.
	Admit func(ctx context.Context, pass []byte) (admitted func() bool, err error)

	// UserOf, if not nil, identifies the user of a pass that Admit has accepted, or returns "" if the cluster is open. Such
	// a user has limits of its own, instead of the default ones of its address.
	UserOf func(pass []byte) string

	NoRelay bool // hops 1 to 3 are refused: the node is a storage end only

	Now    func() time.Time // clock for buckets and periods; nil: time.Now
	Logger *slog.Logger     // nil: nothing is logged
}

// Stats holds a Router's counters. None identifies a circuit or a client.
type Stats struct {
	Circuits int    // circuits through or ending at this node now
	Created  uint64 // create packets served
	Refused  uint64 // create packets that did not open, were replays, or met a limit
	Failed   uint64 // circuits whose next hop could not be reached
}

// Router is a node's part in the onion network. It is safe for concurrent use.
type Router struct {
	cfg    Config
	keys   *keyring
	replay *replaySet
	limits limits
	links  *links
	crypto chan struct{} // semaphore that limits concurrent decryption of create packets

	intake   intake
	requests requestTimes
	refusals refusals

	running sync.WaitGroup // circuits and links
	mu      sync.Mutex
	live    map[*circuit]struct{}
	closed  bool

	held                     atomic.Int64 // bytes of large responses that clients have not read
	created, refused, failed atomic.Uint64
}

// New loads or generates the onion keys and loads the replay set. It starts nothing. Errors: Invalid (Config),
// Corrupt (the key file), Internal (the disk).
func New(cfg Config) (*Router, error) {
	const op = "make onion router"
	if cfg.Self.IsZero() || cfg.Dir == "" || cfg.Directory == nil || cfg.DialPeer == nil {
		return nil, fault.New(fault.Invalid, op, "Self, Dir, Directory and DialPeer must be set")
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	now := cfg.Now()
	keys, fresh, err := openKeyring(cfg.Dir, now, cfg.Logger)
	if err != nil {
		return nil, err
	}
	replay, err := openReplay(cfg.Dir, bootID(), !fresh, now)
	if err != nil {
		return nil, err
	}
	return &Router{
		cfg: cfg, keys: keys, replay: replay,
		limits: newLimits(), links: newLinks(),
		crypto: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
		live:   map[*circuit]struct{}{},
	}, nil
}

// Run rotates keys and drops old replay buckets until ctx ends. It then closes every circuit, waits for them
// and returns nil. Circuits whose clients do not read end only with their connections, so the listeners must be
// closed at the same time. Errors: Internal (a disk failed; a relay must not run without its replay file).
func (r *Router) Run(ctx context.Context) error {
	defer r.replay.close()
	defer r.running.Wait()
	defer r.stop()
	stalled := time.NewTicker(stallAfter)
	defer stalled.Stop()
	for {
		now := r.cfg.Now()
		next := time.Unix((now.Unix()/onion.BucketSeconds+1)*onion.BucketSeconds, 0)
		timer := time.NewTimer(next.Sub(now))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-stalled.C: // also picks up a jump of the clock
			timer.Stop()
			r.endStalled()
			r.Recheck() // admission can also expire
		case <-timer.C:
		}
		now = r.cfg.Now()
		r.limits.prune(now)
		if err := errors.Join(r.replay.prune(now), r.keys.rotate(now, r.inUse(now))); err != nil {
			return fault.Wrap(fault.Internal, "run onion router", err)
		}
	}
}

func (r *Router) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.links.stop()
	for c := range r.live {
		c.cancel()
	}
}

// Recheck ends the circuits of clients that are no longer admitted.
func (r *Router) Recheck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.live {
		if c.admitted != nil && !c.admitted() {
			c.cancel()
		}
	}
}

// spawn runs f in a goroutine that Run waits for. It returns false if the router has stopped.
func (r *Router) spawn(f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.running.Go(f)
	}
	return !r.closed
}

// isNeeded reports whether the cluster has no relay to spare, so that this one must serve at once after a power cut.
func (r *Router) isNeeded() bool {
	d, _ := r.cfg.Directory.Current()
	return d != nil && d.Relays() <= len(ident.Path{})
}

// inUse returns the newest period not later than now of which the directory lists a key of this node; 0 if
// none.
func (r *Router) inUse(now time.Time) uint32 {
	d, _ := r.cfg.Directory.Current()
	if d == nil {
		return 0
	}
	n, ok := d.Node(r.cfg.Self)
	if !ok {
		return 0
	}
	k, ok := n.OnionKey(periodOf(now))
	if !ok {
		return 0
	}
	return k.Period
}

// OnionKeys returns the keys to publish: of this period and the next four.
func (r *Router) OnionKeys() []directory.OnionKey { return r.keys.published(r.cfg.Now()) }

// KeysChanged receives when the result of OnionKeys changes. Only one goroutine may receive from it.
func (r *Router) KeysChanged() <-chan struct{} { return r.keys.changed }

// Stats returns the counters.
func (r *Router) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Stats{Circuits: len(r.live), Created: r.created.Load(), Refused: r.refused.Load(),
		Failed: r.failed.Load()}
}
