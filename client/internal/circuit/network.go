// Package circuit is the client side of the onion network. It selects guards, builds and reuses circuits, and
// carries requests and subscriptions over them.
//
// A Network serves one profile. New loads the saved guards and directory, and Run owns every goroutine. Do
// and Subscribe wait for the first directory and use a circuit to a replica of the mailbox's swarm;
// destinations never share a circuit, except the groups of a device that has many (groups.go). Every operation is
// idempotent, so a request with an unknown outcome is retried on another circuit until its context ends.
//
// The package trusts only the cluster file and directories signed as it requires, and never accepts an older
// directory than the newest it has seen. Formats: docs/internals/formats/onion.md, section 2. Path rules: package paths.
package circuit

import (
	"context"
	crand "crypto/rand"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SignFunc signs b (an encoded request or subscription, as label says) for the node and circuit that will
// carry it.
type SignFunc = func(node ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed

// PurposeInbox is the purpose of circuits to the account's own mailbox: subscriptions and requests share one,
// which lives for hours. Circuits of every other purpose take new requests for ten minutes.
const PurposeInbox = "inbox"

// PurposeFile is the purpose of circuits to the mailboxes of files, so that messages never queue behind a
// file.
const PurposeFile = "file"

// purposeSend is the purpose of circuits to other accounts' mailboxes.
const purposeSend = "send"

// Config configures a Network.
type Config struct {
	Cluster *directory.ClusterFile
	Dir     string          // where guards and the newest directory are kept, in the file "network"; "" only without a Mailbox
	Mailbox ident.MailboxID // the account's own mailbox: no node of its swarm is a guard
	Logger  *slog.Logger    // nil: nothing is logged

	// Identity returns what the client presents to guards; nil: nothing.
	Identity func() Identity

	// OnBusy, if not nil, is called when a guard begins to say that the cluster is busy.
	OnBusy func()
	// OnOutage is called when Mailbox becomes unavailable, and with nil when it is no longer known to be. If OnOutage is
	// nil, the mailbox is not watched.
	OnOutage func(cause error)

	Dial rpc.DialFunc // nil: the plain network

	// NotBefore is a time that has passed. If Clock shows an earlier one, Now begins there until a node tells the time.
	NotBefore time.Time

	// ProxyTime returns the time that a proxy may add to a request on a new connection. Nil means none.
	ProxyTime func() time.Duration

	// DialUDP opens the sockets that show this machine's address; nothing is sent. Nil: a change of address is
	// noticed only by the silence that follows.
	DialUDP func(ctx context.Context, addr string) (net.Conn, error)

	Clock func() time.Time // this machine's clock; nil: time.Now

	// Yield, if not nil, is called before the key exchanges of each new circuit, and lets other work use the only thread.
	Yield func()
}

// Status is the state of the network for display.
type Status struct {
	Nodes, Swarms int
	Version       uint64        // of the directory; 0: none yet
	Circuits      []Info        // live circuits, the oldest first
	Skew          time.Duration // client time minus this machine's clock
	TimeInDoubt   time.Duration // for how long no node has confirmed the client time; 0: one has
	TimeKnown     bool          // a node has told the time since the start
	Loopback      bool          // every node is on a loopback address: path rules do not apply
	Notes         []reason.Note // relaxed path rules, clock and validity warnings, the last error
	Caveats       []reason.Note // what the cluster is too small to provide
	Connected     bool          // the connection to a guard is up
	Busy          bool          // a guard says that the cluster is slow from load
	Receiving     bool          // an answer or a push is arriving slowly
	Mailbox       Survey        // of the account; its replicas have states only while it is down

	// Maximum bytes in flight for large requests and for large responses.
	SendWindow, ReceiveWindow int
}

// Info is one live circuit.
type Info struct {
	Purpose string
	Path    ident.Path // guard, middle, exit
	Storage ident.NodeID
	Age     time.Duration
	RTT     time.Duration // of the newest PING, or of the create packet
	Relaxed []string      // path rules that this circuit breaks, in words
}

// Network reaches the mailboxes of a cluster through the onion network. It is safe for concurrent use.
type Network struct {
	accepting sync.Mutex // orders calls of accept
	packing   sync.Mutex // see createPacket

	cfg      Config
	log      *slog.Logger
	clock    *clock
	state    *stateFile
	line     line
	busy     busyState
	activity activity
	outage   outage
	budget   *rate.Limiter // see budget.go
	creates  *rate.Limiter // see pace

	started chan struct{}   // closed by Run
	ctx     context.Context // of Run
	workers sync.WaitGroup  // circuits' goroutines

	downloaded atomic.Pointer[time.Time] // when part of a slow directory last arrived

	planned notify.Broadcast // the path of a circuit was chosen, it takes early cells, or keepLate has kept it

	createLimit atomic.Int64 // see patience; a time.Duration
	built       atomic.Int64 // how long the newest circuit took to build, a time.Duration; 0: there was none

	mu        sync.Mutex // taken after stateFile.mu, never before
	closed    bool
	rng       *rand.Rand
	cluster   *directory.ClusterFile // cfg.Cluster, or a newer file of the same cluster
	view      *view                  // nil before the first directory
	fresh     chan struct{}          // closed and replaced on each new view and each failed fetch
	rechecked notify.Broadcast       // fired by Recheck
	missed    error                  // error of the newest fetch, or nil
	// the current directory, if it has expired and was extended
	witnessed    witnessed
	wake         chan struct{} // asks the directory loop to fetch now
	unbuilt      atomic.Uint32 // circuits that failed since one was built
	guards       map[ident.NodeID]*guard
	penalties    map[ident.NodeID]guardPenalty // guards that failed
	avoided      map[nodeRole]avoidance        // nodes kept off new paths
	failedLinks  map[link]time.Time            // when each last failed
	linksFound   atomic.Uint64                 // additions to failedLinks
	losses       map[ident.NodeID]*losses      // of relays
	clockSamples map[ident.NodeID]clockSample  // the nodes' clocks
	admission    admissionState
	pool         map[key]*slot
	groups       map[ident.MailboxID]*followedGroup
	early        []func(context.Context) // see warm
	making       int                     // circuits being built
	limited      time.Time               // when a guard last refused a circuit because there were too many
	trouble      error                   // error of the last attempt; nil after a success
}

// New loads the profile's state. It starts nothing. Errors: Denied (the state belongs to another cluster),
// Internal.
func New(cfg Config) (*Network, error) {
	if cfg.Cluster == nil || cfg.Dir == "" && cfg.Mailbox != (ident.MailboxID{}) {
		return nil, fault.New(fault.Invalid, "make network", "Cluster must be set, and Dir for an account")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	var seed [32]byte
	crand.Read(seed[:]) // never fails
	n := &Network{
		cfg: cfg, log: cfg.Logger, clock: newClock(cfg.Clock), budget: rate.NewLimiter(budgetRate, budgetBurst),
		creates: rate.NewLimiter(budgetRate, maxPool), failedLinks: map[link]time.Time{},
		started: make(chan struct{}), fresh: make(chan struct{}), wake: make(chan struct{}, 1),
		outage:       outage{doubted: make(chan struct{}, 1), ended: make(chan struct{}, 1)},
		rng:          rand.New(rand.NewChaCha8(seed)),
		guards:       map[ident.NodeID]*guard{},
		avoided:      map[nodeRole]avoidance{},
		losses:       map[ident.NodeID]*losses{},
		clockSamples: map[ident.NodeID]clockSample{},
		pool:         map[key]*slot{},
		groups:       map[ident.MailboxID]*followedGroup{},
		admission:    admissionState{refused: map[ident.NodeID]time.Time{}},
	}
	n.clock.notBefore = cfg.NotBefore
	var err error
	n.cluster = cfg.Cluster
	if n.state, err = openState(cfg.Dir, cfg.Cluster.ID); err != nil {
		return nil, err
	}
	n.state.k.trust(cfg.Cluster)
	n.busy.excused = maps.Clone(n.state.k.Excused)
	n.penalties = loadPenalties(n.state.k.Passed, n.clock.local())
	if s := n.state.signed(); s != nil {
		if n.view, err = n.verify(s); err != nil {
			n.log.Debug("cached directory is unusable, and is fetched again", "error", err)
			n.state.k.Directory = nil
		}
	}
	return n, nil
}

// Run fetches directories and maintains circuits until ctx ends, and then closes everything and returns nil.
// It must be called only once.
func (n *Network) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.ctx = ctx
	close(n.started)
	n.warmEarly()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.followDirectory(ctx) })
	g.Go(func() error { return n.maintainPool(ctx) })
	if n.cfg.OnOutage != nil {
		g.Go(func() error { return n.watchMailbox(ctx) })
	}
	err := g.Wait()
	cancel()
	n.awaitRegistration()
	n.closeAll()
	n.workers.Wait()
	n.saveExcused()
	return err
}

// Directory returns the newest verified directory; nil before the first.
func (n *Network) Directory() *directory.Directory {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.view == nil {
		return nil
	}
	return n.view.dir
}

// Now returns the client time: this machine's monotonic clock, synchronized with the nodes.
func (n *Network) Now() time.Time { return n.clock.date() }

// note records the result of the last attempt for Status.
func (n *Network) note(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.trouble = err
}

// spawn runs f in a goroutine that Run waits for; false once the network is closed.
func (n *Network) spawn(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.workers.Go(f)
	return true
}

func (n *Network) jitter(d time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.rng.Int64N(int64(d) + 1))
}

// sleep waits for d; false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool { return retry.Sleep(ctx, d) == nil }
