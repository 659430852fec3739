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
	"github.com/starling-swarm/starling/internal/stall"
)

// CheckMailbox asks the replicas of the account's mailbox. It returns false if the profile cannot do that in the given
// cluster, or only after a wait or a prompt. It closes the profile again, so that other commands can run during an outage.
func (s *Service) CheckMailbox(ctx context.Context, cluster ident.ClusterID) (client.MailboxStatus, bool) {
	c := s.sess.TryOpen(cluster)
	if c == nil {
		return client.MailboxStatus{}, false
	}
	defer s.sess.Close()
	s.sess.Start(ctx, c)
	ctx, cancel := stall.WithTimeout(ctx, checkTime)
	defer cancel()
	m, err := c.CheckMailbox(ctx, c.Account().ID)
	return m, !errors.Is(err, client.ErrNotAdmitted)
}

// checkTime is how long CheckMailbox holds the profile without progress. Other commands wait longer for it.
const checkTime = 10 * time.Second

// latestOf returns the result of a check, unless that is inconclusive and the client knows of an outage. An inconclusive
// check never yields "available": a connection stays open while its replicas hang.
func latestOf(checked, known client.MailboxStatus) client.MailboxStatus {
	if checked.Available || checked.Err != nil {
		return checked
	}
	if known.Err == nil && len(checked.Replicas) > 0 {
		return checked
	}
	known.Available = false
	return known
}

// diagnosisTime is the last part of a timeout, in which a command looks for the reason of a delay.
const diagnosisTime = 4 * time.Second

// waitOrDiagnose is Client.Wait. If the message stays queued because a mailbox is unavailable, it returns that error.
func (s *Service) waitOrDiagnose(ctx context.Context, c *client.Client, to ident.Peer, id ident.MessageID,
	state client.State) (client.Receipt, error) {
	mailboxes := []ident.Peer{to}
	// Two checks at one instant would show nodes who writes to whom. A client that keeps running watches its mailbox by
	// itself, and one that this command started has just written to it anyway.
	if !s.sess.Forwarded && !s.sess.LongRunning {
		mailboxes = []ident.Peer{c.Account().ID, to}
	}
	outage := findOutage(ctx, c, func() bool {
		r, err := c.Receipt(ctx, id)
		return err == nil && r.State == client.StateQueued
	}, mailboxes...)
	r, err := c.Wait(ctx, id, state)
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, fault.Unavailable)
	if cause := outage(); cause != nil && timedOut && r.State == client.StateQueued {
		return r, cause
	}
	return r, err
}

// findOutage checks mailboxes shortly before ctx's deadline, if the caller still waits then. The returned function stops that, and
// returns the error of a mailbox that is unavailable, or nil. The account's own comes first.
func findOutage(ctx context.Context, c *client.Client, waits func() bool, mailboxes ...ident.Peer) (result func() error) {
	ctx, stop := context.WithCancel(ctx)
	var checking sync.WaitGroup
	found := make([]error, len(mailboxes))
	for i, of := range mailboxes {
		checking.Go(func() {
			deadline, limited := ctx.Deadline()
			left := time.Until(deadline)
			if !limited || retry.Sleep(ctx, max(left-diagnosisTime, left/2)) != nil || !waits() {
				return
			}
			if m, err := c.CheckMailbox(ctx, of); err == nil {
				found[i] = m.Err
			}
		})
	}
	return func() error {
		stop()
		checking.Wait()
		return cmp.Or(c.Net().Mailbox.Err, cmp.Or(found...))
	}
}
