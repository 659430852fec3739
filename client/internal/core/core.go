package core

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Tunables holds the client's timeouts and limits.
type Tunables struct {
	// how long the cluster may be silent before waiting callers fail
	Unreachable time.Duration
	// delay from receiving envelopes to confirming them with another replica
	Confirm time.Duration
	// how long a group's second admin lets the first answer a request; the third waits twice as long
	AdminDelay time.Duration
	// minimum age of a group generation before another member's urgent leaf key starts the next
	MinGeneration time.Duration
	// minimum time that a device waits, after a revocation, for the revoking device to rotate the leaf keys
	RevokeWait time.Duration
	// base of the randomized backoff after a lost race for a group's log; doubles with each loss
	RaceBackoff time.Duration
	// called while a commit is stored, at "staged" and "stored"; may be nil
	CommitHook func(ctx context.Context, point string)
	// how long a device without a group's keys waits before it asks the other devices
	GroupAsk time.Duration
	// maximum random delay before a device answers that request, so that only one does
	GroupAnswer time.Duration
	// how long an account's only device waits before it asks the admins
	GroupAlone    time.Duration
	GroupPatience time.Duration // likewise for one of several devices
	// maximum size in bytes of a group's log in memory
	GroupLog         int
	MaxSubscriptions int // groups followed at once if the network does not say; see GroupCapacity
	// idle time after which a group yields its subscription to another
	Quiet time.Duration
	// how long document changes are batched after a delta; the first change is sent immediately
	Coalesce       time.Duration
	SnapshotDeltas int
	SnapshotBytes  int
	// bytes of a history's files that its sender stores before the receiver has taken them
	HistoryAhead uint64
	// returns the free and the total bytes of a directory's disk; nil: the system's answer
	DiskSpace func(dir string) (free, total int64, err error)
	// called between the steps of long work that only reads; see grind.Yield
	Yield func()
}

var DefaultTunables = Tunables{
	Unreachable: 4 * time.Second, Confirm: 30 * time.Second,
	AdminDelay: 5 * time.Second, RaceBackoff: 250 * time.Millisecond, MinGeneration: time.Minute,
	RevokeWait: 30 * time.Second,
	GroupAsk:   5 * time.Second, GroupAnswer: 5 * time.Second, GroupAlone: time.Minute,
	GroupPatience: 10 * time.Minute, GroupLog: 256 << 20,
	MaxSubscriptions: 32, Quiet: 30 * time.Second, Coalesce: 300 * time.Millisecond,
	SnapshotDeltas: 64, SnapshotBytes: 256 << 10, HistoryAhead: 1 << 30,
	Yield: grind.Yield,
}

// Config configures a Core.
type Config struct {
	Dir     string // the profile's directory
	Store   *store.DB
	Secrets *secrets.File
	Cluster *directory.ClusterFile
	Account ident.AccountID // zero: not known yet, see SetAccount
	Keys    *Keyring        // nil: the device has none yet
	Label   string          // name of a new device, as other devices show it
	Logger  *slog.Logger
	// OnFailure is client.Config.OnFailure.
	OnFailure func(text string)
	Tunables  *Tunables
	// how long the cluster may be silent; 0: Tunables.Unreachable
	Patience time.Duration
	Clock    func() time.Time // this machine's clock
	// like Clock, but does not affect the network's time
	Wall    func() time.Time
	Dial    func(ctx context.Context, addr string) (net.Conn, error) // how nodes are reached; nil: TCP
	DialUDP func(ctx context.Context, addr string) (net.Conn, error) // as in NetworkConfig
	// returns why the last connection through a proxy failed; may be nil
	ProxyError func() error
	Proxied    func() bool                          // reports whether Dial leads through a proxy; nil: it does not
	Network    func(NetworkConfig) (Network, error) // nil: NewCircuits
}

// Core holds the state and services that all parts of the client share.
type Core struct {
	Hooks Hooks

	Me       ident.AccountID
	Mailbox  ident.MailboxID
	Cluster  *directory.ClusterFile
	Dir      string   // the profile's directory
	Keys     *Keyring // the device's secrets
	Net      Network
	Link     LinkState
	Log      *slog.Logger
	Failures *contain.Log // of single messages
	Tunables *Tunables
	Label    string           // name of a new device
	Moved    notify.Broadcast // the cursor of the own mailbox moved
	Logged   notify.Broadcast // the event log grew
	Doubted  notify.Broadcast // see Doubt

	cfg          Config
	docs         *devicesync.Replica       // see Docs
	toShare      bool                      // SaveDocuments wrote changes that other devices lack; guarded like docs
	panics       map[position]int          // see Contain; guarded like docs
	stale        bool                      // the caches may differ from the store, because a transaction failed; guarded like docs
	lastDay      atomic.Uint64             // generation<<32 | day of the last Advance
	timeSaved    atomic.Pointer[time.Time] // see renewLastTime
	lastSkew     atomic.Int64              // metaSkew when the network was made
	full         atomic.Bool               // the last transaction found the disk full
	own          chan struct{}             // serializes catch-ups of the account's certificates
	gate         grind.Gate                // see inTurn
	transactions atomic.Int32              // those that run or wait
	fence        fence
	restore      restoreCheck
	// set during Begin of a genesis or recover: any goroutine may adopt the generation, and needs the key for
	// the journal
	mailboxKey atomic.Pointer[account.MailboxKey]
	making     atomic.Pointer[account.Change]        // set during Begin and AdoptKnown; saves a device group read
	identity   atomic.Pointer[Identity]              // see Identity
	succeeded  atomic.Pointer[directory.ClusterFile] // see ClusterFile
	moving     atomic.Bool                           // see expectsLoss
	announcing sync.Mutex                            // see announceChange; never locked inside a transaction
	// cache of mailbox IDs by ident.PeerKey; computing one takes 0.2 ms
	mailboxes sync.Map
	quorums   sync.Map // ident.MailboxID to the quorum of its last store, if that was reduced
}

