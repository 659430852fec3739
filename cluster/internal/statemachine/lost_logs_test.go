package statemachine_test

import (
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// lose forgets envelope number i of a namespace.
func (s *swarm) lose(ns envelope.Namespace, i int) {
	var all []statemachine.Lost
	for _, row := range rowsOf(s.mem, statemachine.TableMail) {
		if statemachine.NamespaceOf(row[0]) == ns {
			all = append(all, statemachine.Lost{Key: row[0], Size: len(row[1])})
		}
	}
	statemachine.New(s.mem).Forget(all[i : i+1])
}

func TestLostCertificateLeavesNoOlderChain(t *testing.T) {
	for lost := range 3 {
		s := newSwarm(t, statemachine.Config{})
		var head envelope.Seq
		for g := 1; g <= 3; g++ {
			resp := s.do(s.permitted(s.acc.MailboxKey(), g, head), -1)
			s.want(resp, 0)
			head = resp.CertsHead
		}
		s.lose(envelope.Certs, lost)
		resp := s.do(s.acc.Request(nil, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Certs}}), -1)
		if got := len(resp.Results[0].Envelopes); got != 0 || resp.CertsHead != head {
			t.Errorf("without certificate %d: got %d and head %d, want none and %d", lost, got, resp.CertsHead, head)
		}
		s.want(s.do(s.permitted(s.acc.MailboxKey(), 2, head), -1), fault.Stale)
	}
}

func TestLostCommitLeavesNoOlderLog(t *testing.T) {
	// Each row has the results of the reads after no commit, after the first, and so on. A reader notices by itself that
	// the commit after its own is missing.
	for lost, want := range [][]fault.Kind{
		{fault.Invalid, 0, 0, 0, 0},
		{fault.Invalid, 0, 0, 0, 0},
		{fault.Invalid, fault.Invalid, 0, 0, 0},
		{fault.Invalid, fault.Invalid, fault.Invalid, fault.Invalid, 0},
	} {
		m := newSlotMailbox(t, 0)
		cursors := []envelope.Seq{0, m.head}
		for range 3 {
			m.want(m.begin(1, 100), 0)
			cursors = append(cursors, m.head)
		}
		m.lose(envelope.GroupLog, lost)
		for i, after := range cursors {
			m.want(m.send(m.g.Read(1), envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupLog}, After: after}), want[i])
		}
		m.want(m.begin(1, 100), 0)
	}
}
