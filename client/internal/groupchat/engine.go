package groupchat

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/notify"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// group is this device's copy of a closed group. It and its state are accessed only inside store
// transactions, which serialize access.
type group struct {
	store.Group
	state  *groups.State // nil: no keys
	record membership.Record

	// The following fields are not stored.
	view     membership.View // see settle
	next     []membership.Action
	unshared bool      // the record has facts that the next settle sends to the account's other devices
	askedAt  time.Time // when this device last stored the join request
	welcomed uint64    // the head of the newest welcome that askAfterWelcome acted on
	// removalStands is set once awaitRejoin has timed out, so that only one message waits.
	removalStands bool
}

// Groups synchronizes an account's closed groups with their mailboxes. Each group has a worker that follows
// the mailbox, handles requests to the admins, and commits this device's changes.
type Groups struct {
	core      *core.Core
	people    *people.People
	convs     *conv.Conversations
	in        *inbox.Inbox
	out       *outbox.Outbox
	scheduler scheduler
	rules     map[string]taskRule // by kind

	known map[ident.GroupID]*group // cache of the store; cleared when a transaction fails

	mu       sync.Mutex
	ctx      context.Context // nil: not running
	workers  map[ident.GroupID]*worker
	wg       sync.WaitGroup
	waiters  map[int64]int   // number of waiters by change
	failures map[int64]error // why changes were abandoned, for their waiters

	deferred  bool          // see Defer
	started   chan struct{} // closed once workers can be started
	startOnce sync.Once

	pool   circuitPool
	Moved  notify.Broadcast // a group's cursor, status or pending changes changed
	failed chan error       // a failure of the local store, which ends Run

	onSignal    func(*store.Tx, *core.Effects, Signal) // nil: signals are ignored
	onDeparture func(*store.Tx, ident.PeerKey)         // may be nil
}

// New returns a Groups and registers its handlers with c, in and out.
func New(c *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox, out *outbox.Outbox) *Groups {
	e := &Groups{core: c, people: p, convs: r, in: in, out: out, known: map[ident.GroupID]*group{},
		workers: map[ident.GroupID]*worker{}, started: make(chan struct{}),
		pool: circuitPool{most: c.GroupCapacity, least: c.Tunables.Quiet,
			held: map[ident.GroupID]*lease{}},
		waiters: map[int64]int{}, failures: map[int64]error{}, failed: make(chan error, 1)}
	e.scheduler.init()
	e.rules = map[string]taskRule{}
	e.Register(e.tasks())
	in.OnCopy(account.CopyGroup, e.applyOwnCopy)
	in.OnMail((*bodyv1.Body_GroupReturn)(nil), e.applyRejoin)
	in.OnMail((*bodyv1.Body_GroupInvitation)(nil), e.handleInvitationMail)
	e.people.OnLate(e.dropLateOffers)
	in.OnReceipt(e.invitationsDelivered)
	out.OnLost(e.invitationLost)
	p.OnReplaced(e.removeDeleted)
	p.OnReplaced(e.onRecovered)
	out.Register(store.DeliveryGroup, outbox.Deliverer{Try: e.deliver, TryAll: e.deliverAll, DeniedForGood: true,
		Namespace: envelope.GroupMail})
	out.Register(store.DeliveryErase, outbox.Deliverer{Try: e.deliverErase})
	out.Register(store.DeliveryGroupCopy, outbox.Deliverer{Try: out.DeliverOwn, Done: e.copyStored,
		Namespace: envelope.Sync})
	c.OnRollback(e.forgetKnown)
	c.OnOnline(e.kickAll)
	c.OnRestored(e.onRestored)
	c.OnAdopted(e.onAdopted)
	return e
}

// lives reports whether the group can still change.
func (g *group) lives() bool {
	switch g.view.Status {
	case Waiting, Joined, Returning:
		return true
	case Left:
		return g.Leaving
	}
	return false
}

// admin reports whether this account may change the group.
func (g *group) admin() bool {
	return g.opens() && g.state.Admin()
}

// get returns a stored group, which must not be retained beyond the transaction. Errors: NotFound.
func (c *Groups) get(tx *store.Tx, id ident.GroupID) (*group, error) {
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
	g := &group{Group: row}
	if b := tx.GroupState(id); b != nil {
		var err error
		if g.state, err = groups.Unmarshal(b); err != nil {
			c.core.Log.Error("group keys are unreadable", "error", err) // the device asks for them again
		}
	}
	g.Leaving = g.Leaving && g.state != nil
	var err error
	if isOldMembership(g.Membership) {
		err = c.migrate(tx, g)
	} else {
		g.record, err = membership.Decode(g.Membership)
	}
	if err != nil {
		c.core.Log.Error("group membership is unreadable", "error", err)
		c.readTerm(tx, g)
	}
	c.derive(tx, g)
	c.known[id] = g
	return g, nil
}

// getOrNew is like get, but returns an unknown group without facts. Settling it stores it.
func (c *Groups) getOrNew(tx *store.Tx, id ident.GroupID) (*group, error) {
	g, err := c.get(tx, id)
	if !errors.Is(err, fault.NotFound) {
		return g, err
	}
	name, _ := c.core.Docs.Get(devicesync.GroupName, string(id[:]))
	return &group{Group: store.Group{ID: id, Since: c.core.NowMS(), Name: naming.Clean(string(name))},
		view: membership.View{Status: Outside}}, nil
}

// stored yields all groups, newest first. The transaction's error reports a failure.
func (c *Groups) stored(tx *store.Tx) iter.Seq[*group] {
	return func(yield func(*group) bool) {
		for _, id := range tx.GroupIDs() {
			if g, err := c.get(tx, id); err == nil && !yield(g) {
				return
			}
		}
	}
}

// forgetKnown clears the cache of groups after a failed transaction.
func (c *Groups) forgetKnown() {
	c.core.View(func(*store.Tx) error {
		clear(c.known)
		return nil
	})
}

// save writes a group without its secret state.
func (c *Groups) save(tx *store.Tx, g *group) {
	if g.state != nil {
		g.Name = naming.Clean(g.state.Info().Name)
	}
	tx.SaveGroup(&g.Group)
	c.known[g.ID] = g
}

// saveState writes a group and its secret state.
func (c *Groups) saveState(tx *store.Tx, g *group) {
	c.save(tx, g)
	if g.state == nil {
		tx.SaveGroupState(g.ID, nil)
		return
	}
	tx.SaveGroupState(g.ID, g.state.Marshal())
}

// before is a snapshot of a group before a commit.
type before struct {
	Index      uint64
	Generation ident.GroupGeneration
	Info       groups.Info
	Members    []*groups.Member // sorted by account; read-only
	Invites    []groups.Invite
}

func beforeOf(s *groups.State) before {
	index, _ := s.Head()
	return before{Index: index, Generation: s.Generation(), Info: s.Info(), Members: s.Members(),
		Invites: s.Invites()}
}

// requestTimeout bounds one request to a group's mailbox.
const requestTimeout = 20 * time.Second

// changed announces, after the transaction, that the group's View has changed.
func (c *Groups) changed(fx *core.Effects, id ident.GroupID) {
	conversation := c.ConversationOf(id)
	_, continued := c.linked(devicesync.GroupSuccessor, conversation)
	if fx.Emitted(conversation) && !continued {
		return
	}
	fx.Emit(core.Event{Kind: core.EventGroup, Group: &conversation})
	fx.Kick(c.core.Me) // send the updates for the account's other devices
	fx.Then(func() {
		c.kick(id)
		c.core.Kick(id) // messages may have been waiting for the change
		c.Moved.Fire()
	})
}
