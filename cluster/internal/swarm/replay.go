package swarm

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

// expiryMargin is the least lifetime that a message must have left to be looked up. Closer to its expiry, the
// cluster may already have removed it.
const expiryMargin = 2 * time.Minute

// lookupBatch is the most messages that missingMail takes.
const lookupBatch = envelope.MaxOps - 1

// missingMail returns those of a mailbox's messages that the cluster never stored. Deleted messages do not
// count: their hashes are remembered until they would have expired. Unless forked is set, neither do those of
// a mailbox that is gone, which may have been deleted.
func (svc *Service) missingMail(ctx context.Context, m ident.MailboxID, mail []envelope.Envelope,
	forked bool) (missing []envelope.Envelope, err error) {
	mail = slices.DeleteFunc(mail, func(e envelope.Envelope) bool {
		return e.Expiry.Time().Sub(svc.now()) < expiryMargin
	})
	if len(mail) == 0 {
		return nil, nil
	}
	req := &envelope.Request{Mailbox: m, Mode: envelope.Each}
	for _, e := range mail {
		req.Ops = append(req.Ops, envelope.Has{Namespace: e.Namespace,
			Hash: envelope.HashOf(m, e.Namespace, e.Key, e.Body)})
	}
	req.Ops = append(req.Ops, envelope.Info{})
	resp, err := svc.replay(ctx, m, svc.unsigned(req))
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(req.Ops) {
		return nil, fault.New(fault.Unavailable, "look up messages", "got %d results, want %d: %v",
			len(resp.Results), len(req.Ops), resp.Err())
	}
	if info := resp.Results[len(mail)].Info; !forked && (info == nil || !info.Exists) {
		return nil, nil
	}
	for i, res := range resp.Results[:len(mail)] {
		if res.Err != nil && res.Err.Kind == fault.NotFound {
			missing = append(missing, mail[i])
		}
	}
	return missing, nil
}

// storeAgain stores a lost message by replaying its sender's request. If there is none, or it is refused, an
// inbox message is stored as any stranger could, with proof of work. Either way the node needs no privilege.
func (svc *Service) storeAgain(ctx context.Context, m ident.MailboxID, e envelope.Envelope,
	original *statemachine.Ingress) error {
	send := func(in *statemachine.Ingress) error {
		resp, err := svc.replay(ctx, m, in)
		if err != nil {
			return err
		}
		return resp.Err()
	}
	err := error(fault.New(fault.NotFound, "store message again", "the log no longer has its request"))
	if original != nil {
		err = send(original)
	}
	if err == nil || e.Namespace != envelope.Inbox {
		return err
	}
	d, _ := svc.view.Current()
	hash, least := envelope.HashOf(m, e.Namespace, e.Key, e.Body), d.Params.StampDifficulty
	// The mailbox does not reveal the required work.
	for bits := least; bits <= least+envelope.MaxRise; bits += 2 {
		now := unixms.Of(svc.now())
		put := envelope.Store{Namespace: e.Namespace, TTL: uint32(max(e.Expiry.Sub(now), 0) / time.Second),
			Body: e.Body, Admission: envelope.SolveStamp(m, hash, now, bits)}
		err = send(svc.unsigned(&envelope.Request{Mailbox: m, Ops: []envelope.Op{put}}))
		if !errors.Is(err, fault.Denied) {
			break
		}
	}
	return err
}

// unsigned wraps a request that needs no signature.
func (svc *Service) unsigned(req *envelope.Request) *statemachine.Ingress {
	return &statemachine.Ingress{Node: svc.id,
		Signed: envelope.Signed{TimeMS: unixms.Of(svc.now()), Bytes: req.Encode()}}
}

// replay sends a request to the leader of a mailbox's swarm, of which this node need not have a replica. It
// retries until the leader answers or ctx ends.
func (svc *Service) replay(ctx context.Context, m ident.MailboxID,
	in *statemachine.Ingress) (*envelope.Response,
	error) {
	for delay := time.Duration(0); ; delay = retry.Double(delay, retryPause, leaderless) {
		if err := retry.Sleep(ctx, delay); err != nil {
			return nil, fault.Wrap(fault.Unavailable, "replay request", err)
		}
		d, _ := svc.view.Current()
		if d == nil {
			continue
		}
		w, ok := d.SwarmOf(m)
		if !ok {
			continue
		}
		for _, node := range svc.leaderFirst(w.ID, w.Replicas) {
			resp, err := svc.replayAt(ctx, node,
				&wire.Request{Swarm: w.ID, Tag: in.Tag, Signed: in.Signed.Encode(),
					ReplayIngress: in.Node})
			if fault.KindOf(err) != fault.Unavailable {
				svc.lastLeader.Store(w.ID, node)
				return resp, err
			}
		}
	}
}

// leaderFirst returns the replicas of a swarm, beginning with the one that last answered as its leader.
func (svc *Service) leaderFirst(id ident.SwarmID, replicas []ident.NodeID) []ident.NodeID {
	last, _ := svc.lastLeader.Load(id)
	i := max(0, slices.IndexFunc(replicas, func(r ident.NodeID) bool { return last == r }))
	return slices.Concat(replicas[i:], replicas[:i])
}

// replayAt sends a request to one replica. Errors: Unavailable if another replica should be tried.
func (svc *Service) replayAt(ctx context.Context, node ident.NodeID, q *wire.Request) (*envelope.Response,
	error) {
	ctx, cancel := context.WithTimeout(ctx, doTimeout)
	defer cancel()
	if node == svc.id {
		a := svc.HandleForwarded(ctx, node, q)
		if a.Fault != nil {
			return nil, a.Fault
		}
		return envelope.DecodeResponse(a.Response)
	}
	resp, again, err := svc.forward(ctx, node, q, nil)
	if again {
		return nil, fault.Wrap(fault.Unavailable, "replay request", err)
	}
	if err != nil {
		return nil, err
	}
	return envelope.DecodeResponse(resp)
}
