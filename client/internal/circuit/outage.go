package circuit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	surveyTimeout = 20 * time.Second

	// The pause between two surveys grows with the outage, so that the delay after it stays a small share of it.
	resurveyMin   = 2 * time.Second
	resurveyMax   = time.Minute
	resurveyShare = 10
)

// outage tracks whether the account's own mailbox is unavailable.
type outage struct {
	last    atomic.Pointer[Survey] // nil unless the mailbox is down; only watchMailbox writes it
	doubted chan struct{}          // it may have begun
	ended   chan struct{}          // it may have ended
}

func (o *outage) mayHaveEnded() {
	if o.last.Load() != nil {
		notify.Wake(o.ended)
	}
}

// doubt has the account's mailbox checked soon, if mailbox is that one.
func (n *Network) doubt(mailbox ident.MailboxID) {
	if mailbox == n.cfg.Mailbox {
		notify.Wake(n.outage.doubted)
	}
}

// watchMailbox reports outages of the account's mailbox until ctx ends. It looks after each new subscription and each
// failure. A replica that has lost its leader ends its subscriptions.
func (n *Network) watchMailbox(ctx context.Context) error {
	for {
		select {
		case <-n.outage.doubted:
		case <-ctx.Done():
			return nil
		}
		// Until a failover would be over, replicas may also believe in a leader that is gone.
		if sleep(ctx, failoverTime) && n.needsSurvey(ctx) {
			n.followOutage(ctx)
		}
	}
}

// needsSurvey asks one replica on the circuit that the client has anyway, because a survey needs one for each replica.
func (n *Network) needsSurvey(ctx context.Context) bool {
	if s := n.Status(); !s.Connected || s.Busy {
		return false
	}
	ctx, cancel := stall.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	state, err := n.askState(ctx, n.keyFor(PurposeInbox, n.cfg.Mailbox))
	return err == nil && state != ReplicaServing
}

// followOutage surveys the account's swarm for as long as it is down.
func (n *Network) followOutage(ctx context.Context) {
	for began := time.Now(); ; {
		limited, cancel := stall.WithTimeout(ctx, surveyTimeout)
		s, err := n.Survey(limited, n.cfg.Mailbox)
		cancel()
		if ctx.Err() != nil {
			return
		}
		switch connected := n.Status().Connected; {
		case err != nil, !connected, s.Available():
			n.setOutage(nil)
		case s.Down:
			n.setOutage(&s)
		}
		if n.outage.last.Load() == nil {
			return
		}
		pause := min(max(time.Since(began)/resurveyShare, resurveyMin), resurveyMax)
		sleep(ctx, resurveyMin/2) // also limits how often false signs of an end cause a survey
		retry.Wait(ctx, n.outage.ended, n.jitter(pause))
	}
}

// setOutage records the survey of a mailbox that is down, or nil, and reports a change.
func (n *Network) setOutage(s *Survey) {
	was := n.outage.last.Swap(s)
	switch {
	case s != nil && was == nil:
		n.cfg.OnOutage(s.Err("your"))
	case s == nil && was != nil:
		n.cfg.OnOutage(nil)
	}
}
