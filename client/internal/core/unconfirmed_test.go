package core

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

var box = ident.MailboxID{1}

func mail(seqs ...byte) (out []envelope.Envelope) {
	for _, n := range seqs {
		out = append(out, envelope.Envelope{Seq: envelope.Seq(n), Namespace: envelope.Inbox, Body: []byte{n}})
	}
	return out
}

// replica is one that can be asked, and what it has.
type replica struct {
	id   ident.NodeID
	mail []envelope.Envelope
}

// replicas is a network of replicas that answer for themselves, in this order.
type replicas struct {
	Network
	all []replica
}

func (n replicas) Ask(_ context.Context, _ ident.MailboxID, b []byte, sign SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	q, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, err
	}
	op := q.Ops[0].(envelope.Digest)
	for _, r := range n.all {
		if slices.Contains(besides, r.id) {
			continue
		}
		sign(r.id, [32]byte{}, 0, envelope.LabelRequest, b)
		res := envelope.Result{Seq: op.After, Running: op.Sum}
		for _, e := range r.mail {
			switch {
			case e.Seq > op.UpTo:
				res.More = true
			case e.Seq > op.After:
				res.Seq, res.Running = e.Seq, envelope.Fold(res.Running, box, &e)
			}
		}
		results := make([]envelope.Result, len(q.Ops))
		results[0] = res
		return &envelope.Response{Failed: -1, Results: results}, nil
	}
	return nil, fault.New(fault.NotFound, "ask another replica", "there is none")
}

// TestReplicasThatGavePartsBearEachOtherOut: a device that is started often follows its mailbox at one after
// another.
func TestReplicasThatGavePartsBearEachOtherOut(t *testing.T) {
	a, b := ident.NodeID{1}, ident.NodeID{2}
	dated := mail(1, 2, 3)
	dated[0].StoredAt++
	for name, row := range map[string]struct {
		first []envelope.Envelope // what a gave, and has
		want  Verdict
	}{"both are right": {mail(1, 2, 3), Agrees}, "one has dated what it gave": {dated, Differs}} {
		synctest.Test(t, func(t *testing.T) {
			core := &Core{Net: replicas{all: []replica{{a, row.first}, {b, mail(1, 2, 3)}}}}
			var tail Unconfirmed
			for i, e := range row.first {
				by := a
				if i > 1 {
					by = b
				}
				tail.Add(box, by, e)
			}
			got, _, err := core.Compare(t.Context(), Reader{Mailbox: box,
				Namespaces: []envelope.Namespace{envelope.Inbox}},
				tail, 3, b)
			if err != nil || got != row.want {
				t.Errorf("%s: got %v, %v, want %v", name, got, err, row.want)
			}
		})
	}
}

func TestOneOtherReplicaConfirmsReceivedEnvelopes(t *testing.T) {
	a, b, c := ident.NodeID{1}, ident.NodeID{2}, ident.NodeID{3}
	dated := mail(1, 2, 3)
	dated[1].StoredAt++
	for name, row := range map[string]struct {
		others []replica
		want   Verdict
	}{
		"all have the same":                    {[]replica{{b, mail(1, 2, 3)}, {c, mail(1, 2, 3)}}, Agrees},
		"one of the others lies":               {[]replica{{b, mail(1, 3)}, {c, mail(1, 2, 3)}}, Agrees},
		"there is more":                        {[]replica{{b, mail(1, 2, 3, 4)}}, Beyond},
		"one was left out":                     {[]replica{{b, mail(1, 2, 3)[:2]}, {c, mail(1, 3)}}, Differs},
		"one was dated":                        {[]replica{{b, dated}, {c, dated}}, Differs},
		"the number was made up":               {[]replica{{b, mail(1, 2)}, {c, mail(1, 2)}}, Differs},
		"the swarm has one replica":            {nil, Agrees},
		"the replica that gave it is no judge": {[]replica{{a, mail(1, 2, 3)}, {b, mail(1)}}, Differs},
	} {
		synctest.Test(t, func(t *testing.T) {
			core := &Core{Net: replicas{all: row.others}}
			var tail Unconfirmed
			for _, e := range mail(1, 2, 3) {
				tail.Add(box, a, e)
			}
			tail = DecodeUnconfirmed(tail.Encode(), 0)
			got, _, err := core.Compare(t.Context(), Reader{Mailbox: box, Namespaces: []envelope.Namespace{
				envelope.Inbox}}, tail, 3, a)
			if err != nil || got != row.want {
				t.Errorf("%s: got %v, %v, want %v", name, got, err, row.want)
			}
		})
	}
}

// TestEnvelopesThatArriveMeanwhileStayUnconfirmed takes something in while a comparison is under way.
func TestEnvelopesThatArriveMeanwhileStayUnconfirmed(t *testing.T) {
	a, b := ident.NodeID{1}, ident.NodeID{2}
	var tail Unconfirmed
	all := mail(1, 2, 3)
	tail.Add(box, a, all[0])
	tail.Mark(1)
	tail.Add(box, b, all[1])
	if !tail.Confirm(1) || tail.Confirm(1) {
		t.Fatal("a comparison ends once")
	}
	if tail.From != 1 || !slices.Equal(tail.by, []ident.NodeID{b}) ||
		tail.sum != envelope.Fold([32]byte{}, box, &all[1]) {
		t.Errorf("got %+v, want what b gave after 1", tail)
	}
	if got := DecodeUnconfirmed([]byte("no tail"), 7); got.From != 7 {
		t.Errorf("got %+v without a tail, want one that begins at the cursor", got)
	}
}
