package core

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Tunables holds the delays that keep a node which hosts two mailboxes from pairing what belongs together by
// time, and the thresholds of snapshots.
type Tunables struct {
	// from a sent message to the copy for own devices
	CopyMin, CopyMax       time.Duration
	ReceiptMin, ReceiptMax time.Duration // from a message to its receipt
	// of silence, until those who wait are told
	Unreachable time.Duration
	// from what a replica gave until another one is asked whether it has the same
	Confirm time.Duration
	// how long the second admin of a group lets the first answer a request, the third twice that
	AdminDelay time.Duration
	// how long a generation of a group lasts before another member's urgent leaf key begins the next
	MinGeneration time.Duration
	// the least that a device waits, after another one was shut out, for the one that did it to change the
	// leaf keys
	RevokeWait time.Duration
	// the most that is waited after a race for a group's log was lost; it doubles with each
	RaceBackoff time.Duration
	// called around the store of a commit, at "staged" and "stored"; nil: nothing
	CommitHook func(ctx context.Context, point string)
	// how long a device that has no keys of a group waits for them before it asks the others
	GroupAsk time.Duration
	// the most that a device waits before it answers, so that one of them does
	GroupAnswer time.Duration
	// how long the only device of an account waits before it asks the admins
	GroupAlone    time.Duration
	GroupPatience time.Duration // likewise for one of several devices
	// the most bytes of a group's log that are read at once
	GroupLog         int
	MaxSubscriptions int // groups that are followed at once
	// how long a group stays silent before it makes room for another
	Quiet time.Duration
	// how long changes of documents after a delta wait for each other: the first leaves at once
	Coalesce       time.Duration
	SnapshotDeltas int
	SnapshotBytes  int
}

var DefaultTunables = Tunables{
	CopyMin: 500 * time.Millisecond, CopyMax: 5 * time.Second,
	ReceiptMin: 500 * time.Millisecond, ReceiptMax: 3 * time.Second,
	Unreachable: 4 * time.Second, Confirm: 30 * time.Second,
	AdminDelay: 5 * time.Second, RaceBackoff: 250 * time.Millisecond, MinGeneration: time.Minute,
	RevokeWait: 30 * time.Second,
	GroupAsk:   5 * time.Second, GroupAnswer: 5 * time.Second, GroupAlone: time.Minute,
	GroupPatience: 10 * time.Minute, GroupLog: 256 << 20,
	MaxSubscriptions: 32, Quiet: 30 * time.Second, Coalesce: 300 * time.Millisecond,
	SnapshotDeltas: 64, SnapshotBytes: 256 << 10,
}

// Config is what a Core is made of.
type Config struct {
	Profile  *Profile
	Cluster  *directory.ClusterFile
	Account  ident.AccountID // zero: not known yet, see Become
	Keys     *Keyring        // nil: the device has none yet
	Label    string          // what other devices call a device that is made
	Logger   *slog.Logger
	Tunables *Tunables
	// how long the cluster may be silent; 0: Pace.Unreachable
	Patience time.Duration
	Clock    func() time.Time // this machine's clock
	// Clock, but not the network's idea of it
	Wall    func() time.Time
	Dial    func(ctx context.Context, addr string) (net.Conn, error) // how nodes are reached; nil: TCP
	DialUDP func(ctx context.Context, addr string) (net.Conn, error) // as in NetworkConfig
	Network func(NetworkConfig) (Network, error)                     // nil: NewCircuits
}

