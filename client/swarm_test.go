package client_test

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// swarm is a network of one mailbox that never dies: it takes everything, has mail to push, and remembers
// what it was given.
type swarm struct {
	mail   []envelope.Envelope // of the own mailbox
	moment func() time.Time

	mu     sync.Mutex
	stored map[envelope.Hash]envelope.Store
	seq    envelope.Seq
}

func (s *swarm) Run(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *swarm) Do(_ context.Context, _ string, m ident.MailboxID, b []byte,
	_ client.SignFunc) (*envelope.Response, ident.Path, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, ident.Path{}, err
	}
	resp := &envelope.Response{Failed: -1, Clock: unixms.Of(s.Now())}
	for _, op := range r.Ops {
		var res envelope.Result
		if put, ok := op.(envelope.Store); ok {
			h := envelope.HashOf(m, put.Namespace, put.Key, put.Body)
			_, res.Existed = s.stored[h]
			s.stored[h] = put
			s.seq++
			res.Seq = 1<<40 + s.seq
		}
		if _, ok := op.(envelope.RetrieveKey); ok && r.Mode == envelope.Each {
			res.Err = fault.New(fault.NotFound, "retrieve key", "there is none")
		}
		resp.Results = append(resp.Results, res)
	}
	return resp, ident.Path{}, nil
}

func (s *swarm) Ask(context.Context, ident.MailboxID, []byte, client.SignFunc,
	...ident.NodeID) (*envelope.Response, error) {
	return nil, fault.New(fault.NotFound, "ask another replica", "there is one")
}

func (s *swarm) Subscribe(ctx context.Context, _ ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	sub, err := envelope.DecodeSubscribe(sign(ident.NodeID{1}, [32]byte{}, 0, envelope.LabelSubscribe, build()).Bytes)
	if err != nil {
		return err
	}
	for _, e := range s.mail {
		if e.Seq > sub.Cursor {
			if err := handle(e); err != nil {
				return err
			}
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s *swarm) Directory() *directory.Directory { return nil }

func (s *swarm) Now() time.Time { return s.moment() }

func (s *swarm) Times(context.Context, int, map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time, error) {
	return map[ident.NodeID]time.Time{{1}: s.Now(), {2}: s.Now(), {3}: s.Now()}, nil
}

func (s *swarm) Elsewhere(ident.MailboxID, ...ident.NodeID) {}

func (s *swarm) Probe(context.Context) error { return nil }

func (s *swarm) Enroll(context.Context, []byte) error { return errors.ErrUnsupported }

// AskGuard fails: there are no guards.
func (s *swarm) AskGuard(context.Context, func(context.Context, ident.NodeID, grpc.ClientConnInterface) error, ...ident.NodeID) error {
	return errors.ErrUnsupported
}

func (s *swarm) Standing(context.Context) (admission.Standing, error) {
	return admission.Standing{}, errors.ErrUnsupported
}

func (s *swarm) SetCluster(*directory.ClusterFile) {}

func (s *swarm) Status() client.NetReport { return client.NetReport{Connected: true} }

// count returns how many different things of a kind were stored.
func (s *swarm) count(kind func(envelope.Store) bool) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, put := range s.stored {
		if kind(put) {
			n++
		}
	}
	return n
}
