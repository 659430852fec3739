package wire

import (
	"context"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/pushwire"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// Notify passes a batch to a push node, and returns an outcome for each target.
func (p Peer) Notify(ctx context.Context, b *pushwire.Batch) ([]pushwire.Outcome, error) {
	q := &pb.NotifyRequest{Test: b.Test}
	for _, s := range b.Signals {
		q.Signals = append(q.Signals, &pb.NotifySignal{Seq: uint64(s.Seq), Tag: s.Tag[:], Stranger: s.Stranger,
			Note: s.Note, ToAll: s.ToAll})
	}
	for _, t := range b.Targets {
		q.Targets = append(q.Targets, &pb.NotifyTarget{Scope: t.Scope[:], Sealed: t.Sealed, Fetched: uint64(t.Fetched)})
	}
	resp, err := pb.NewNotificationsClient(p.Conn).Notify(ctx, q)
	if err != nil {
		return nil, err
	}
	if len(resp.GetOutcomes()) != len(b.Targets) {
		return nil, bad("not one outcome for each target")
	}
	var out []pushwire.Outcome
	for _, o := range resp.GetOutcomes() {
		out = append(out, pushwire.Outcome(o))
	}
	return out, nil
}

// ReadNotify validates and converts a NotifyRequest. Errors: Invalid.
func ReadNotify(q *pb.NotifyRequest) (*pushwire.Batch, error) {
	signals, targets := len(q.GetSignals()), len(q.GetTargets())
	maxSignals, maxTargets := pushwire.MaxSignals, pushwire.MaxTargets
	if q.GetTest() {
		maxSignals, maxTargets = 0, 1
	}
	if signals > maxSignals || targets > maxTargets {
		return nil, bad("too many signals or targets")
	}
	b := &pushwire.Batch{Test: q.GetTest()}
	for _, s := range q.GetSignals() {
		if len(s.GetTag()) != len(envelope.Tag{}) || !envelope.ValidNote(s.GetNote()) {
			return nil, bad("a tag or a note of the wrong size")
		}
		b.Signals = append(b.Signals, pushwire.Signal{Seq: envelope.Seq(s.GetSeq()), Tag: envelope.Tag(s.GetTag()),
			Stranger: s.GetStranger(), Note: s.GetNote(), ToAll: s.GetToAll()})
	}
	for _, t := range q.GetTargets() {
		if len(t.GetScope()) != len(pushwire.Scope{}) || len(t.GetSealed()) > envelope.MaxRegistration {
			return nil, bad("a scope or a registration of the wrong size")
		}
		b.Targets = append(b.Targets, pushwire.Target{Scope: pushwire.Scope(t.GetScope()), Sealed: t.GetSealed(),
			Fetched: envelope.Seq(t.GetFetched())})
	}
	return b, nil
}

// OutcomesProto converts the outcomes of a batch.
func OutcomesProto(outcomes []pushwire.Outcome) *pb.NotifyResponse {
	resp := new(pb.NotifyResponse)
	for _, o := range outcomes {
		resp.Outcomes = append(resp.Outcomes, uint32(o))
	}
	return resp
}