// New returns a Core and its network. It starts no goroutines.
func New(cfg Config) (*Core, error) {
	c := &Core{Label: cfg.Label, Cluster: cfg.Cluster, Dir: cfg.Dir, Keys: cfg.Keys, Log: cfg.Logger,
		Tunables: cfg.Tunables, cfg: cfg, own: make(chan struct{}, 1), fence: newFence(), panics: map[position]int{}}
	c.restore.turn = make(chan struct{}, 1)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	c.Failures = contain.NewLog(func(text string) {
		c.Log.Error("message not processed", "error", text)
		if cfg.OnFailure != nil {
			cfg.OnFailure(text)
		}
	})
	if c.Tunables == nil {
		c.Tunables = &DefaultTunables
	}
	if c.cfg.Network == nil {
		c.cfg.Network = NewCircuits
	}
	if cfg.Account == (ident.AccountID{}) {
		return c, nil
	}
	return c, c.SetAccount(cfg.Account)
}

// SetAccount binds c to an account and creates a new network for it.
func (c *Core) SetAccount(id ident.AccountID) (err error) {
	c.Me = id
	if c.Mailbox, err = account.MailboxOf(id, c.Cluster.ID); err != nil {
		return err
	}
	if c.Keys != nil {
		c.LoadIdentity()
		if err := c.loadDocuments(); err != nil {
			return err
		}
	}
	return c.Reconnect()
}

// Resume loads the keys that an earlier, unfinished call left on disk.
func (c *Core) Resume() (err error) {
	if c.Keys, err = LoadKeyring(c.cfg.Secrets); err != nil {
		return err
	}
	return c.loadDocuments()
}

// Reconnect replaces the network with a new one that has not been started.
func (c *Core) Reconnect() (err error) {
	c.lastSkew.Store(int64(Load(c, metaSkew.Get)))
	c.Net, err = c.cfg.Network(NetworkConfig{Cluster: c.Cluster, Dir: c.Dir, Mailbox: c.Mailbox,
		NotBefore: c.lastTime(), ProxyTime: c.ProxyTime, OnBusy: c.onBusy, OnOutage: c.onOutage,
		Logger: c.Log, Clock: c.cfg.Clock, Dial: c.cfg.Dial, DialUDP: c.cfg.DialUDP, Identity: c.Identity})
	return err
}

// SetKeys writes the state of a new device to disk and gives the client its keys.
func (c *Core) SetKeys(state *account.State) error {
	c.Keys = &Keyring{state: state, file: c.cfg.Secrets}
	if err := c.Keys.Change(func(*account.State) error { return nil }); err != nil {
		return err
	}
	return c.loadDocuments()
}

// Kick makes the outbox look for deliveries to an account or a group.
func (c *Core) Kick(peer ident.Peer) { c.Hooks.Kick(peer.Key()) }

// Wake makes the background jobs look for work, and retry what has failed. It is for rare events, and may be called inside a
// transaction.
func (c *Core) Wake() { c.Hooks.Wake() }

// NowMS returns the client time in milliseconds.
func (c *Core) NowMS() unixms.Time { return unixms.Of(c.Net.Now()) }

// StoreError marks a failure of the local store, which ends Run. Other errors, including a full disk, are
// retried.
type StoreError struct{ Cause error }

// Error returns the cause's text.
func (e *StoreError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *StoreError) Unwrap() error { return e.Cause }

// StoreFailure returns the cause of err if the local store has failed, which ends Run, and nil otherwise. A
// transaction can also fail because of one group's data or because the device was revoked. Such errors are
// retried, so that they do not stop the rest of the client. Package client watches for damage to the store.
func StoreFailure(err error) error {
	var broken *StoreError
	if errors.As(err, &broken) && fault.KindOf(broken.Cause) == fault.Internal {
		return broken.Cause
	}
	return nil
}

// ApplyIncoming runs a lazy transaction for received data. Its errors go through WrapStoreError.
func (c *Core) ApplyIncoming(f func(*store.Tx, *Effects) error) error {
	if err := c.UpdateLazy(f); err != nil {
		return WrapStoreError(err)
	}
	c.renewLastTime()
	c.Moved.Fire()
	return nil
}

// Advance advances the day keys to today. It writes them to disk when the day or the generation has changed.
func (c *Core) Advance() {
	now := c.Net.Now()
	_, g, _ := c.Keys.Summary()
	if day := uint64(g)<<32 | uint64(account.Day(now)); c.lastDay.Swap(day) != day {
		if err := c.Keys.Change(func(s *account.State) error {
			s.Advance(now)
			return nil
		}); err != nil {
			c.Log.Error("day keys not written", "error", err)
		}
	}
}

// WrapStoreError wraps cause in a StoreError, unless it reports a full disk.
func WrapStoreError(cause error) error {
	if IsDiskFull(cause) {
		return cause
	}
	return &StoreError{cause}
}
