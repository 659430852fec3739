package client_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// oneLiar is a network in which one storage node lies about one mailbox, and all others are honest: the one
// that the client turns to first once the lie has begun. A hostile.Liar needs a whole cluster and a node's
// name; this one is there before an account has any circuit, and deceives one client only.
type oneLiar struct {
	client.Network

	mu      sync.Mutex
	mailbox ident.MailboxID
	node    ident.NodeID
	lie     tale
	told    int // answers that were lies
	left    bool
}

// anyMailbox stands for all mailboxes.
var anyMailbox = ident.MailboxID{0xff}

// tale is how a node lies about a request.
type tale struct {
	swallow func(*envelope.Request) bool                     // the request is never passed on; nil: all are
	answer  func(*envelope.Request, *envelope.Response) bool // changes the answer, and says if it did
}

// begin makes a node lie from now on, and returns how often it did when it is made to end.
func (l *oneLiar) begin(m ident.MailboxID, lie tale) (end func() int) {
	// A client may change replicas after a new generation. If it did so after this call, it would never meet the liar.
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mailbox, l.node, l.lie, l.told, l.left = m, ident.NodeID{}, lie, 0, false
	return func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mailbox = ident.MailboxID{}
		return l.told
	}
}

func (l *oneLiar) lies(m ident.MailboxID, node ident.NodeID, chosen bool) (tale, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m != l.mailbox && l.mailbox != anyMailbox {
		return tale{}, false
	}
	if l.node == (ident.NodeID{}) && !chosen {
		l.node = node
	}
	return l.lie, node == l.node
}

// carry makes a request with a signature that tells which node it goes to. chosen: because it is another one
// than those before.
func (l *oneLiar) carry(m ident.MailboxID, b []byte, sign client.SignFunc, chosen bool,
	do func(client.SignFunc) (*envelope.Response, error)) (*envelope.Response, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, err
	}
	var lie tale
	var lies, swallowed bool
	resp, err := do(func(to ident.NodeID, tag [32]byte, ms unixms.Time, label string, b []byte) envelope.Signed {
		signed := sign(to, tag, ms, label, b)
		lie, lies = l.lies(m, to, chosen)
		if swallowed = lies && lie.swallow != nil && lie.swallow(r); swallowed {
			idle := envelope.Request{Mailbox: m, Ops: []envelope.Op{envelope.Info{}}}
			return envelope.Signed{TimeMS: ms, Bytes: idle.Encode()}
		}
		return signed
	})
	if err != nil || !lies {
		return resp, err
	}
	if swallowed {
		resp.Failed, resp.Results = -1, make([]envelope.Result, len(r.Ops))
		for i := range resp.Results {
			resp.Results[i].Seq = resp.CertsHead + 1 + envelope.Seq(i)
		}
	}
	if lie.answer != nil && lie.answer(r, resp) || swallowed {
		l.mu.Lock()
		l.told++
		l.mu.Unlock()
	}
	return resp, nil
}

func (l *oneLiar) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (resp *envelope.Response, path ident.Path, err error) {
	l.mu.Lock()
	liar, left := l.node, l.left && (m == l.mailbox || l.mailbox == anyMailbox)
	l.mu.Unlock()
	if left {
		resp, err = l.Network.Ask(ctx, m, b, sign, liar)
		return resp, path, err
	}
	resp, err = l.carry(m, b, sign, false, func(sign client.SignFunc) (resp *envelope.Response, err error) {
		resp, path, err = l.Network.Do(ctx, purpose, m, b, sign)
		return resp, err
	})
	return resp, path, err
}

// Elsewhere leaves the node that lies: mailboxes without nodes have no circuits that would do so.
func (l *oneLiar) Elsewhere(m ident.MailboxID, doubted ...ident.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.left = l.left || (m == l.mailbox || l.mailbox == anyMailbox) &&
		(len(doubted) == 0 || slices.Contains(doubted, l.node))
}

func (l *oneLiar) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	return l.carry(m, b, sign, true, func(sign client.SignFunc) (*envelope.Response, error) {
		return l.Network.Ask(ctx, m, b, sign, besides...)
	})
}

// deceive plays a story in fake time with mailboxes without nodes; the client of the config meets the liar.
func deceive(t *testing.T, story func(t *testing.T, m mailboxes, l *oneLiar, cfg client.Config)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := mailboxes{clustertest.New()}
		l := &oneLiar{Network: m}
		cfg := config(t, m, "alice-1")
		cfg.SetNetwork(func(client.Network) client.Network { return l })
		story(t, m, l, cfg)
	})
}
