package service

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/username"
)

// ListContacts returns contacts, blocked accounts and the senders of message requests.
func (s *Service) ListContacts(ctx context.Context, _ sessionapi.NoParams) ([]client.Contact, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	return c.Contacts(ctx)
}

// ShowContact returns one contact.
func (s *Service) ShowContact(ctx context.Context, r sessionapi.PeerRequest) (p client.Contact, err error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return p, err
	}
	id, err := s.find(c).AnyAccount(ctx, r.Peer)
	if err != nil {
		return p, err
	}
	p, err = c.Contact(id).Get(ctx)
	return p, wrap("contact show", err, s.hint("contact list"))
}

// AddContact looks an account up in the cluster and makes it a contact.
func (s *Service) AddContact(ctx context.Context,
	r sessionapi.ContactAddRequest) (out Change[client.Contact], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	typed, err := pasted.Link(r.ID)
	if err != nil {
		return out, cli.Fail("contact add", err)
	}
	id, err := s.find(c).Account(ctx, typed)
	if err != nil {
		return out, err
	}
	defer s.ui.Waiting("looking up the account")()
	p, err := c.AddContact(ctx, id, r.Nick)
	if errors.Is(err, fault.NotFound) {
		return out, cli.Fail("contact add", errNoAccount)
	}
	if err != nil {
		return out, s.sess.WrapError("contact add", err)
	}
	s.lingerLater(c)
	return changed(p, "%s is a contact", refs.Say(refs.ContactName(p)))
}

var errNoAccount = fault.New(fault.NotFound, "", "no such account in this cluster").Because(reason.NoAccount)

// changePeer resolves a name with find, applies change, and leaves the flush to Finish.
func changePeer[P ident.Peer, T any](ctx context.Context, s *Service, what, name string,
	find func(refs.Finder, context.Context, string) (P, error),
	change func(*client.Client, P) (Change[T], error)) (out Change[T], err error) {
	s.focusOnPeer(name)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	id, err := find(s.find(c), ctx, name)
	if err != nil {
		return out, err
	}
	if out, err = change(c, id); err != nil {
		return out, wrap(what, err)
	}
	s.flushLater(c, what)
	return out, nil
}

// changeContact applies change to a contact. The summary has one %s for the contact's new name.
func (s *Service) changeContact(ctx context.Context, what, name, summary string,
	change func(client.ContactHandle, context.Context) error) (Change[client.Contact], error) {
	return changePeer(ctx, s, what, name, refs.Finder.AnyAccount,
		func(c *client.Client, id ident.AccountID) (out Change[client.Contact], err error) {
			if err := change(c.Contact(id), ctx); err != nil {
				return out, err
			}
			p, err := c.Contact(id).Get(ctx)
			return Change[client.Contact]{p, fmt.Sprintf(summary, refs.Say(refs.ContactName(p)))}, err
		})
}

// SetNick sets or removes a contact's nickname.
func (s *Service) SetNick(ctx context.Context,
	r sessionapi.ContactNickRequest) (Change[client.Contact], error) {
	return s.changeContact(ctx, "contact nick", r.Peer, "the contact is now called %s",
		func(h client.ContactHandle, ctx context.Context) error { return h.SetNick(ctx, r.Name) })
}

// Block discards an account's future messages.
func (s *Service) Block(ctx context.Context, r sessionapi.PeerRequest) (Change[client.Contact], error) {
	return s.changeContact(ctx, "block", r.Peer, "%s is blocked; they are not notified",
		client.ContactHandle.Block)
}

// Unblock accepts an account's messages again.
func (s *Service) Unblock(ctx context.Context, r sessionapi.PeerRequest) (Change[client.Contact], error) {
	return s.changeContact(ctx, "unblock", r.Peer, "%s is unblocked", func(h client.ContactHandle, ctx context.Context) error {
		ctx, cancel := s.deadline(ctx) // it may wait for the cluster's time
		defer cancel()
		return h.Unblock(ctx)
	})
}

// RemoveContact removes a contact and clears the conversation.
func (s *Service) RemoveContact(ctx context.Context,
	r sessionapi.PeerRequest) (Change[sessionapi.Removed], error) {
	return changePeer(ctx, s, "contact remove", r.Peer, refs.Finder.AnyAccount,
		func(c *client.Client, id ident.AccountID) (Change[sessionapi.Removed], error) {
			return Change[sessionapi.Removed]{sessionapi.Removed{AccountID: id.String()},
					refs.ShortAccount(id) + " is no longer a contact; their next message is a request"},
				c.Contact(id).Remove(ctx)
		})
}

