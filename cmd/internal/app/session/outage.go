package session

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// Exit code 6 tells a script that others were silent, so a wait that has timed out must rule out the cluster as its cause.

const (
	// lastCheck is the time limit of the mailbox check that follows a timeout. Without that check, the client takes up
	// to 15 s to notice an outage.
	lastCheck = 350 * time.Millisecond
	// lastProbe replaces it if the client is still connecting, and includes a probe of the nodes.
	lastProbe = 800 * time.Millisecond
	// connectTime is the longest wait that can end before a client has connected to a working cluster.
	connectTime = 10 * time.Second
)

// Unreachable returns why the running client cannot receive, or nil if it has no sign of an outage. Call it after a wait that has
// brought nothing, with its length.
func (s *Session) Unreachable(ctx context.Context, waited time.Duration) error {
	if s.Client == nil || s.ran == nil && !s.Forwarded {
		return nil
	}
	if known := s.Client.Net().Mailbox.Err; known != nil {
		return known
	}
	online, limit := isOnline(s.Client), lastCheck
	if !online && waited >= connectTime {
		return explainTimeout(context.DeadlineExceeded)
	}
	if !online {
		limit = lastProbe
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !online {
		if err := s.Client.ProbeNodes(ctx); err != nil && !isOnline(s.Client) {
			return explainTimeout(err)
		}
	}
	checked, _ := s.Client.CheckMailbox(ctx, s.Client.Account().ID) // a check that fails is no sign
	s.foundOutage.Store(checked.Err != nil)
	return checked.Err
}

// explainOutage adds the outage that has caused err, if there is one. A timeout then gets the exit code of an unreachable cluster.
func (s *Session) explainOutage(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	e := cli.Describe(err)
	outage := s.outageBehind(err)
	if outage == nil && e.Exit == cli.ExitTimeout {
		outage = s.Unreachable(ctx, cmp.Or(s.Timeout, DefaultTimeout))
	}
	if outage == nil {
		return err
	}
	if e.Exit == cli.ExitTimeout {
		e.Code, e.Exit = "NET-100", cli.ExitNetwork
		e.Try = s.NetworkHints()
	}
	e.List = append(e.List, outage.Error())
	return e
}

// outageBehind returns the error of the account's mailbox, if that is unavailable and so explains err better than err
// itself does.
func (s *Session) outageBehind(err error) error {
	if s.Client == nil || errors.Is(err, client.ErrMailboxUnavailable) {
		return nil
	}
	if errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded) {
		return s.Client.Net().Mailbox.Err
	}
	return nil
}
