package statemachine_test

import (
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFullGroupLogTakesOnlyNewGenerations(t *testing.T) {
	testenv.Long(t)
	const maxLog = 192 << 20
	m := newPooledGroup(t, 1<<20)
	body := string(make([]byte, envelope.MaxCommitBody))
	commit := func(kind envelope.CommitKind) *envelope.Response {
		st := m.g.Sign(m.g.Next(kind, body), m.head)
		resp := m.send(m.g.Admin(m.g.Generation()), st)
		if resp.Err() == nil {
			m.head = resp.CertsHead
			m.g.Accept(st)
		}
		return resp
	}
	for range maxLog / len(body) {
		if commit(envelope.CommitInfo).Err() != nil {
			break
		}
	}
	if held := m.info().Info.Bytes; held < maxLog-1<<20 {
		t.Fatalf("the log is full at %d bytes, want about %d", held, maxLog)
	}
	m.want(commit(envelope.CommitInfo), fault.Limited)
	m.want(commit(envelope.CommitRekey), 0)
	m.want(m.write(numbered(envelope.GroupMail, 0, 8)), 0)
}

func TestOnlyARecoveryMakesRoomInAFullCertificateLog(t *testing.T) {
	testenv.Extended(t)
	s := newSwarm(t, protocol5(64<<20))
	var head envelope.Seq
	change := func(kind envelope.AuthorityChange, generation int) *envelope.Response {
		key := s.acc.MailboxKey()
		if kind == envelope.Rotate {
			key = s.acc.Authority(generation - 1)
		}
		request := s.acc.Change(kind, generation, head)
		resp, err := s.rep.Do(t.Context(), s.acc.Mailbox(), request.Encode(), storetest.Signer(envelope.LabelRequest, key))
		if err != nil {
			t.Fatal(err)
		}
		if resp.Err() == nil {
			head = resp.CertsHead
		}
		return resp
	}
	rules, _ := envelope.RulesOf(envelope.Certs)
	s.want(change(envelope.Genesis, 1), 0)
	for generation := 2; generation <= rules.MaxEntries; generation++ {
		s.rep.Advance(7 * wholeDay)
		s.want(change(envelope.Rotate, generation), 0)
	}
	s.want(change(envelope.Rotate, rules.MaxEntries+1), fault.Limited)
	s.want(change(envelope.Recover, rules.MaxEntries+1), 0)
	s.want(change(envelope.Rotate, rules.MaxEntries+2), 0)
}

func TestDeletedPermanentEnvelopeIsRememberedFor60Days(t *testing.T) {
	s := newSwarm(t, protocol5(1<<20))
	s.want(s.do(s.acc.Genesis(), 0), 0)
	own := func(op envelope.Op) envelope.Result {
		resp := s.do(s.acc.Request(s.acc.Authority(1), op), 1)
		s.want(resp, 0)
		return resp.Results[0]
	}
	delta := envelope.Store{Namespace: envelope.Sync, Body: []byte("delta")}
	own(delta)
	hash := envelope.HashOf(s.acc.Mailbox(), envelope.Sync, delta.Key, delta.Body)
	own(envelope.Delete{Required: true, Hashes: []envelope.Hash{hash}})
	s.rep.Advance(59 * wholeDay)
	if !own(delta).Existed {
		t.Error("after 59 days: got a new envelope, want a duplicate")
	}
	s.rep.Advance(2 * wholeDay)
	if own(delta).Existed {
		t.Error("after 61 days: got a duplicate, want a new envelope")
	}
}