// Core is what every room of the client stands on.
type Core struct {
	Me       ident.AccountID
	Mailbox  ident.MailboxID
	Cluster  *directory.ClusterFile
	Profile  *Profile
	Keys     *Keyring            // the device's secrets
	Docs     *devicesync.Replica // only touched inside a transaction, which serialises it
	toShare  bool                // SaveDocuments wrote what other devices lack; as Docs
	Net      Network
	Link     LinkState
	Log      *slog.Logger
	Tunables *Tunables
	Label    string           // of a device that is made
	Moved    notify.Broadcast // the cursor of the own mailbox moved
	Logged   notify.Broadcast // the log of events grew

	cfg     Config
	lastDay atomic.Uint64 // that the day keys were moved to, behind its generation
	full    atomic.Bool   // the disk, when the last transaction was written
	own     chan struct{} // held by the one catch-up of the own certificates at a time
	fence   fence
	restore restoreCheck
	// set during Begin of a genesis or recover: any goroutine may adopt the generation, and needs the key for
	// the journal
	mailboxKey atomic.Pointer[account.MailboxKey]
	making     atomic.Pointer[account.Change] // set during Begin and AdoptKnown: its device group is not read
	hooks      hooks
	identity   atomic.Pointer[Identity] // see Identity
	// by the ident.PeerKey of whom something left for: to compute one takes 0.2 ms
	mailboxes sync.Map
	quorums   sync.Map // ident.MailboxID to the quorum of its last store, if that was reduced
}

// hooks are what other packages do at certain moments. They are registered before Run, by those who make the
// rooms.
type hooks struct {
	rollback []func()
	online   []func()
	adopted  []func(*store.Tx, *Effects, *account.Adoption) error
	restored []func(*store.Tx, *Effects) error
	kick     func(peer ident.PeerKey)
	render   func(*store.Tx, []Event) (publish func())
}

// New makes a Core and its network; it starts nothing.
func New(cfg Config) (*Core, error) {
	c := &Core{Label: cfg.Label, Cluster: cfg.Cluster, Profile: cfg.Profile, Keys: cfg.Keys, Log: cfg.Logger,
		Tunables: cfg.Tunables, cfg: cfg, own: make(chan struct{}, 1), fence: newFence()}
	c.restore.turn, c.restore.woken = make(chan struct{}, 1), make(chan struct{}, 1)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Tunables == nil {
		c.Tunables = &DefaultTunables
	}
	if c.cfg.Network == nil {
		c.cfg.Network = NewCircuits
	}
	c.hooks.kick = func(ident.PeerKey) {}
	c.hooks.render = func(*store.Tx, []Event) func() { return func() {} }
	if cfg.Account == (ident.AccountID{}) {
		return c, nil
	}
	return c, c.SetAccount(cfg.Account)
}

// SetAccount makes c the core of an account's device, with a network of its own.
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

// Resume takes the keys that an earlier, unfinished call left on disk.
func (c *Core) Resume() (err error) {
	if c.Keys, err = LoadKeyring(c.Profile.Secrets); err != nil {
		return err
	}
	return c.loadDocuments()
}

// Reconnect replaces the network by a new one, which has not run yet.
func (c *Core) Reconnect() (err error) {
	c.Net, err = c.cfg.Network(NetworkConfig{Cluster: c.Cluster, Dir: c.Profile.Dir, Mailbox: c.Mailbox,
		Logger: c.Log, Clock: c.cfg.Clock, Dial: c.cfg.Dial, DialUDP: c.cfg.DialUDP, Identity: c.Identity})
	return err
}

// SetKeys writes the state of a new device to disk and gives the client its keys.
func (c *Core) SetKeys(state *account.State) error {
	c.Keys = &Keyring{state: state, file: c.Profile.Secrets}
	if err := c.Keys.Change(func(*account.State) error { return nil }); err != nil {
		return err
	}
	return c.loadDocuments()
}

// OnRollback registers what forgets, after a failed transaction, what memory knows better than the disk.
func (c *Core) OnRollback(f func()) { c.hooks.rollback = append(c.hooks.rollback, f) }

// OnOnline registers what is tried again at once when the network is back.
func (c *Core) OnOnline(f func()) { c.hooks.online = append(c.hooks.online, f) }

// OnAdopted registers what happens in the transaction that takes note of a new generation of the account.
func (c *Core) OnAdopted(f func(*store.Tx, *Effects, *account.Adoption) error) {
	c.hooks.adopted = append(c.hooks.adopted, f)
}

