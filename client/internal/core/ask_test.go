package core

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// restarting is a network that builds no circuit before a time.
type restarting struct {
	replicas
	ready time.Time
}

func (n restarting) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	if time.Now().Before(n.ready) {
		return nil, fault.New(fault.Unavailable, "build circuit", "circuit ended")
	}
	return n.replicas.Ask(ctx, m, b, sign, besides...)
}

func TestSecondOpinionOutlastsCircuitsThatFailBriefly(t *testing.T) {
	for name, row := range map[string]struct {
		outage, timeout time.Duration
		besides         []ident.NodeID
		want            error
		within          time.Duration
	}{
		"brief outage":  {3 * time.Second, time.Minute, []ident.NodeID{{1}}, nil, askRetryTime},
		"long outage":   {time.Hour, time.Minute, []ident.NodeID{{1}}, fault.Unavailable, askRetryTime},
		"short timeout": {time.Hour, time.Second, []ident.NodeID{{1}}, fault.Unavailable, time.Second},
		"third opinion": {time.Hour, time.Minute, []ident.NodeID{{1}, {2}}, fault.Unavailable, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			core := &Core{Net: restarting{replicas{all: []replica{{id: ident.NodeID{3}}}}, began.Add(row.outage)}}
			ctx, stop := context.WithTimeout(t.Context(), row.timeout)
			defer stop()
			r := &envelope.Request{Mailbox: box, Mode: envelope.Each,
				Ops: []envelope.Op{envelope.Digest{Namespaces: []envelope.Namespace{envelope.Inbox}, UpTo: 1}}}
			_, _, err := core.askRetrying(ctx, r, nil, row.besides...)
			if took := time.Since(began); !errors.Is(err, row.want) || took > row.within {
				t.Errorf("%s: got %v after %s, want %v within %s", name, err, took, row.want, row.within)
			}
		})
	}
}

// A sync goes on without the comparison, so it must not wait for one.
func TestComparisonDoesNotWaitForUnreachableReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		core := &Core{Net: restarting{ready: began.Add(time.Hour)}}
		var tail Unconfirmed
		tail.Add(box, ident.NodeID{1}, mail(1)[0])
		r := Reader{Mailbox: box, Namespaces: []envelope.Namespace{envelope.Inbox}}
		_, _, err := core.Compare(t.Context(), r, tail, 1, ident.NodeID{1})
		if took := time.Since(began); !errors.Is(err, fault.Unavailable) || took > 0 {
			t.Errorf("got %v after %s, want Unavailable at once", err, took)
		}
	})
}
