package statemachine_test

import (
	"crypto/ed25519"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

func TestFurtherRecoveriesDisplaceNoContest(t *testing.T) {
	for _, on := range []bool{false, true} {
		s := newSwarm(t, statemachine.Config{MemoryDays: 60, Files: statemachine.FileLimits{Days: 1, Bytes: 1}, Contests: on})
		do := func(r *envelope.Request, key ed25519.PrivateKey, want fault.Kind) *envelope.Response {
			t.Helper()
			resp, err := s.rep.Do(t.Context(), r.Mailbox, r.Encode(), storetest.Signer(envelope.LabelRequest, key))
			if err != nil {
				t.Fatal(err)
			}
			s.want(resp, want)
			return resp
		}
		contest := func(authority int, key [envelope.KeySize]byte, body string, want fault.Kind) {
			t.Helper()
			put := envelope.Store{Namespace: envelope.Contest, Key: key, TTL: 90 * 24 * 3600, Body: []byte(body)}
			do(s.acc.Request(s.acc.Authority(authority), put), s.acc.Authority(authority), want)
		}
		keyOf := func(authority int) [envelope.KeySize]byte {
			return envelope.ContestKey([32]byte(s.acc.Authority(authority).Public().(ed25519.PublicKey)))
		}
		generation := [envelope.KeySize]byte{15: 2}
		certs := do(s.acc.Change(envelope.Genesis, 1, 0), s.acc.MailboxKey(), 0).CertsHead
		recovery := func(authority int) {
			certs = do(s.acc.Change(envelope.Recover, authority, certs), s.acc.MailboxKey(), 0).CertsHead
		}
		recovery(2)
		recovery(3)
		contest(1, generation, "owner", fault.Stale)
		if !on {
			contest(1, keyOf(1), "owner", fault.Stale)
			continue
		}
		contest(2, keyOf(1), "thief", fault.Denied)
		contest(3, keyOf(3), "thief", fault.Denied)
		contest(1, keyOf(2), "owner", fault.Stale)
		contest(1, keyOf(1), "owner", 0)
		contest(1, keyOf(1), "owner", 0) // a retry
		contest(1, keyOf(1), "owner again", fault.Stale)

		contest(2, generation, "second", 0)
		recovery(4)
		contest(3, generation, "third", fault.Stale)

		var got []string
		read := s.acc.Request(nil, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Contest}})
		for _, e := range do(read, nil, 0).Results[0].Envelopes {
			got = append(got, string(e.Body))
		}
		if want := []string{"owner", "second"}; !slices.Equal(got, want) {
			t.Errorf("got the contests %q, want %q", got, want)
		}
	}
}
