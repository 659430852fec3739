package swarm

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

const salvageWorkers = 16

// SalvageMail counts the missing messages of a copy that were stored again, and those that were refused.
func (svc *Service) SalvageMail(ctx context.Context, id ident.SwarmID, dir string, forked bool) (stored,
	failed int64, err error) {
	store, err := mailstore.Open(filepath.Join(dir, "mail"), mailstore.Options{Budget: &svc.memtables})
	if err != nil {
		return 0, 0, err
	}
	defer store.Close()
	// The state says what was stored, and the log has the senders' signatures. After a fork the entries
	// behind the known commit index count too: the last of them may have been acknowledged.
	commands, err := consensus.ReplayLog(consensus.Config{Group: id, Dir: filepath.Join(dir, "raft"),
		FSM: NewFSM(store, svc.now), Logger: svc.cfg.Logger}, forked)
	if err != nil {
		return 0, 0, err
	}
	requests := indexStores(commands)
	var ok, refused atomic.Int64
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(salvageWorkers)
	err = store.Mailboxes(func(m ident.MailboxID) bool {
		workers.Go(func() error {
			return svc.eachMissing(ctx, store, m, forked, func(e envelope.Envelope) error {
				err := svc.storeAgain(ctx, m, e, requests[envelope.HashOf(m, e.Namespace, e.Key, e.Body)])
				if err == nil {
					ok.Add(1)
				} else {
					refused.Add(1)
				}
				return ctx.Err()
			})
		})
		return ctx.Err() == nil
	})
	err = cmp.Or(workers.Wait(), err)
	return ok.Load(), refused.Load(), err
}

// indexStores maps the hash of each envelope that a signed request in commands stores to that request.
func indexStores(commands [][]byte) map[envelope.Hash]*statemachine.Ingress {
	out := make(map[envelope.Hash]*statemachine.Ingress)
	for _, p := range commands {
		if q, req, stores := decodeStores(p); len(stores) > 0 && req.Authority != [32]byte{} {
			for _, s := range stores {
				out[envelope.HashOf(req.Mailbox, s.Namespace, s.Key, s.Body)] = &q.Ingress
			}
		}
	}
	return out
}

// decodeStores returns the request in a command, and those of its operations that store a message.
func decodeStores(command []byte) (q *statemachine.Request, req *envelope.Request, stores []envelope.Store) {
	c, _ := statemachine.DecodeCommand(command)
	q, ok := c.(*statemachine.Request)
	if !ok {
		return nil, nil, nil
	}
	req, err := envelope.DecodeRequest(q.Signed.Bytes)
	if err != nil {
		return nil, nil, nil
	}
	for _, op := range req.Ops {
		if s, ok := op.(envelope.Store); ok && slices.Contains(statemachine.MailNamespaces, s.Namespace) {
			stores = append(stores, s)
		}
	}
	return q, req, stores
}

// eachMissing calls f, in order, with each message of a mailbox in store that the cluster does not have.
func (svc *Service) eachMissing(ctx context.Context, store *mailstore.Store, m ident.MailboxID, forked bool,
	f func(envelope.Envelope) error) error {
	for after, more := envelope.Seq(0), true; more; {
		page, err := store.ReadAfter(m, statemachine.MailNamespaces, after, lookupBatch, 0)
		if err != nil {
			return err
		}
		missing, err := svc.missingMail(ctx, m, page.Envelopes, forked)
		if err != nil {
			return err
		}
		for _, e := range missing {
			if err := f(e); err != nil {
				return err
			}
		}
		after, more = page.Seq, page.More
	}
	return nil
}
