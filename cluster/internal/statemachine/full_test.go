package statemachine_test

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestDeviceThatFillsTheMailboxIsRemoved has a device store as much as the nodes take, wherever it may, and
// then change the account's keys as often as they let it. The phrase removes it all the same, and what it
// filled can be emptied.
func TestDeviceThatFillsTheMailboxIsRemoved(t *testing.T) {
	testenv.Slow(t)
	s := newSwarm(t, statemachine.Config{QuotaBytes: 2 << 20})
	s.want(s.do(s.acc.Genesis(), 0), 0)
	certs := s.do(s.acc.Request(nil, envelope.Info{}), -1).CertsHead
	by := func(key ed25519.PrivateKey, r *envelope.Request) *envelope.Response {
		t.Helper()
		resp, err := s.rep.Do(t.Context(), s.acc.Mailbox(), r.Encode(),
			storetest.Signer(envelope.LabelRequest, key))
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	thief := s.acc.Authority(1)
	var filled []envelope.Hash
	junk := func(ns envelope.Namespace, n int) envelope.Store {
		rules, _ := envelope.RulesOf(ns)
		st := envelope.Store{Namespace: ns, Body: make([]byte, min(rules.MaxBody, 32<<10))}
		copy(st.Body, fmt.Append(nil, n))
		if rules.Keyed {
			st.Key = storetest.Key(fmt.Sprint("junk ", n))
		}
		if !rules.Permanent {
			st.TTL = uint32(cmp.Or(rules.FormerTTL, rules.MaxTTL).Seconds())
		}
		return st
	}
	fill := func(ns envelope.Namespace) {
		t.Helper()
		for n := 0; ; n++ {
			st := junk(ns, n)
			err := by(thief, s.acc.Request(thief, st)).Err()
			if fault.KindOf(err) == fault.Limited {
				return
			}
			if err != nil || n > 10_000 {
				t.Fatalf("store %d of namespace %d: %v", n, ns, err)
			}
			filled = append(filled, envelope.HashOf(s.acc.Mailbox(), ns, st.Key, st.Body))
		}
	}
	// One each: mailboxes list what they use.
	for ns := envelope.Application; ns < envelope.Application+100; ns++ {
		st := junk(ns, 0)
		if by(thief, s.acc.Request(thief, st)).Err() != nil {
			break
		}
		filled = append(filled, envelope.HashOf(s.acc.Mailbox(), ns, st.Key, st.Body))
	}
	for _, ns := range []envelope.Namespace{envelope.Sync, envelope.Vault, envelope.Days, envelope.Devices} {
		fill(ns)
	}

	// Another device removes it.
	s.want(by(thief, s.acc.Change(envelope.Rotate, 2, certs)), 0)
	g := 2
	change := func(kind envelope.AuthorityChange) *envelope.Response {
		t.Helper()
		key := s.acc.MailboxKey()
		if kind == envelope.Rotate {
			key = s.acc.Authority(g)
		}
		head := by(s.acc.Authority(g), s.acc.Request(s.acc.Authority(g), envelope.Info{})).CertsHead
		resp := by(key, s.acc.Change(kind, g+1, head))
		if resp.Err() == nil {
			g++
		}
		return resp
	}
	// A device that is still there goes on until the log is full.
	for g < 10_000 {
		if err := change(envelope.Rotate).Err(); fault.KindOf(err) == fault.Limited {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	s.want(change(envelope.Recover), 0)
	key := s.acc.Authority(g)
	for len(filled) > 0 {
		n := min(len(filled), envelope.MaxDeleteHashes)
		s.want(by(key, s.acc.Request(key, envelope.Delete{Hashes: filled[:n]})), 0)
		filled = filled[n:]
	}
	s.want(change(envelope.Rotate), 0)
	s.want(by(s.acc.Authority(g), s.acc.Request(s.acc.Authority(g), junk(envelope.Sync, -1))), 0)
	contest := envelope.Store{Namespace: envelope.Contest, Key: storetest.Key("mine"), TTL: 90 * 24 * 3600,
		Body: []byte("that was not me")}
	old := s.acc.Authority(g)
	s.want(change(envelope.Recover), 0)
	s.want(by(old, s.acc.Request(old, contest)), 0)
}