// Safety is a contact's safety number and verification state.
type Safety struct {
	Account ident.AccountID
	client.Safety
}

// VerifyContact returns a contact's safety number. If the request says so, it first sets or clears the
// verified mark.
func (s *Service) VerifyContact(ctx context.Context,
	r sessionapi.ContactVerifyRequest) (out Safety, err error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if out.Account, err = s.find(c).AnyAccount(ctx, r.Peer); err != nil {
		return out, err
	}
	contact := c.Contact(out.Account)
	if out.Safety, err = contact.Safety(ctx); err != nil {
		return out, s.sess.WrapError("contact verify", err)
	}
	switch {
	case r.Undo:
		_, err = contact.Unverify(ctx)
		out.Verified = false
	case r.Confirmed || r.Number != "":
		_, err = contact.Verify(ctx, r.Number)
		out.Verified, out.Contested = true, false
	}
	if errors.Is(err, fault.Denied) && r.Number != "" {
		return out, cli.Fail("contact verify", fault.New(fault.Denied, "",
			"the numbers differ; send nothing confidential to %s until you have met in person", r.Peer))
	}
	if err != nil {
		return out, s.sess.WrapError("contact verify", err)
	}
	s.lingerLater(c)
	return out, nil
}

// ListRequests returns the message requests, newest first.
func (s *Service) ListRequests(ctx context.Context, _ sessionapi.NoParams) ([]client.Request, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	return c.Requests(ctx)
}

// ShowRequest checks the sender of a request, and returns its messages and all unverified ones in that name.
func (s *Service) ShowRequest(ctx context.Context, r sessionapi.PeerRequest) ([]client.Message, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	id, err := s.find(c).Requester(ctx, r.Peer)
	if err != nil {
		return nil, err
	}
	if err := c.Contact(id).CheckRequest(ctx); err != nil {
		return nil, err
	}
	newest, err := c.Messages(ctx, client.Filter{Conversation: id.String(), Newest: true, Limit: defaultPage})
	if err != nil {
		return nil, err
	}
	newest = slices.DeleteFunc(newest, func(m client.Message) bool { return !m.Request })
	claimed, err := c.Contact(id).Claimed(ctx)
	return append(newest, claimed...), err
}

// AcceptRequest makes the sender of a message request a contact.
func (s *Service) AcceptRequest(ctx context.Context,
	r sessionapi.PeerRequest) (Change[client.Contact], error) {
	return changePeer(ctx, s, "request accept", r.Peer, refs.Finder.Requester,
		func(c *client.Client, id ident.AccountID) (out Change[client.Contact], err error) {
			if err := s.sess.Sync(ctx, c); err != nil {
				return out, err
			}
			p, err := c.Contact(id).Accept(ctx)
			return Change[client.Contact]{p, refs.Say(refs.ContactName(p)) + " is a contact"}, err
		})
}

// DeclineRequest deletes a message request, and can block its sender.
func (s *Service) DeclineRequest(ctx context.Context,
	r sessionapi.DeclineRequest) (Change[sessionapi.Removed], error) {
	return changePeer(ctx, s, "request decline", r.Peer, refs.Finder.Requester,
		func(c *client.Client, id ident.AccountID) (out Change[sessionapi.Removed], err error) {
			if err := s.sess.Sync(ctx, c); err != nil {
				return out, err
			}
			decline := client.ContactHandle.Decline
			if r.Block {
				decline = client.ContactHandle.DeclineAndBlock
			}
			return Change[sessionapi.Removed]{sessionapi.Removed{AccountID: id.String()},
				"deleted the request from " + refs.ShortAccount(id)}, decline(c.Contact(id), ctx)
		})
}

// Peers returns the contacts and groups that can be written to, from local state.
func (s *Service) Peers(ctx context.Context) ([]client.NamedPeer, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	return c.Peers(ctx)
}

// FindPeer resolves a name, an ID or a link from local state, and a username in the cluster. It also finds
// requests and invitations.
func (s *Service) FindPeer(ctx context.Context, name string) (ident.Peer, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	if username.HasMark(name) {
		s.sess.Start(ctx, c)
		return s.find(c).Peer(ctx, name)
	}
	return s.find(c).AnyPeer(ctx, name)
}
