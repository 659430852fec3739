package circuit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// A request to a swarm without a majority times out, as it does on a bad line. A survey tells the two apart. It asks each
// replica for an envelope that does not exist: a replica answers that itself and at once, and refuses to if it has no
// leader. Silence alone never shows that a swarm is unavailable.
const (
	failoverTime = 5 * time.Second // in which a swarm with a majority has replaced its leader
	surveyPause  = time.Second     // before a replica is asked again
)

// ReplicaState is what a survey found out about a replica.
type ReplicaState string

// The states of a replica.
const (
	ReplicaUnknown     ReplicaState = "unknown"     // it was not asked, or has not answered yet
	ReplicaServing     ReplicaState = "serving"     // it leads the swarm, or follows a leader
	ReplicaWaiting     ReplicaState = "waiting"     // it answers, but has no leader or has not caught up
	ReplicaUnreachable ReplicaState = "unreachable" // a relay reports that it cannot reach it
	ReplicaSilent      ReplicaState = "silent"      // the request failed, possibly elsewhere on its path
)

// Replica is one node of a Survey.
type Replica struct {
	ID    ident.NodeID
	Addr  string // its first address for clients; may be empty
	State ReplicaState
}

// Survey is the state of a mailbox's swarm. If it is neither available nor down, too little is known.
type Survey struct {
	Swarm    ident.SwarmID
	Replicas []Replica
	Down     bool // no majority of the replicas serves
}

// newSurvey returns the swarm of a mailbox, with all states unknown.
func newSurvey(d *directory.Directory, mailbox ident.MailboxID) (s Survey) {
	swarm, ok := d.SwarmOf(mailbox)
	if !ok {
		return s
	}
	s.Swarm = swarm.ID
	for _, id := range swarm.Replicas {
		r := Replica{ID: id, State: ReplicaUnknown}
		if node, ok := d.Node(id); ok {
			r.Addr = cmp.Or(directory.DirectAddrs(node.ClientAddrs)...)
		}
		s.Replicas = append(s.Replicas, r)
	}
	return s
}

func (s Survey) count(state ReplicaState) (n int) {
	for _, r := range s.Replicas {
		if r.State == state {
			n++
		}
	}
	return n
}

func (s Survey) majority() int { return len(s.Replicas)/2 + 1 }

// Available reports whether a majority of the replicas serves.
func (s Survey) Available() bool { return s.count(ReplicaServing) >= s.majority() }

// lacksMajority reports whether too many replicas are known not to serve. Silent ones count only if another says that
// the swarm is in trouble.
func (s Survey) lacksMajority() bool {
	failed := s.count(ReplicaUnreachable) + s.count(ReplicaWaiting)
	if s.count(ReplicaWaiting) > 0 {
		failed += s.count(ReplicaSilent)
	}
	return len(s.Replicas)-failed < s.majority()
}

// Err returns nil unless the swarm is down. whose begins the error's text, as in "your" mailbox.
func (s Survey) Err(whose string) error {
	if !s.Down {
		return nil
	}
	answering := s.count(ReplicaServing) + s.count(ReplicaWaiting)
	cause := fmt.Sprintf("swarm %s has %d of its %d replicas, and needs %d", s.Swarm, answering, len(s.Replicas),
		s.majority())
	if answering >= s.majority() {
		cause = fmt.Sprintf("the replicas of swarm %s answer, but have no leader", s.Swarm)
	}
	return fault.Wrap(fault.Unavailable, "", fmt.Errorf("%s %w: %s", whose, fault.ErrMailboxUnavailable, cause))
}

// Survey asks the replicas of a mailbox until a majority serves, or none has for longer than a failover takes. If ctx
// ends first, it returns what the answers so far suggest. Errors: those of Do that no retry fixes; Unavailable if there
// is no directory.
func (n *Network) Survey(ctx context.Context, mailbox ident.MailboxID) (Survey, error) {
	patience := failoverTime
	if mailbox == n.cfg.Mailbox && n.outage.last.Load() != nil {
		patience = 0
	}
	v, err := n.current(ctx)
	if err != nil {
		return Survey{}, err
	}
	s, err := n.survey(ctx, mailbox, newSurvey(v.dir, mailbox), patience)
	if mailbox == n.cfg.Mailbox && s.Available() {
		n.outage.mayHaveEnded()
	}
	return s, err
}

// finding is the result of one question to the replica at an index of a Survey.
type finding struct {
	replica int
	state   ReplicaState
	err     error // ends the survey
}

// survey fills in s.
func (n *Network) survey(ctx context.Context, mailbox ident.MailboxID, s Survey, patience time.Duration) (Survey, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	findings := make(chan finding)
	for i, r := range s.Replicas {
		asking.Go(func() { n.keepAsking(ctx, n.route(checkKey(mailbox, r.ID)), i, findings) })
	}
	began := time.Now()
	var stragglers <-chan time.Time // once a majority serves, the others get a moment to show their state
	for {
		var f finding
		select {
		case f = <-findings:
		case <-stragglers:
			return s, nil
		case <-ctx.Done():
			s.Down = s.lacksMajority() || s.count(ReplicaWaiting) > 0 && s.count(ReplicaServing) == 0
			return s, nil
		}
		if f.err != nil {
			return s, f.err
		}
		if r := &s.Replicas[f.replica]; f.state != ReplicaSilent || r.State != ReplicaServing {
			r.State = f.state
		}
		switch {
		case s.Available() && s.count(ReplicaUnknown) == 0:
			return s, nil
		case s.Available() && stragglers == nil:
			stragglers = time.After(surveyPause)
		case f.state == ReplicaSilent:
			// Only an answer shows that the client's line still works.
		case s.lacksMajority() && s.count(ReplicaUnknown) == 0 && time.Since(began) >= patience:
			s.Down = true
			return s, nil
		}
	}
}

// keepAsking sends the state of the replica at which k's circuits end to findings, until ctx ends.
func (n *Network) keepAsking(ctx context.Context, k key, replica int, findings chan<- finding) {
	for {
		state, err := n.askState(ctx, k)
		if ctx.Err() != nil {
			return
		}
		select {
		case findings <- finding{replica, state, err}:
		case <-ctx.Done():
			return
		}
		if !sleep(ctx, surveyPause) {
			return
		}
	}
}

// askState asks once for the state of the replica at which k's circuit ends. It returns only errors that no retry fixes.
func (n *Network) askState(ctx context.Context, k key) (ReplicaState, error) {
	r := envelope.Request{Mailbox: k.mailbox, Mode: envelope.Each, Ops: []envelope.Op{envelope.Has{Namespace: envelope.Inbox}}}
	resp, _, err := n.attempt(ctx, k, r.Encode(), withoutSignature)
	extend, reported := errors.AsType[*onion.ExtendError](err)
	switch {
	case reported && extend.Missing() == onion.Hops:
		return ReplicaUnreachable, nil
	case err != nil && retryable(err):
		return ReplicaSilent, nil
	case err != nil:
		return ReplicaUnknown, err
	}
	switch refusal := resp.Err(); fault.KindOf(refusal) {
	case fault.Unavailable:
		return ReplicaWaiting, nil
	case fault.WrongSwarm: // the mailbox has moved, so this replica says nothing about it
		n.wantVersion(versionOf(refusal))
		return ReplicaUnknown, refusal
	}
	return ReplicaServing, nil
}

func withoutSignature(_ ident.NodeID, _ [32]byte, at unixms.Time, _ string, b []byte) envelope.Signed {
	return envelope.Signed{TimeMS: at, Bytes: b}
}
