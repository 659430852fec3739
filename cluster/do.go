package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/wire"
)

const (
	// clockTolerance is how far a request's time may lie from the clock of the replica that takes it.
	clockTolerance = time.Minute
	// doTimeout bounds a request whose context has no earlier deadline: long enough to outlast an election.
	doTimeout = 10 * time.Second
	// retryPause is how long a request waits before it looks for the leader again when nothing wakes it.
	retryPause = 50 * time.Millisecond
	// leaderless is how long a swarm may have no leader until a request asks whether full disks are the
	// reason.
	leaderless = 5 * time.Second
)

// Do carries out one request on a mailbox that this node hosts. signed is an encoded envelope.Signed whose
// signature covers this node's ID and tag; the answer is an encoded envelope.Response, in which a refusal of
// the whole request is one result with an error. A write is answered once a majority of the swarm has it on
// disk.
//
// Errors in the response: Invalid (format), Unauthenticated (signature, or time more than 60 s off), Denied,
// Stale, NotFound, Limited, WrongSwarm (refresh the directory), Unavailable (no leader before ctx ended, or
// the outcome is unknown; retrying the same bytes is safe).
func (n *Node) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	resp, err := n.do(ctx, tag, signed)
	if err != nil {
		return n.refusal(err).Encode()
	}
	return resp
}

// refusal is the response to a request that was not carried out.
func (n *Node) refusal(err error) *envelope.Response {
	resp := envelope.Refuse(n.publicError("do", err))
	resp.Clock = unixms.Of(n.now())
	return resp
}

// publicError is what others are told of err: its classified error. The text of an unclassified one stays in this
// node's log.
func (n *Node) publicError(method string, err error) *fault.Error {
	if e := asFault(err); e != nil {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fault.New(fault.Unavailable, "", "gave up waiting")
	}
	n.cfg.Logger.Error("call failed with an unclassified error", "method", method, "err", err)
	return fault.New(fault.Internal, "", "internal error")
}

// asFault returns the classified error in err's chain with its causes spelled out in Detail, because Detail
// is all that travels; nil if there is none.
func asFault(err error) *fault.Error {
	var e *fault.Error
	if !errors.As(err, &e) {
		return nil
	}
	if e.Detail == "" {
		c := *e
		switch {
		case errors.Is(err, consensus.ErrNotLeader):
			c.Detail = consensus.ErrNotLeader.Error()
		case errors.Is(err, consensus.ErrOutcomeUnknown):
			c.Detail = consensus.ErrOutcomeUnknown.Error()
		case errors.Is(err, consensus.ErrClosed):
			c.Detail = "this node is stopping"
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
			c.Detail = "gave up waiting"
		}
		return &c
	}
	return e
}

// recompareClocksIfSkewed looks at the clocks once more if a request has another time than this node: either may be wrong.
func (n *Node) recompareClocksIfSkewed(ctx context.Context, at unixms.Time) {
	if n.now().Sub(at.Time()).Abs() > clockTolerance {
		n.clock.Recompare(ctx, clock.MinStep)
	}
}

// checkTime refuses what was signed too long ago, or in the future, by this node's clock.
func (n *Node) checkTime(ctx context.Context, op string, at unixms.Time) error {
	n.recompareClocksIfSkewed(ctx, at)
	if off := n.now().Sub(at.Time()); off.Abs() > clockTolerance {
		return fault.New(fault.Unauthenticated, op,
			"signed at a time %d s off this node's clock, want at most %d", int64(off.Seconds()),
			int64(clockTolerance.Seconds()))
	}
	return nil
}

// replicaFor returns this node's replica of the swarm that stores a mailbox.
func (n *Node) replicaFor(op string, m ident.MailboxID) (*replica, error) {
	if err := n.sup.ErrIfDiskHung(op); err != nil {
		return nil, err
	}
	d, _ := n.view.Current()
	if d == nil {
		return nil, fault.New(fault.Unavailable, op, "this node has no directory yet")
	}
	w, ok := d.SwarmOf(m)
	if !ok {
		return nil, fault.New(fault.Unavailable, op, "the cluster has no swarms yet")
	}
	if slices.Contains(w.Replicas, n.id) { // one that comes or goes may not know what is new
		if r := n.replica(w.ID); r != nil {
			return r, nil
		}
		return nil, fault.New(fault.Unavailable, op, "the replica of swarm %s is not open yet", w.ID)
	}
	return nil, &fault.Error{Kind: fault.WrongSwarm, Op: op,
		Detail: "this node has no replica of the mailbox", Version: d.Version}
}

