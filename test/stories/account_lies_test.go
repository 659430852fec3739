package stories

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// reads are what one storage node can say of what a mailbox holds.
func reads() []hostile.Lie {
	holds := func(name string, lie func([]envelope.Envelope) []envelope.Envelope) hostile.Lie {
		return hostile.Lie{Name: name, Answer: func(_ *envelope.Request,
			honest func() *envelope.Response) *envelope.Response {
			resp := honest()
			for i := range resp.Results {
				resp.Results[i].Envelopes = lie(resp.Results[i].Envelopes)
			}
			return resp
		}}
	}
	ahead := func(ns envelope.Namespace) func([]envelope.Envelope) []envelope.Envelope {
		return func(all []envelope.Envelope) []envelope.Envelope {
			return append(all, envelope.Envelope{Seq: 1 << 50, Namespace: ns, Body: []byte("made up")})
		}
	}
	lies := []hostile.Lie{
		holds("nothing", func([]envelope.Envelope) []envelope.Envelope { return nil }),
		holds("a certificate far ahead", ahead(envelope.Certs)),
		holds("mail far ahead", ahead(envelope.Inbox)),
		holds("other bytes", func(all []envelope.Envelope) []envelope.Envelope {
			for i := range all {
				all[i].Body = append([]byte{1}, all[i].Body...)
			}
			return all
		}),
	}
	for _, kind := range []fault.Kind{fault.Denied, fault.Invalid, fault.NotFound, fault.Limited,
		fault.Unauthenticated, fault.Stale, fault.Exists, fault.Corrupt, fault.Internal} {
		lies = append(lies, hostile.Lie{Name: kind.Error(), Answer: func(q *envelope.Request,
			_ func() *envelope.Response) *envelope.Response {
			refusal := envelope.Result{Err: &fault.Error{Kind: kind, Head: 1 << 50}}
			if q.Mode == envelope.All {
				return &envelope.Response{Results: []envelope.Result{refusal}}
			}
			return &envelope.Response{Failed: -1,
				Results: slices.Repeat([]envelope.Result{refusal}, len(q.Ops))}
		}})
	}
	return lies
}

// TestNodeThatLiesAboutAnAccountOnlyDelays has the storage node that a device follows lie about the account
// while the device changes, and while somebody writes to the account.
func TestNodeThatLiesAboutAnAccountOnlyDelays(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	manyLies(t)
	liar := &hostile.Liar{}
	cfg := node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		second := alice.link(t, w, "second")
		rename := func(label string) {
			t.Helper()
			if _, err := alice.Device(alice.Account().Device).Rename(patient(t), label); err != nil {
				t.Errorf("rename the device to %s: %v", label, err)
			}
			bob.writes(t, alice.id(), label)
			alice.gets(t, label)
			second.gets(t, label)
			a, b := alice.Account(), second.Account()
			if a.Generation != b.Generation || a.Revoked || b.Revoked {
				t.Errorf("%s: the devices have %+v and %+v", label, a, b)
			}
		}
		for i, lie := range testenv.Sample(append(reads(), answers()...), 4) {
			liar.Lie(alice.storageOf(t, "inbox"), lie)
			rename(fmt.Sprintf("during %d: %s", i, lie.Name))
			if liar.Told() == 0 {
				t.Errorf("%s: nobody lied", lie.Name)
			}
			liar.Lie(ident.NodeID{}, hostile.Lie{})
			time.Sleep(time.Minute)
			rename(fmt.Sprintf("after %d: %s", i, lie.Name))
		}
	})
}
