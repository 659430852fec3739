package service

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// CheckMailbox asks the replicas of the account's mailbox. It returns false if the profile cannot do that in the given
// cluster, or only after a wait or a prompt.
func (s *Service) CheckMailbox(ctx context.Context, cluster ident.ClusterID) (client.MailboxStatus, bool) {
	c := s.sess.TryOpen(cluster)
	if c == nil {
		return client.MailboxStatus{}, false
	}
	s.sess.Start(ctx, c)
	m, err := c.CheckMailbox(ctx, c.Account().ID)
	return m, !errors.Is(err, client.ErrNotAdmitted)
}

// diagnosisTime is the last part of a send's timeout, in which it looks for the reason of a delay.
const diagnosisTime = 4 * time.Second

// waitOrDiagnose is Client.Wait. If the message stays queued because a mailbox is unavailable, it returns that error.
func waitOrDiagnose(ctx context.Context, c *client.Client, to ident.Peer, id ident.MessageID,
	state client.State) (client.Receipt, error) {
	outage := findOutage(ctx, c, to, id)
	r, err := c.Wait(ctx, id, state)
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, fault.Unavailable)
	if cause := outage(); cause != nil && timedOut && r.State == client.StateQueued {
		return r, cause
	}
	return r, err
}

// findOutage checks the mailboxes that a message needs, if it is still queued shortly before ctx's deadline. The
// returned function stops that, and returns the error of a mailbox that is unavailable, or nil.
func findOutage(ctx context.Context, c *client.Client, to ident.Peer, id ident.MessageID) (result func() error) {
	ctx, stop := context.WithCancel(ctx)
	var checking sync.WaitGroup
	check := func(of ident.Peer, found *error) {
		deadline, limited := ctx.Deadline()
		left := time.Until(deadline)
		if !limited || retry.Sleep(ctx, max(left-diagnosisTime, left/2)) != nil {
			return
		}
		if r, err := c.Receipt(ctx, id); err != nil || r.State != client.StateQueued {
			return
		}
		if m, err := c.CheckMailbox(ctx, of); err == nil {
			*found = m.Err
		}
	}
	var own, theirs error
	checking.Go(func() { check(c.Account().ID, &own) })
	checking.Go(func() { check(to, &theirs) })
	return func() error {
		stop()
		checking.Wait()
		return cmp.Or(own, c.Net().Mailbox.Err, theirs)
	}
}