func (n *Node) do(ctx context.Context, tag [32]byte, raw []byte) ([]byte, error) {
	const op = "handle request"
	in := statemachine.Ingress{Node: n.id, Tag: tag}
	var err error
	if in.Signed, err = envelope.DecodeSigned(raw); err != nil {
		return nil, err
	}
	req, err := envelope.DecodeRequest(in.Signed.Bytes)
	if err != nil {
		return nil, err
	}
	if err := n.checkTime(ctx, op, in.Signed.TimeMS); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, doTimeout)
	defer cancel()
	for {
		r, err := n.replicaFor(op, req.Mailbox)
		if err != nil {
			return nil, err
		}
		if req.ReadOnly() {
			if resp := r.read(in, req); resp != nil {
				return resp, nil
			}
		}
		resp, err := r.toLeader(ctx, &in, raw, req)
		if err == nil || ctx.Err() != nil || r.serves(req.Mailbox) {
			return resp, err
		}
	}
}

// serves reports whether the directory still has a mailbox in this swarm, and this node among its replicas.
func (r *replica) serves(m ident.MailboxID) bool {
	d, _ := r.n.view.Current()
	w, ok := d.SwarmOf(m)
	return ok && w.ID == r.id && slices.Contains(w.Replicas, r.n.id)
}

// errElsewhere is the answer of a swarm that does not have a slot, or not yet. It says that nothing was done,
// so whoever took the request in tries again, and goes by the directory, which may not have reached all.
func errElsewhere(slot ident.Slot) error {
	return &fault.Error{Kind: fault.Unavailable, Op: "handle request", Cause: consensus.ErrNotLeader,
		Detail: fmt.Sprintf("slot %d is on its way from one swarm to another", slot)}
}

// read answers from this replica's own state; nil if the leader may know better: it lags or is rebuilt, or it
// is a follower and would refuse. Where its own word is asked for, nobody knows better.
func (r *replica) read(in statemachine.Ingress, req *envelope.Request) []byte {
	if r.n.sup.IsDegraded(r.id) {
		if req.OwnWord() {
			return r.n.refusal(errRebuilt(r.id)).Encode()
		}
		return nil
	}
	resp, behind := r.store.Read(in, req)
	if errors.Is(resp.Err(), fault.WrongSwarm) && !req.OwnWord() {
		return nil
	}
	if leadership, _, _, _ := r.role(); leadership != nil || req.OwnWord() {
		return resp.Encode()
	}
	if behind || mayBeOutdated(resp) {
		return nil
	}
	return resp.Encode()
}

// mayBeOutdated reports whether a refusal may come from a state that lags.
func mayBeOutdated(resp *envelope.Response) bool {
	for i := range resp.Results {
		if e := resp.Results[i].Err; e != nil {
			switch e.Kind {
			case fault.Denied, fault.Unauthenticated, fault.NotFound, fault.Stale, fault.WrongSwarm,
				fault.Corrupt:
				return true
			}
		}
	}
	return false
}

// errRebuilt is the answer of a replica whose own state is damaged or not complete.
func errRebuilt(id ident.SwarmID) error {
	return fault.New(fault.Unavailable, "handle request", "this node's replica of swarm %s is being rebuilt", id)
}

// toLeader brings a request to whoever leads the swarm, and waits for a leader while there is none. Only what
// was certainly not proposed is tried again here: the rest is for the client to decide.
func (r *replica) toLeader(ctx context.Context, in *statemachine.Ingress, raw []byte,
	req *envelope.Request) ([]byte, error) {
	for began := time.Now(); ; {
		leadership, leader, known, changed := r.role()
		var resp []byte
		var err error
		again := true
		switch {
		case leadership != nil:
			resp, err = r.handle(ctx, in, req)
			again = errors.Is(err, consensus.ErrNotLeader)
		case known:
			moved, stop := r.whenMoved(leader)
			resp, again, err = r.n.forward(ctx, leader, &wire.Request{Swarm: r.id, Tag: in.Tag, Signed: raw},
				moved)
			stop()
			again = again || req.ReadOnly()
		default:
			err = fault.New(fault.Unavailable, "handle request", "swarm %s has no leader", r.id)
			if time.Since(began) > leaderless && r.majorityFull(ctx) {
				return nil, disk.ErrFull("handle request")
			}
		}
		if err == nil || !again {
			return resp, err
		}
		retry.Wait(ctx, changed, retryPause)
		if ctx.Err() != nil || !r.serves(req.Mailbox) {
			return nil, err
		}
		if err := r.n.sup.ErrIfDiskHung("handle request"); err != nil {
			return nil, err
		}
	}
}

