package service

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// Account returns the profile's account.
func (s *Service) Account(ctx context.Context, _ sessionapi.NoParams) (client.Account, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return client.Account{}, err
	}
	return c.Account(), nil
}

// RenameAccount changes the name that contacts see.
func (s *Service) RenameAccount(ctx context.Context,
	r sessionapi.NameRequest) (Change[client.Account], error) {
	return s.changeAccount(ctx, "account rename", "your name is now "+r.Name,
		func(c *client.Client) error { return c.Rename(ctx, r.Name) })
}

// SetAvatar sets or removes the account's picture.
func (s *Service) SetAvatar(ctx context.Context, r sessionapi.AvatarRequest) (Change[client.Account], error) {
	picture, err := s.thumbnail("account avatar", r)
	if err != nil {
		return Change[client.Account]{}, err
	}
	summary := "picture set"
	if r.None {
		summary = "picture removed"
	}
	return s.changeAccount(ctx, "account avatar", summary,
		func(c *client.Client) error { return c.SetPicture(ctx, picture) })
}

func (s *Service) changeAccount(ctx context.Context, what, summary string,
	change func(*client.Client) error) (out Change[client.Account], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := change(c); err != nil {
		return out, wrap(what, err)
	}
	s.flushLater(c, what)
	return Change[client.Account]{c.Account(), summary}, nil
}

// NetStatus waits for a connection and returns the state of the network and of the account's mailbox.
func (s *Service) NetStatus(ctx context.Context, _ sessionapi.NoParams) (client.NetStatus, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return client.NetStatus{}, err
	}
	if s.sess.SyncMode == session.SyncNever {
		return c.Net(), nil
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	// The check runs beside the wait, because there may be no replica to connect to. Either's failure ends the other.
	var mailbox client.MailboxStatus
	var checking sync.WaitGroup
	checking.Go(func() {
		first, stop := context.WithTimeout(ctx, connectFirst)
		defer stop()
		_ = c.WaitOnline(first)
		mailbox, _ = c.CheckMailbox(ctx, c.Account().ID) // its errors are also those of the wait
		if mailbox.Err != nil {
			cancel()
		}
	})
	err = s.sess.WaitOnline(ctx, c)
	status := c.Net()
	if err != nil {
		cancel()
	}
	checking.Wait()
	status.Mailbox = latestOf(mailbox, c.Net().Mailbox)
	if status.Mailbox.Err != nil {
		return status, nil
	}
	return status, err
}

// connectFirst is how long NetStatus leaves the line to the connection, before it also checks the mailbox.
const connectFirst = 2 * time.Second

// SyncStatus returns the versions of the shared documents and how far behind each device is.
func (s *Service) SyncStatus(ctx context.Context, _ sessionapi.NoParams) (client.SyncStatus, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return client.SyncStatus{}, err
	}
	return c.SyncStatus(ctx)
}

// Pull fetches and merges everything that the cluster holds for the account, whatever the sync mode.
func (s *Service) Pull(ctx context.Context, _ sessionapi.NoParams) (client.SyncStatus, error) {
	sess := s.sess
	if sess.SyncMode == session.SyncNever {
		sess = sess.Fork(s.ui)
	}
	c, err := sess.OpenSynced(ctx)
	if err != nil {
		return client.SyncStatus{}, err
	}
	s.lingerLater(c)
	return c.SyncStatus(ctx)
}

// Push waits until all queued messages and changes are stored.
func (s *Service) Push(ctx context.Context, _ sessionapi.NoParams) (client.SyncStatus, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return client.SyncStatus{}, err
	}
	limited, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("syncing")()
	if err := c.FlushChanges(limited); err != nil {
		return client.SyncStatus{}, s.sess.WrapError("sync push", err)
	}
	return c.SyncStatus(ctx)
}
