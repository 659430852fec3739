package swarm

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// survey is the state of the reads of all of a replica's files that precede the removal of another replica.
type survey struct {
	mu     sync.Mutex
	wanted time.Time // a read that begins no earlier is requested
	begun  time.Time // of the last read that has ended
	asked  notify.Broadcast
}

// request reports whether a read that began since a time has ended, and otherwise asks for one.
func (s *survey) request(since time.Time) (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if since.After(s.wanted) {
		s.wanted = since
		s.asked.Fire()
	}
	return !s.begun.Before(since)
}

func (s *survey) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun.Before(s.wanted)
}

func (s *survey) finish(begun time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun = begun
}

// Any node may ask for a survey, and must not keep the disk busy. After surveyBurst of them in a row, surveys take one part
// in surveyShare of the time.
const (
	surveyBurst = 4
	surveyShare = 20
)

// surveyBudget is a token bucket for the time that surveys take.
type surveyBudget struct {
	fullAt time.Time
}

// spend accounts for a survey, and returns the earliest time for the next.
func (b *surveyBudget) spend(begun time.Time, took time.Duration) time.Time {
	if b.fullAt.Before(begun) {
		b.fullAt = begun
	}
	cost := surveyShare * took
	b.fullAt = b.fullAt.Add(cost)
	return b.fullAt.Add(-(surveyBurst - 1) * cost)
}

// runSurveys reads the replica's files whenever that is requested, until ctx ends. Damage starts the usual repair.
func (r *Replica) runSurveys(ctx context.Context) {
	read := func(int) error { return ctx.Err() }
	var budget surveyBudget
	for pause := time.Duration(0); ctx.Err() == nil; {
		asked := r.survey.asked.Watch()
		if !r.survey.due() {
			select {
			case <-asked:
			case <-ctx.Done():
			}
			continue
		}
		begun := time.Now()
		_ = r.group.CheckSnapshots(read) // the store replaces a damaged snapshot
		if err := errors.Join(r.group.CheckLog(read), r.store.Survey(read)); err != nil {
			if ctx.Err() == nil {
				r.svc.cfg.Logger.Warn("cannot read the replica before a removal", "swarm", r.id, "err", err)
			}
			pause = retry.Double(pause, time.Second, 10*time.Minute)
			retry.Wait(ctx, nil, pause)
			continue
		}
		pause = 0
		r.survey.finish(begun)
		retry.Wait(ctx, nil, time.Until(budget.spend(begun, time.Since(begun))))
	}
}

// Survey serves wire.Peer.ReadReplica. It calls status after it has seen the end of the read, so that the result includes it.
func (svc *Service) Survey(id ident.SwarmID, since time.Time, status func() *wire.NodeStatus) *wire.NodeStatus {
	r := svc.Replica(id)
	if r == nil || since.IsZero() {
		return status()
	}
	// The delay of a call shifts its time, which must not outdate the read that an earlier call has started.
	done := r.survey.request(since.Add(-peers.Timeout))
	s := status()
	for i := range s.Groups {
		if g := &s.Groups[i]; g.Group == id {
			g.Read = done && !r.Closing()
			g.Reading = !g.Read
		}
	}
	return s
}

// SurveyAll returns the status of a swarm's replicas on the nodes that answer, which may include this one. Unless since is zero,
// it has them read their files as wire.Peer.ReadReplica does.
func (svc *Service) SurveyAll(ctx context.Context, id ident.SwarmID, nodes []ident.NodeID,
	since time.Time) map[ident.NodeID]wire.GroupStatus {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	answers := svc.peers.Ask(ctx, nodes, func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
		if since.IsZero() {
			return p.BriefStatus(ctx)
		}
		return p.ReadReplica(ctx, id, since)
	})
	if slices.Contains(nodes, svc.id) {
		answers[svc.id] = svc.Survey(id, since, svc.ownStatus)
	}
	out := make(map[ident.NodeID]wire.GroupStatus)
	for node, a := range answers {
		out[node], _ = peers.GroupIn(a, id)
	}
	return out
}