// OnKick registers what looks for deliveries to an account or a group.
func (c *Core) OnKick(f func(peer ident.PeerKey)) { c.hooks.kick = f }

// OnEvents registers what makes events of events, inside of the transaction that they are of; publish runs
// after it.
func (c *Core) OnEvents(render func(*store.Tx, []Event) (publish func())) { c.hooks.render = render }

// Kick makes the outbox look for deliveries to an account or a group.
func (c *Core) Kick(peer ident.Peer) { c.hooks.kick(peer.Key()) }

// View runs f in a transaction that only reads. It serialises with Update. Errors: those of f; Corrupt and
// Internal of the store.
func (c *Core) View(f func(*store.Tx) error) error { return c.Profile.db.View(f) }

// Update runs a transaction that is on disk when it returns, and publishes what its batch gathered. If it
// fails, what memory knows better than the disk is forgotten.
//
// Errors: those of f; Limited (the disk is full), Corrupt, Internal of the store.
func (c *Core) Update(f func(*store.Tx, *Effects) error) error {
	return c.transact(c.Profile.db.Update, f)
}

// UpdateLazy is update for what the cluster still holds: see store.DB.UpdateLazy.
func (c *Core) UpdateLazy(f func(*store.Tx, *Effects) error) error {
	return c.transact(c.Profile.db.UpdateLazy, f)
}

func (c *Core) transact(run func(func(*store.Tx) error) error, f func(*store.Tx, *Effects) error) error {
	var fx *Effects
	var publish func()
	logged := false
	err := run(func(tx *store.Tx) error {
		fx, c.toShare = &Effects{Now: c.Net.Now()}, false
		if err := f(tx, fx); err != nil {
			return err
		}
		if c.toShare {
			fx.Kick(c.Me)
		}
		logged = logEvents(tx, fx)
		publish = c.hooks.render(tx, fx.events)
		return tx.Err()
	})
	if err != nil {
		for _, forget := range c.hooks.rollback {
			forget()
		}
		if c.Keys != nil { // there may be documents
			err = errors.Join(err, c.loadDocuments())
		}
		c.noteDisk(err)
		return err
	}
	c.noteDisk(nil)
	for _, peer := range fx.kicks {
		c.hooks.kick(peer)
	}
	for _, then := range fx.after {
		then()
	}
	publish()
	if logged {
		c.Logged.Fire()
	}
	return nil
}

// Announce publishes events that are of no transaction.
func (c *Core) Announce(facts ...Event) {
	fx := Effects{Now: c.Net.Now()}
	fx.Emit(facts...)
	var publish func()
	if err := c.View(func(tx *store.Tx) error {
		publish = c.hooks.render(tx, fx.events)
		return nil
	}); err == nil {
		publish()
	}
}

// Number returns a number of the store's table meta; 0 if there is none or the store is closed.
func (c *Core) Number(key string) (n uint64) {
	c.View(func(tx *store.Tx) error {
		n = tx.Number(key)
		return nil
	})
	return n
}

// NowMS is the client time.
func (c *Core) NowMS() unixms.Time { return unixms.Of(c.Net.Now()) }

// StoreError marks a failure of the local store, which ends Run: everything else is tried again, also what
// found no room on the disk.
type StoreError struct{ Cause error }

// Error returns the cause's text.
func (e *StoreError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *StoreError) Unwrap() error { return e.Cause }

// ApplyIncoming runs a transaction of the receiving side; its failure is a StoreError.
func (c *Core) ApplyIncoming(f func(*store.Tx, *Effects) error) error {
	if err := c.UpdateLazy(f); err != nil {
		return WrapStoreError(err)
	}
	c.Moved.Fire()
	return nil
}

// Advance moves the day keys to today; a new day is written to disk, as is the first one of a generation.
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

// WrapStoreError marks a failure of the local store, unless it only has no room.
func WrapStoreError(cause error) error {
	if IsDiskFull(cause) {
		return cause
	}
	return &StoreError{cause}
}
