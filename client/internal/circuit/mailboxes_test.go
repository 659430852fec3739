package circuit

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// mailboxes is the storage behind all test nodes: what a swarm would keep, in memory.
type mailboxes struct {
	mu     sync.Mutex
	logs   map[ident.MailboxID][]envelope.Envelope
	grown  map[ident.MailboxID]chan struct{} // closed with the next store; what waits for it makes it
	subs   int                               // at work now
	pushed int                               // envelopes handed to subscriptions
	answer func(node ident.NodeID, r *envelope.Request) *envelope.Response
	hold   chan struct{} // non-nil: requests wait for it
	served map[ident.NodeID]int
	stopAt error // non-nil: subscriptions end with it at once
}

func newMailboxes() *mailboxes {
	return &mailboxes{logs: map[ident.MailboxID][]envelope.Envelope{}, grown: map[ident.MailboxID]chan struct{}{},
		served: map[ident.NodeID]int{}}
}

// storage is mailboxes as one node serves them.
type storage struct {
	*mailboxes
	node ident.NodeID
}

// saying is the storage of a node that may lie.
type saying struct {
	storage
	c *testCluster
	n *testNode
}

func (s saying) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	s.c.mu.Lock()
	instead := s.n.says
	s.c.mu.Unlock()
	if instead != nil {
		return instead
	}
	return s.storage.Do(ctx, tag, signed)
}

func refusal(e *fault.Error) []byte {
	return (&envelope.Response{Failed: 0, Results: []envelope.Result{{Err: e}}}).Encode()
}

func (s storage) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	s.mu.Lock()
	hold := s.hold
	s.served[s.node]++
	s.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
		}
	}
	sg, err := envelope.DecodeSigned(signed)
	if err != nil {
		return refusal(fault.New(fault.Invalid, "", "signed"))
	}
	r, err := envelope.DecodeRequest(sg.Bytes)
	if err != nil {
		return refusal(fault.New(fault.Invalid, "", "request"))
	}
	if r.Authority != [32]byte{} && !sg.Verify(envelope.LabelRequest, r.Authority, s.node, tag) {
		return refusal(fault.New(fault.Unauthenticated, "", "signature"))
	}
	if time.Since(sg.TimeMS.Time()).Abs() > time.Minute {
		return refusal(fault.New(fault.Unauthenticated, "", "time"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answer != nil {
		if resp := s.answer(s.node, r); resp != nil {
			return resp.Encode()
		}
	}
	out := envelope.Response{Failed: -1}
	for _, op := range r.Ops {
		out.Results = append(out.Results, s.apply(r.Mailbox, op))
	}
	return out.Encode()
}

func (s storage) apply(m ident.MailboxID, op envelope.Op) (res envelope.Result) {
	switch op := op.(type) {
	case envelope.Store:
		e := envelope.Envelope{Seq: envelope.Seq(len(s.logs[m]) + 1), Namespace: op.Namespace, Key: op.Key,
			Body: slices.Clone(op.Body)}
		for _, have := range s.logs[m] {
			if string(have.Body) == string(e.Body) {
				return envelope.Result{Seq: have.Seq, Existed: true}
			}
		}
		s.logs[m] = append(s.logs[m], e)
		if grown := s.grown[m]; grown != nil {
			close(grown)
			delete(s.grown, m)
		}
		res.Seq = e.Seq
	case envelope.Retrieve:
		for _, e := range s.logs[m] {
			if e.Seq > op.After {
				res.Envelopes, res.Seq = append(res.Envelopes, e), e.Seq
			}
		}
	default:
		res.Err = fault.New(fault.Invalid, "", "operation")
	}
	return res
}

func (s storage) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(envelope.Seq, []byte) error) error {
	sg, err := envelope.DecodeSigned(signed)
	if err != nil {
		return err
	}
	sub, err := envelope.DecodeSubscribe(sg.Bytes)
	if err != nil {
		return err
	}
	if sub.Authority != [32]byte{} && !sg.Verify(envelope.LabelSubscribe, sub.Authority, s.node, tag) {
		return fault.New(fault.Denied, "", "signature")
	}
	if time.Since(sg.TimeMS.Time()).Abs() > time.Minute {
		return fault.New(fault.Unauthenticated, "", "time")
	}
	s.mu.Lock()
	s.subs++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.subs--
		s.mu.Unlock()
	}()
	for next := sub.Cursor; ; {
		s.mu.Lock()
		if s.grown[sub.Mailbox] == nil {
			s.grown[sub.Mailbox] = make(chan struct{})
		}
		log, grown, stop := s.logs[sub.Mailbox], s.grown[sub.Mailbox], s.stopAt
		s.mu.Unlock()
		if stop != nil {
			return stop
		}
		for ; next < envelope.Seq(len(log)); next++ {
			e := log[next]
			if err := send(e.Seq, e.Encode()); err != nil {
				return err
			}
			s.mu.Lock()
			s.pushed++
			s.mu.Unlock()
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func storeOf(m ident.MailboxID, body string) []byte {
	return (&envelope.Request{Mailbox: m, Ops: []envelope.Op{envelope.Store{Namespace: envelope.Inbox,
		TTL: 60, Body: []byte(body)}}}).Encode()
}
