package member

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/lease"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// An Engine holds an account's closed groups on one device, and runs their workers and tasks.
type Engine struct {
	Hooks  *Hooks
	Core   *core.Core
	People *people.People
	Convs  *conv.Conversations
	Inbox  *inbox.Inbox
	Outbox *outbox.Outbox
	Woken  notify.Broadcast // WakeScheduler was called, or a task has failed
	Moved  notify.Broadcast // a group's cursor, status or pending changes changed

	loops     func(*Mailbox) []Loop
	plan      func(*store.Tx, *Group)
	rules     map[string]taskRule // by kind
	scheduler scheduler
	pool      *lease.Pool

	known map[ident.GroupID]*Group // cache of the store; cleared when a transaction fails

	mu       sync.Mutex
	ctx      context.Context // nil: not running
	workers  map[ident.GroupID]*Mailbox
	wg       sync.WaitGroup
	waiters  map[int64]int   // number of waiters by change
	failures map[int64]error // why changes were abandoned, for their waiters

	deferred    bool             // see Defer
	wanted      ident.GroupID    // see DeferOthers
	deferralEnd <-chan time.Time // likewise; nil: never

	started   chan struct{} // closed once workers can be started
	startOnce sync.Once
	failed    chan error // a failure of the local store, which ends Run
}

// New returns an Engine. loops returns the loops of a new worker. plan schedules the periodic tasks of other packages,
// at the start and when a group gets keys.
func New(c *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox, out *outbox.Outbox,
	hooks *Hooks, loops func(*Mailbox) []Loop, plan func(*store.Tx, *Group)) *Engine {
	e := &Engine{
		Hooks: hooks,
		Core:  c, People: p, Convs: r, Inbox: in, Outbox: out,
		loops:    loops,
		plan:     plan,
		rules:    map[string]taskRule{},
		pool:     lease.NewPool(c.GroupCapacity, c.Tunables.Quiet),
		known:    map[ident.GroupID]*Group{},
		workers:  map[ident.GroupID]*Mailbox{},
		waiters:  map[int64]int{},
		failures: map[int64]error{},
		started:  make(chan struct{}),
		failed:   make(chan error, 1),
	}
	e.scheduler.init()
	return e
}

// Get returns a stored group, which must not be retained beyond the transaction. Errors: NotFound.
func (c *Engine) Get(tx *store.Tx, id ident.GroupID) (*Group, error) {
	if g := c.known[id]; g != nil {
		return g, nil
	}
	row, ok := tx.Group(id)
	if !ok {
		if err := tx.Err(); err != nil {
			return nil, err
		}
		return nil, fault.New(fault.NotFound, "find group", "no group %s", id)
	}
	g := &Group{Group: row}
	if b := tx.GroupState(id); b != nil {
		var err error
		if g.State, err = groups.Unmarshal(b); err != nil {
			c.Core.Log.Error("group keys are unreadable", "error", err) // the device asks for them again
		}
	}
	g.Leaving = g.Leaving && g.State != nil
	var err error
	if isOldMembership(g.Membership) {
		err = c.migrate(tx, g)
		g.migrated = g.Record.Encode()
	} else {
		g.Record, err = membership.Decode(g.Membership)
	}
	if err != nil {
		c.Core.Log.Error("group membership is unreadable", "error", err)
		c.ReadTerm(tx, g)
	}
	c.derive(tx, g)
	c.known[id] = g
	return g, nil
}

// GetOrNew is like Get, but returns an unknown group without facts. Settling it stores it.
func (c *Engine) GetOrNew(tx *store.Tx, id ident.GroupID) (*Group, error) {
	g, err := c.Get(tx, id)
	if !errors.Is(err, fault.NotFound) {
		return g, err
	}
	name, _ := c.Core.Docs(tx).Get(devicesync.GroupName, string(id[:]))
	return &Group{Group: store.Group{ID: id, Since: c.Core.NowMS(), Name: naming.Clean(string(name))},
		View: membership.View{Status: membership.Outside}}, nil
}

// Stored yields all groups, newest first. The transaction's error reports a failure.
func (c *Engine) Stored(tx *store.Tx) iter.Seq[*Group] {
	return func(yield func(*Group) bool) {
		for _, id := range tx.GroupIDs() {
			if g, err := c.Get(tx, id); err == nil && !yield(g) {
				return
			}
		}
	}
}

// ClearCache clears the cache of groups after a failed transaction.
func (c *Engine) ClearCache() { clear(c.known) }

// Save writes a group without its secret state.
func (c *Engine) Save(tx *store.Tx, g *Group) {
	if g.State != nil {
		g.Name = naming.Clean(g.State.Info().Name)
	}
	tx.SaveGroup(&g.Group)
	c.known[g.ID] = g
}

// SaveState writes a group and its secret state.
func (c *Engine) SaveState(tx *store.Tx, g *Group) {
	c.Save(tx, g)
	if g.State == nil {
		tx.SaveGroupState(g.ID, nil)
		return
	}
	tx.SaveGroupState(g.ID, g.State.Marshal())
}

// RequestTimeout bounds one request to a group's mailbox.
const RequestTimeout = 20 * time.Second

// Changed announces, after the transaction, that the group's View has changed.
func (c *Engine) Changed(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	conversation := c.ConversationOf(tx, id)
	_, continued := c.Linked(tx, devicesync.GroupSuccessor, conversation)
	if fx.Emitted(conversation) && !continued {
		return
	}
	fx.Emit(core.Event{Kind: core.EventGroup, Group: &conversation})
	fx.Kick(c.Core.Me) // send the updates for the account's other devices
	fx.Then(func() {
		c.Kick(id)
		c.Core.Kick(id) // messages may have been waiting for the change
		c.Moved.Fire()
	})
}

// OrNoGroup returns nil if err means that the group no longer exists, and err otherwise.
func OrNoGroup(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
