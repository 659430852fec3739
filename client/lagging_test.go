package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lagging is a network on which all followers have the same outdated state of one mailbox, as after a restart of
// nodes of protocol 4. The leader answers writes, and reads that a follower would reject.
type lagging struct {
	mailboxes

	mu      sync.Mutex
	mailbox ident.MailboxID
	upTo    envelope.Seq
	days    []envelope.Envelope
}

// begin makes the followers lack what follows the envelopes that a namespace has now.
func (n *lagging) begin(mailbox ident.MailboxID, ns envelope.Namespace) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mailbox, n.upTo, n.days = mailbox, 0, n.Held(mailbox, envelope.Days)
	for _, e := range n.Held(mailbox, ns) {
		n.upTo = max(n.upTo, e.Seq)
	}
}

func (n *lagging) end() { n.begin(ident.MailboxID{}, envelope.Certs) }

func (n *lagging) position(m ident.MailboxID) (upTo envelope.Seq, lags bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.upTo, m == n.mailbox
}

func (n *lagging) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.mailboxes.Do(ctx, purpose, m, b, sign)
	upTo, lags := n.position(m)
	if err != nil || !lags {
		return resp, path, err
	}
	r, err := envelope.DecodeRequest(b)
	if err != nil || !r.ReadOnly() || r.MinSeq > upTo {
		return resp, path, err
	}
	outdated := *resp
	outdated.Results = slices.Clone(resp.Results)
	for i, op := range r.Ops {
		res := &outdated.Results[i]
		switch op := op.(type) {
		case envelope.Retrieve:
			res.Envelopes = slices.DeleteFunc(slices.Clone(res.Envelopes),
				func(e envelope.Envelope) bool { return e.Seq > upTo })
		case envelope.RetrieveKey:
			*res = envelope.Result{Envelopes: n.dayRecord(op)}
			if len(res.Envelopes) == 0 {
				return resp, path, nil
			}
		}
	}
	return &outdated, path, nil
}

// dayRecord returns the followers' answer to a request for a day's record.
func (n *lagging) dayRecord(op envelope.RetrieveKey) []envelope.Envelope {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.days),
		func(e envelope.Envelope) bool { return e.Namespace != op.Namespace || e.Key != op.Key })
}

func (n *lagging) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	upTo, lags := n.position(m)
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, err
	}
	digest, ok := r.Ops[0].(envelope.Digest)
	if !ok || !lags {
		return n.mailboxes.Ask(ctx, m, b, sign, besides...)
	}
	digest.UpTo = max(min(digest.UpTo, upTo), digest.After)
	r.Ops[0] = digest
	resp, err := n.mailboxes.Ask(ctx, m, r.Encode(), sign, besides...)
	if err == nil {
		resp.Results[0].More = false
	}
	return resp, err
}

// behindFollowers plays a story in which Alice's reads can be outdated.
func behindFollowers(t *testing.T, story func(t *testing.T, n *lagging, alice, bob *device, bobWords string)) {
	t.Helper()
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		n := &lagging{mailboxes: m}
		cfg := config(t, m, "alice-1")
		cfg.SetNetwork(func(client.Network) client.Network { return n })
		alice, _ := createWith(t, cfg, "Alice")
		bob, words := create(t, m, "Bob")
		time.Sleep(25 * time.Hour) // a lookup that finds no record of yesterday goes to the leader
		story(t, n, alice, bob, words)
	})
}

func TestOutdatedCertificatesDeleteNoMessage(t *testing.T) {
	testenv.Extended(t)
	behindFollowers(t, func(t *testing.T, n *lagging, alice, bob *device, _ string) {
		n.begin(mailboxOf(t, n.mailboxes, bob.id()), envelope.Certs)
		for i := range account.MaxLinks + 1 { // the message carries no certificates
			_, err := bob.Device(bob.Account().Device).Rename(patient(t), fmt.Sprint("bob ", i))
			must(t, err)
		}
		must(t, bob.stored(t, alice, "real"))
		time.Sleep(time.Minute)
		_, err := alice.Contact(bob.id()).Accept(patient(t))
		must(t, err)
		time.Sleep(time.Minute)
		n.end()
		time.Sleep(10 * time.Minute)
		if !alice.allTexts(t)["real"] {
			t.Error("the message was dropped as forged")
		}
	})
}

func TestOutdatedReadLeavesNoAccessKeyBehind(t *testing.T) {
	behindFollowers(t, func(t *testing.T, n *lagging, alice, bob *device, _ string) {
		befriend(t, alice, bob)
		time.Sleep(time.Minute)
		box := mailboxOf(t, n.mailboxes, alice.id())
		known := n.Held(box, envelope.Access)
		n.begin(box, envelope.Certs) // the access key was stored later
		must(t, alice.Contact(bob.id()).Block(patient(t)))
		time.Sleep(time.Minute)
		n.end()
		time.Sleep(2 * time.Hour)
		if got := n.Held(box, envelope.Access); len(got) != 1 || got[0].Key == known[0].Key {
			t.Errorf("got %d access keys, want only a new one", len(got))
		}
	})
}

func TestOutdatedCertificatesDiscardNoContest(t *testing.T) {
	behindFollowers(t, func(t *testing.T, n *lagging, alice, bob *device, words string) {
		befriend(t, alice, bob)
		must(t, bob.Idle(patient(t)))
		n.begin(mailboxOf(t, n.mailboxes, bob.id()), envelope.Certs)
		recovered(t, n.mailboxes, words, "thief")
		time.Sleep(time.Minute)
		_, err := bob.Contest(patient(t))
		must(t, err)
		time.Sleep(time.Minute)
		n.end()
		time.Sleep(2 * time.Hour)
		if c := contactOf(t, alice, bob.id()); !c.Contested {
			t.Errorf("got %+v, want a contested contact", c)
		}
	})
}
