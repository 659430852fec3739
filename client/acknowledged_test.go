package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestAccountCreationSurvivesAFalseAcknowledgement has the node that a new account is stored with pass nothing on,
// and likewise its recovery from the phrase.
func TestAccountCreationSurvivesAFalseAcknowledgement(t *testing.T) {
	deceive(t, func(t *testing.T, m mailboxes, liar *oneLiar, cfg client.Config) {
		bob, _ := create(t, m, "Bob")
		end := liar.begin(anyMailbox, tale{swallow: stores})
		alice, words := createWith(t, cfg, "Alice")
		if end() == 0 {
			t.Error("nobody lied when the account was made")
		}
		bob.send(t, alice.id(), "are you there?")
		alice.message(t, "are you there?")
		_, err := alice.AddContact(patient(t), bob.id(), "bobby")
		must(t, err)
		must(t, alice.Idle(patient(t)))
		alice.stop()

		cfg.Dir = t.TempDir()
		end = liar.begin(anyMailbox, tale{swallow: stores})
		c, recovered, err := client.Restore(patient(t), cfg, words, client.RestoreOptions{NoWait: true})
		if err != nil || !recovered {
			t.Fatalf("restore: got recovered %v, %v", recovered, err)
		}
		if end() == 0 {
			t.Error("nobody lied when the account was recovered")
		}
		alice = run(t, c, cfg)
		if got := alice.contact(t, bob.id()).Nick; got != "bobby" {
			t.Errorf("after the recovery Bob is called %q, want bobby", got)
		}
		bob.send(t, alice.id(), "and now?")
		alice.message(t, "and now?")
	})
}

// TestContactsOutliveASnapshotThatOneNodeOnlyAcknowledged writes snapshots of the documents while the node
// that takes them passes nothing on, and restores the account while another keeps them back.
func TestContactsOutliveASnapshotThatOneNodeOnlyAcknowledged(t *testing.T) {
	testenv.Slow(t)
	deceive(t, func(t *testing.T, m mailboxes, liar *oneLiar, cfg client.Config) {
		cfg.SnapshotEvery(3)
		alice, words := createWith(t, cfg, "Alice")
		const n = 4
		var peers []*device
		for i := range n {
			p, _ := create(t, m, fmt.Sprint("Peer", i))
			peers = append(peers, p)
		}
		end := liar.begin(mailboxOf(t, m, alice.id()), tale{swallow: stores})
		for i, p := range peers {
			_, err := alice.AddContact(patient(t), p.id(), fmt.Sprint("peer", i))
			must(t, err)
			must(t, alice.Idle(patient(t)))
		}
		time.Sleep(time.Minute) // what is not confirmed yet is in no snapshot
		alice.Upkeep()
		time.Sleep(time.Minute)
		if end() == 0 || !alice.HasSnapshot() {
			t.Error("nobody lied, or no snapshot was written")
		}
		alice.stop()

		cfg.Dir = t.TempDir()
		gone := tale{answer: func(r *envelope.Request, resp *envelope.Response) (lied bool) {
			for i, op := range r.Ops {
				switch get := op.(type) {
				case envelope.RetrieveKey:
					if get.Namespace == envelope.Vault {
						resp.Results[i], lied = envelope.Result{Err: &fault.Error{Kind: fault.NotFound}}, true
					}
				case envelope.Retrieve:
					if get.Namespaces[0] == envelope.Sync {
						resp.Results[i].Envelopes, lied = nil, true
					}
				}
			}
			return lied
		}}
		end = liar.begin(mailboxOf(t, m, alice.id()), gone)
		c, _, err := client.Restore(patient(t), cfg, words, client.RestoreOptions{NoWait: true})
		must(t, err)
		if end() == 0 {
			t.Error("nobody kept the documents back")
		}
		alice = run(t, c, cfg)
		contacts, err := alice.Contacts(t.Context())
		if err != nil || len(contacts) != n {
			t.Errorf("after the recovery: got %d contacts, %v, want %d", len(contacts), err, n)
		}
	})
}

// asking counts what is asked of other replicas about messages that were acknowledged.
type asking struct {
	client.Network
	requests, messages *atomic.Int32
}

func (a asking) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	if r, err := envelope.DecodeRequest(b); err == nil {
		if _, ok := r.Ops[0].(envelope.Has); ok {
			a.requests.Add(1)
			a.messages.Add(int32(len(r.Ops)))
		}
	}
	return a.Network.Ask(ctx, m, b, sign, besides...)
}

// TestAcknowledgementsAreConfirmedTogether sends a message a second, whose readers are away.
func TestAcknowledgementsAreConfirmedTogether(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		bob, _ := create(t, m, "Bob")
		bob.stop()
		var requests, messages atomic.Int32
		cfg := config(t, m, "alice-1")
		cfg.SetNetwork(func(client.Network) client.Network { return asking{m, &requests, &messages} })
		alice, _ := createWith(t, cfg, "Alice")
		time.Sleep(time.Minute) // what a new account stores
		requests.Store(0)
		messages.Store(0)
		const sent = 120
		for i := range sent {
			alice.send(t, bob.id(), fmt.Sprint("message ", i))
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		if r, n := requests.Load(), messages.Load(); n < sent || r > n/5 {
			t.Errorf("%d requests about %d acknowledgements, want all, and several in each", r, n)
		}
	})
}
