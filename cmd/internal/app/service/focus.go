package service

import (
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/ident"
)

// An operation that concerns one conversation calls one of these before it connects. See session.Session.Focus.

// focusOnPeer declares the conversation with a peer. name can be "" for none.
func (s *Service) focusOnPeer(name string) {
	if name == "" {
		return
	}
	s.sess.Focus(func(ctx context.Context, c *client.Client) (ident.Peer, error) {
		return s.find(c).AnyPeer(ctx, name)
	})
}

func (s *Service) focusOnGroup(name string) {
	s.sess.Focus(func(ctx context.Context, c *client.Client) (ident.Peer, error) {
		return s.find(c).GroupID(ctx, name)
	})
}

// focusOnMessage declares the conversation of a message, unless ref leaves that open.
func (s *Service) focusOnMessage(ref string) {
	if ref == "" || refs.IsLastOfAll(ref) {
		return
	}
	s.sess.Focus(func(ctx context.Context, c *client.Client) (ident.Peer, error) {
		return s.find(c).ConversationOf(ctx, ref)
	})
}
