package client_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// pages lies about what a retrieve of a namespace gives.
func pages(ns envelope.Namespace, lie func([]envelope.Envelope) []envelope.Envelope) tale {
	return tale{answer: func(r *envelope.Request, resp *envelope.Response) (lied bool) {
		for i, op := range r.Ops {
			if get, ok := op.(envelope.Retrieve); ok && get.Namespaces[0] == ns && i < len(resp.Results) {
				resp.Results[i].Envelopes, lied = lie(resp.Results[i].Envelopes), true
			}
		}
		return lied
	}}
}

// refusal refuses every request that stores something.
func refusal(err fault.Error) tale {
	return tale{swallow: stores,
		answer: func(r *envelope.Request, resp *envelope.Response) bool {
			if !stores(r) {
				return false
			}
			resp.Failed, resp.Results = 0, []envelope.Result{{Err: &err}}
			return true
		}}
}

func stores(r *envelope.Request) bool {
	return slices.ContainsFunc(r.Ops, func(op envelope.Op) bool {
		_, ok := op.(envelope.Store)
		return ok
	})
}

// certLies are what a node can say about an account's certificate log.
func certLies() map[string]tale {
	made := func(seq envelope.Seq) envelope.Envelope {
		return envelope.Envelope{Seq: seq, Namespace: envelope.Certs, Body: []byte("no certificate")}
	}
	last := func(all []envelope.Envelope) envelope.Seq {
		if len(all) == 0 {
			return 1 << 10
		}
		return all[len(all)-1].Seq
	}
	log := func(lie func([]envelope.Envelope) []envelope.Envelope) tale { return pages(envelope.Certs, lie) }
	return map[string]tale{
		"made-up": log(func(all []envelope.Envelope) []envelope.Envelope {
			return append(all, made(last(all)+1))
		}),
		"huge": log(func(all []envelope.Envelope) []envelope.Envelope { return append(all, made(1<<40)) }),
		"largest": log(func(all []envelope.Envelope) []envelope.Envelope {
			return append(all, made(math.MaxUint64))
		}),
		"zero": log(func(all []envelope.Envelope) []envelope.Envelope {
			return append([]envelope.Envelope{made(0)}, all...)
		}),
		"renumbered": log(func(all []envelope.Envelope) []envelope.Envelope {
			for i := range all {
				all[i].Seq += 1 << 40
			}
			return all
		}),
		"repeated": log(func(all []envelope.Envelope) []envelope.Envelope { return append(all, all...) }),
		"older":    log(func(all []envelope.Envelope) []envelope.Envelope { return all[:len(all)/2] }),
		"withheld": log(func([]envelope.Envelope) []envelope.Envelope { return nil }),
		"others": log(func(all []envelope.Envelope) []envelope.Envelope {
			e := made(last(all) + 1)
			e.Namespace = envelope.Inbox
			return append(all, e)
		}),
		"endless": {answer: func(r *envelope.Request, resp *envelope.Response) bool {
			get, ok := r.Ops[0].(envelope.Retrieve)
			if !ok || get.Namespaces[0] != envelope.Certs {
				return false
			}
			resp.Results[0].Envelopes = []envelope.Envelope{made(get.After + 1)}
			resp.Results[0].More, resp.Results[0].Seq = true, get.After+1
			return true
		}},
		"stale":                           refusal(fault.Error{Kind: fault.Stale, Head: 1 << 40}),
		"denied":                          refusal(fault.Error{Kind: fault.Denied}),
		"forgotten":                       refusal(fault.Error{Kind: fault.NotFound}),
		"too large":                       refusal(fault.Error{Kind: fault.Invalid}),
		"acknowledged, and not passed on": {swallow: stores},
	}
}

func mailboxOf(t *testing.T, in home, id ident.AccountID) ident.MailboxID {
	t.Helper()
	m, err := account.MailboxOf(id, in.ClusterFile().ID)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestOneLyingNodeCannotBlockDeviceChanges has one of two devices change the device list while the
// storage node that it talks to lies, and again when it is honest.
func TestOneLyingNodeCannotBlockDeviceChanges(t *testing.T) {
	testenv.Extended(t)
	deceive(t, func(t *testing.T, m mailboxes, liar *oneLiar, cfg client.Config) {
		alice, words := createWith(t, cfg, "Alice")
		alice2 := link(t, m, alice, words, "alice-2")
		bob, _ := create(t, m, "Bob")
		other := alice2.Account().Device
		rename := func(when, label string) {
			t.Helper()
			if d, err := alice.Device(other).Rename(patient(t), label); err != nil || d.Label != label {
				t.Errorf("%s: got label %q, %v, want %q", when, d.Label, err, label)
			}
		}
		n := 0
		for name, lie := range certLies() {
			n++
			end := liar.begin(mailboxOf(t, m, alice.id()), lie)
			rename(name, fmt.Sprint("during ", n))
			if end() == 0 {
				t.Errorf("%s: nobody lied", name)
			}
			alice = alice.reopen(t)
			rename("after "+name, fmt.Sprint("after ", n))
			must(t, alice2.SyncToHeads(patient(t)))
			if got := alice2.Account().Label; got != fmt.Sprint("after ", n) {
				t.Errorf("after %s: alice-2 is called %q", name, got)
			}
			alice.send(t, bob.id(), name)
			bob.message(t, name)
			bob.send(t, alice.id(), "got "+name)
			alice.message(t, "got "+name)
			alice2.message(t, "got "+name)
		}
		if a, b := alice.Account(), alice2.Account(); a.Generation != b.Generation || a.Revoked {
			t.Errorf("alice-1 is at generation %d, alice-2 at %d", a.Generation, b.Generation)
		}
	})
}

// TestOneNodeThatLiesCutsNoContactOff has somebody go on to another generation while the storage node that a
// contact asks about it lies, and again when it is honest.
func TestOneNodeThatLiesCutsNoContactOff(t *testing.T) {
	testenv.Extended(t)
	deceive(t, func(t *testing.T, m mailboxes, liar *oneLiar, cfg client.Config) {
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		n := 0
		renew := func() {
			t.Helper()
			n++
			_, err := bob.Device(bob.Account().Device).Rename(patient(t), fmt.Sprint("bob ", n))
			must(t, err)
		}
		for name, lie := range certLies() {
			end := liar.begin(mailboxOf(t, m, bob.id()), lie)
			renew()
			alice.send(t, bob.id(), "during "+name)
			time.Sleep(time.Minute)
			if end() == 0 {
				t.Errorf("%s: nobody lied", name)
			}
			bob.message(t, "during "+name)
			alice = alice.reopen(t)
			alice.send(t, bob.id(), "after "+name)
			bob.message(t, "after "+name)
			renew()
			alice.send(t, bob.id(), "later than "+name)
			bob.message(t, "later than "+name)
		}
	})
}
