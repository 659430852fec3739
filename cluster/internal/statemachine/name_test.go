package statemachine_test

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// name operates on the mailbox of a username. Key 0 is the claim key.
type name struct{ *swarm }

func (n name) public(key int) [32]byte {
	return [32]byte(n.acc.Authority(key).Public().(ed25519.PublicKey))
}

func (n name) send(key int, want fault.Kind, ops ...envelope.Op) *envelope.Response {
	n.t.Helper()
	r := &envelope.Request{Mailbox: envelope.NameMailbox(n.public(0)), Authority: n.public(key), Ops: ops}
	resp, err := n.rep.Do(n.t.Context(), r.Mailbox, r.Encode(),
		storetest.Signer(envelope.LabelRequest, n.acc.Authority(key)))
	if err != nil {
		n.t.Fatal(err)
	}
	n.want(resp, want)
	return resp
}

func (n name) record(body string, head envelope.Seq, bits uint8) envelope.Store {
	m := envelope.NameMailbox(n.public(0))
	put := envelope.Store{Namespace: envelope.Name, TTL: 3600, IfHead: &head, Body: []byte(body)}
	for part := range envelope.ClaimParts {
		put.Admission = append(put.Admission, envelope.SolveClaimPart(m,
			envelope.HashOf(m, put.Namespace, put.Key, put.Body), unixms.Of(n.rep.Now()), bits, part)...)
	}
	return put
}

func (n name) change(c envelope.AuthorityChange, key int) envelope.SetAuthority {
	return envelope.SetAuthority{Change: c, Key: n.public(key)}
}

func TestOnlyItsHolderChangesAName(t *testing.T) {
	n := name{newSwarm(t, statemachine.Config{Names: true})}
	head := n.send(0, 0, n.change(envelope.Genesis, 1), n.record("first", 0, 0)).Results[1].Seq
	n.send(0, 0, n.change(envelope.Genesis, 1), n.record("first", 0, 0)) // a retry
	remove := envelope.DeleteBefore{Before: 1 << 46}

	// Everybody who knows the name has key 0.
	n.send(0, fault.Exists, n.change(envelope.Genesis, 2), n.record("second", head, 0))
	n.send(0, fault.Stale, n.change(envelope.Genesis, 1), n.record("second", head, 0))
	n.send(0, fault.Denied, n.change(envelope.Recover, 2), n.record("second", head, 0))
	n.send(0, fault.Denied, n.record("second", head, 0))
	n.send(0, fault.Denied, remove)
	n.send(1, fault.Denied, envelope.Store{Namespace: envelope.Inbox, TTL: 60, Body: []byte("mail")})

	head = n.send(1, 0, n.record("moved", head, 0), n.change(envelope.Rotate, 2)).Results[0].Seq
	n.send(1, fault.Stale, n.record("old key", head, 0))
	n.send(1, fault.Stale, remove)
	n.send(2, 0, remove)
	n.send(0, 0, n.change(envelope.Genesis, 3), n.record("after a release", 0, 0))
	n.rep.Advance(2 * time.Hour)
	n.send(0, 0, n.change(envelope.Genesis, 4), n.record("after expiry", 0, 0))
}

func TestClaimNeedsItsStampAndCannotBeBypassed(t *testing.T) {
	n := name{newSwarm(t, statemachine.Config{})}
	genesis := n.change(envelope.Genesis, 1)
	n.send(0, fault.Denied, genesis, n.record("names are off", 0, 0))
	n.rep.Configure(statemachine.Config{Names: true, NameStampBits: 12, Slots: statemachine.AllSlots()})
	n.send(0, fault.Denied, genesis, n.record("cheap", 0, 4))
	short := n.record("short", 0, 12)
	short.Admission = short.Admission[:len(short.Admission)-15]
	n.send(0, fault.Denied, genesis, short)
	n.send(0, fault.NotFound, genesis, envelope.Store{Namespace: envelope.Vault, Body: []byte("squatter")})
	n.send(5, fault.NotFound, genesis, n.record("wrong claim key", 0, 12))
	n.send(0, 0, genesis, n.record("paid", 0, 12))

	n.want(n.do(n.acc.Genesis(), 0), 0)
	n.want(n.do(n.acc.Request(n.acc.Authority(1), n.record("in an account", 0, 12)), 1), fault.Denied)
}
