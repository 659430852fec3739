package core

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// changing is a network of three replicas. Requests go to the first.
type changing struct {
	Network
	mail    func(replica byte) []envelope.Envelope // called for each request
	avoided []ident.NodeID
}

func (n *changing) Do(ctx context.Context, _ string, m ident.MailboxID, b []byte, sign SignFunc) (*envelope.Response, ident.Path, error) {
	resp, err := n.Ask(ctx, m, b, sign)
	return resp, ident.Path{}, err
}

func (n *changing) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, err
	}
	for _, id := range []ident.NodeID{{1}, {2}, {3}} {
		if slices.Contains(besides, id) {
			continue
		}
		if _, ok := r.Ops[0].(envelope.Digest); ok {
			return replicas{all: []replica{{id, n.mail(id[0])}}}.Ask(ctx, m, b, sign)
		}
		sign(id, [32]byte{}, 0, envelope.LabelRequest, b)
		return &envelope.Response{Failed: -1, Results: []envelope.Result{{Envelopes: n.mail(id[0])}}}, nil
	}
	return nil, fault.New(fault.NotFound, "ask another replica", "there is none")
}

func (n *changing) Elsewhere(_ ident.MailboxID, doubted ...ident.NodeID) {
	n.avoided = append(n.avoided, doubted...)
}

func TestVerifiedReadTellsAWriteFromALie(t *testing.T) {
	reads := map[string]func(context.Context, *Core) ([]envelope.Envelope, error){
		"range": func(ctx context.Context, c *Core) ([]envelope.Envelope, error) {
			all, _, err := c.ReadAll(ctx, Range{Mailbox: box, Namespaces: []envelope.Namespace{envelope.Inbox}, After: 1})
			return all, err
		},
		"key": func(ctx context.Context, c *Core) ([]envelope.Envelope, error) {
			r := &envelope.Request{Mailbox: box, Mode: envelope.Each, Ops: []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Vault}}}
			resp, _, err := c.requestVerified(ctx, PurposeInbox, r, nil, nil,
				func(resp *envelope.Response) (*proof, error) { return sameAnswer(r, resp), nil })
			if err != nil {
				return nil, err
			}
			return resp.Results[0].Envelopes, nil
		},
	}
	const current = 100
	for name, row := range map[string]struct {
		first  func(call byte) byte // the envelope that the first replica has at each request
		avoids []ident.NodeID
		within time.Duration
	}{
		"a write":        {func(call byte) byte { return min(current-2+call, current) }, nil, 200 * time.Millisecond},
		"a lie":          {func(byte) byte { return 2 }, []ident.NodeID{{1}}, 7 * time.Second},
		"a changing lie": {func(call byte) byte { return 1 + call }, []ident.NodeID{{1}}, 7 * time.Second},
	} {
		for kind, read := range reads {
			synctest.Test(t, func(t *testing.T) {
				var calls byte
				net := &changing{mail: func(replica byte) []envelope.Envelope {
					if replica != 1 {
						return mail(current)
					}
					calls++
					return mail(row.first(calls))
				}}
				c := &Core{Net: net, Log: slog.New(slog.DiscardHandler)}
				c.Link.up()
				began := time.Now()
				got, err := read(t.Context(), c)
				if err != nil || len(got) != 1 || got[0].Seq != current {
					t.Errorf("%s, %s: got %v, %v, want envelope %d", name, kind, got, err, current)
				}
				if took := time.Since(began); took > row.within || !slices.Equal(net.avoided, row.avoids) {
					t.Errorf("%s, %s: got %v avoided after %v, want %v within %v", name, kind, net.avoided, took, row.avoids, row.within)
				}
			})
		}
	}
}
