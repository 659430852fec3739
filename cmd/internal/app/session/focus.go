package session

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// A FindFunc returns the conversation that a command concerns, from the client's present state.
type FindFunc func(context.Context, *client.Client) (ident.Peer, error)

// focus is the only conversation that a command fetches besides the account's mailbox.
type focus struct {
	find FindFunc
	peer ident.Peer // nil: everything is fetched
}

// resolve returns the conversation, or nil if other groups could change the result. A joined group takes precedence over a former
// group or a stranger of the same name.
func (f focus) resolve(ctx context.Context, c *client.Client) ident.Peer {
	peer, err := f.find(ctx, c)
	if err != nil {
		return nil // the command reports it after a full fetch
	}
	switch id := peer.(type) {
	case ident.GroupID:
		joined := func(g client.Group) bool { return g.ID == id && g.Status == client.GroupJoined }
		if all, err := c.GroupTitles(ctx); err == nil && slices.ContainsFunc(all, joined) {
			return peer
		}
	case ident.AccountID:
		if id == c.Account().ID {
			return peer
		}
		if contact, err := c.Contact(id).Get(ctx); err == nil && contact.Approved {
			return peer
		}
	}
	return nil
}

// Focus declares that the command concerns one conversation, which saves it the traffic of other groups. It has no effect if the
// client runs already or will keep running.
func (s *Session) Focus(find FindFunc) {
	if s.startsBriefRun() {
		s.focus.find = find
	}
}

// startsBriefRun reports whether this session has yet to start the client, and will stop it after one command.
func (s *Session) startsBriefRun() bool { return !s.Forwarded && !s.LongRunning && s.stopRun == nil }

// applyFocus defers the other groups if that is safe. It precedes the client's Run.
func (s *Session) applyFocus(ctx context.Context, c *client.Client) {
	if s.focus.find == nil {
		return
	}
	resume := c.StayOffline() // looking up a username would wait for Run
	peer := s.focus.resolve(ctx, c)
	resume()
	if peer != nil && c.DeferOtherGroups(peer) {
		s.focus.peer = peer
	}
}

// SyncToHeads calls the client's method of that name, or fetches only the conversation that Focus has named. If the name
// has another meaning after that, it fetches everything.
func (s *Session) SyncToHeads(ctx context.Context, c *client.Client) error {
	if s.focus.peer != nil {
		if err := c.SyncFollowed(ctx); err != nil {
			return err
		}
		if s.focus.resolve(ctx, c) == s.focus.peer {
			return nil
		}
		s.focus = focus{}
	}
	return c.SyncToHeads(ctx)
}
