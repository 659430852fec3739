package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

// A record holds the past of a device, which tells a message that never arrived from one that was deleted, blocked, or sent
// before the device joined its group.
type record struct {
	stop func() // ends follow

	mu          sync.Mutex
	messages    map[client.Ref]client.Message // all that it has had, as last seen
	memberships map[client.GroupID]membership
	blocks      map[client.AccountID]block
}

// A membership is the time in which a device has had the keys of a group without a break.
type membership struct {
	joined uint64 // as in client.GroupMember
	since  time.Time
}

// A block is the last one of an account.
type block struct {
	ended time.Time // zero: it lasts
}

func newRecord() *record {
	return &record{messages: map[client.Ref]client.Message{}, memberships: map[client.GroupID]membership{},
		blocks: map[client.AccountID]block{}}
}

// follow keeps r up to date with a client, until r.stop.
func (r *record) follow(c *client.Client) error {
	ctx, cancel := context.WithCancel(context.Background())
	events := c.Events()
	var following sync.WaitGroup
	r.stop = func() {
		cancel()
		following.Wait()
		events.Close()
	}
	if err := r.read(ctx, c); err != nil {
		return fmt.Errorf("read the state of a device: %w", err)
	}
	following.Go(func() {
		for ctx.Err() == nil {
			e, err := events.Next(ctx)
			if err != nil && !errors.Is(err, fault.Limited) { // events were dropped
				return
			}
			// A failure to read can only make Sync stricter, and Sync reports a lasting one.
			switch {
			case err != nil:
				_ = r.read(ctx, c)
			case e.Kind == client.EventUpdate && e.Text == client.UpdateDeletion: // only one for everyone leaves a mark
				_ = r.readMessages(ctx, c, client.Filter{ID: &e.Message.ID})
			case e.Kind == client.EventState:
				_ = r.readMessages(ctx, c, client.Filter{ID: &e.Receipt.ID})
			case e.Message != nil:
				r.noteMessages(*e.Message)
			case e.Kind == client.EventGroup:
				_ = r.readGroups(ctx, c)
			case e.Kind == client.EventContact || e.Kind == client.EventAccount:
				_ = r.readBlocks(ctx, c)
			}
		}
	})
	return nil
}

func (r *record) read(ctx context.Context, c *client.Client) error {
	return errors.Join(r.readMessages(ctx, c, client.Filter{}), r.readGroups(ctx, c), r.readBlocks(ctx, c))
}

func (r *record) readMessages(ctx context.Context, c *client.Client, f client.Filter) error {
	messages, err := c.Messages(ctx, f)
	r.noteMessages(messages...)
	return err
}

func (r *record) noteMessages(messages ...client.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range messages {
		r.messages[m.Ref()] = m
	}
}

func (r *record) readGroups(ctx context.Context, c *client.Client) error {
	groups, err := c.Groups(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range groups {
		if g.Status != client.GroupJoined {
			delete(r.memberships, g.ID)
			continue
		}
		me, _ := memberOf(g, c.Account().ID)
		if known, ok := r.memberships[g.ID]; !ok || known.joined != me.Joined {
			r.memberships[g.ID] = membership{joined: me.Joined, since: time.Now()}
		}
	}
	return err
}

func (r *record) readBlocks(ctx context.Context, c *client.Client) error {
	contacts, err := c.Contacts(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, b := range r.blocks {
		if b.ended.IsZero() {
			r.blocks[id] = block{ended: time.Now()}
		}
	}
	for _, contact := range contacts {
		if contact.Blocked {
			r.blocks[contact.ID] = block{}
		}
	}
	return nil
}

func (r *record) hasHad(m client.Ref) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.messages[m]
	return ok
}

// sent returns the messages of the device's own account that it has had, oldest first.
func (r *record) sent() (sent []client.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.messages {
		if m.Mine {
			sent = append(sent, m)
		}
	}
	slices.SortFunc(sent, func(a, b client.Message) int { return a.SentAt.Compare(b.SentAt) })
	return sent
}

// wasMemberAt reports whether the device has had the keys of a group from a time until now.
func (r *record) wasMemberAt(g client.GroupID, at time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m, ok := r.memberships[g]
	return ok && !at.Before(m.since.Truncate(time.Millisecond))
}

func (r *record) lastBlock(id client.AccountID) (block, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, ok := r.blocks[id]
	return b, ok
}