// handle carries out a request on the leader.
func (r *replica) handle(ctx context.Context, in *statemachine.Ingress,
	req *envelope.Request) ([]byte, error) {
	if req.ReadOnly() {
		resp, _ := r.store.Read(*in, req)
		if errors.Is(resp.Err(), fault.WrongSwarm) {
			return nil, errElsewhere(req.Mailbox.Slot())
		}
		if errors.Is(resp.Err(), fault.Corrupt) { // another replica will lead
			return nil, fault.Wrap(fault.Unavailable, "handle request", consensus.ErrNotLeader)
		}
		return resp.Encode(), nil
	}
	if err := r.checkCapacity(req); err != nil {
		return nil, err
	}
	if d, _ := r.n.view.Current(); req.HasPermit() && d.Require("use a permit", 3) != nil {
		return nil, fault.New(fault.Unavailable, "use a permit", "some nodes must be upgraded first")
	}
	if !r.store.Owns(req.Mailbox.Slot()) { // spares the log what waits
		return nil, errElsewhere(req.Mailbox.Slot())
	}
	if !in.Replay {
		r.n.recompareClocksIfSkewed(ctx, in.Signed.TimeMS)
	}
	quorum := int(r.quorum.Load())
	res, err := r.propose(ctx, func(s statemachine.Stamp) statemachine.Command {
		return &statemachine.Request{Stamp: s, Ingress: *in}
	})
	if fault.KindOf(err) == fault.Unauthenticated { // the state knows the reason better
		err = cmp.Or(r.store.Authenticate(*in, req), err)
	}
	if err != nil {
		return nil, err
	}
	if res.Response == nil {
		return nil, fault.New(fault.Internal, "handle request", "no response")
	}
	if errors.Is(res.Response.Err(), fault.WrongSwarm) {
		return nil, errElsewhere(req.Mailbox.Slot())
	}
	if quorum <= int(r.store.Config().Replicas)/2 {
		res.Response.SetQuorum(req, quorum)
	}
	return res.Response.Encode(), nil
}

func (n *Node) refuseForwarded(id uint64, err error) *wire.Answer {
	return &wire.Answer{ID: id, Fault: n.publicError("forward", err),
		NotLeader: errors.Is(err, consensus.ErrNotLeader)}
}

// handleForwarded carries out a request that another replica of the swarm took in.
func (n *Node) handleForwarded(ctx context.Context, from ident.NodeID, q *wire.Request) *wire.Answer {
	refuse := func(err error) *wire.Answer { return n.refuseForwarded(q.ID, err) }
	notLeader := func(why string) *wire.Answer {
		return refuse(&fault.Error{Kind: fault.Unavailable, Detail: why, Cause: consensus.ErrNotLeader})
	}
	r := n.replica(q.Swarm)
	if r == nil {
		return notLeader("swarm " + q.Swarm.String() + " is not here")
	}
	if leadership, _, _, _ := r.role(); leadership == nil {
		return notLeader("another node leads swarm " + q.Swarm.String())
	}
	replay := !q.ReplayIngress.IsZero() // needs no privilege, and may come from a former replica
	if !replay && !n.view.IsReplica(q.Swarm, from) {
		// It may have had one until now. Then it tries again until its directory says where the mailbox is.
		return refuse(&fault.Error{Kind: fault.Denied, Cause: consensus.ErrNotLeader,
			Detail: fmt.Sprintf("node %s has no replica of swarm %s", from.Short(), q.Swarm)})
	}
	in := statemachine.Ingress{Node: from, Tag: q.Tag}
	if replay {
		in.Node, in.Replay = q.ReplayIngress, n.view.RequireProtocol3("replay request") == nil
	}
	var err error
	if in.Signed, err = envelope.DecodeSigned(q.Signed); err != nil {
		return refuse(err)
	}
	req, err := envelope.DecodeRequest(in.Signed.Bytes)
	if err != nil {
		return refuse(err)
	}
	if replay && req.ReadOnly() && req.Authority != [32]byte{} {
		return refuse(fault.New(fault.Denied, "replay request", "a signed read cannot be replayed"))
	}
	if replay && !in.Replay && in.Node != from {
		return refuse(fault.New(fault.Denied, "replay request", "not all nodes have protocol 3"))
	}
	if q.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.Timeout)
		defer cancel()
	}
	resp, err := r.handle(ctx, &in, req)
	if err != nil {
		return refuse(err)
	}
	return &wire.Answer{ID: q.ID, Response: resp}
}
