package swarm

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// probeCount is how many of its newest messages a replica looks up before it installs a snapshot.
const probeCount = 8

// checkBeforeSnapshot keeps a snapshot from replacing entries that the group has lost. If the others have
// compacted this replica's last committed entry, it looks up its newest messages instead.
//
// Errors: Unavailable.
func (r *Replica) checkBeforeSnapshot() error {
	const op = "compare history"
	committed := r.group.Committed()
	if r.probed.Load() == committed {
		return nil
	}
	c := r.svc.sup.CompareHistory(r.id, r.group, 0)
	if c.Forked {
		r.closeFor(supervisor.ErrForked)
		return fault.Wrap(fault.Unavailable, op, supervisor.ErrForked)
	}
	if !c.Verified {
		missing, err := r.newestMailIsMissing()
		if missing { // no proof of a fork: a request in the log may have been refused
			err = supervisor.ErrDiverged
			r.closeFor(err)
		}
		if err != nil {
			return fault.Wrap(fault.Unavailable, op, err)
		}
	}
	r.probed.Store(committed)
	return nil
}

// newestMailIsMissing reports whether the cluster lacks any of this replica's newest messages.
func (r *Replica) newestMailIsMissing() (bool, error) {
	type message struct {
		mailbox ident.MailboxID
		envelope.Envelope
	}
	var newest []message
	for command := range r.group.Unapplied {
		q, req, stores := decodeStores(command)
		for _, s := range stores {
			newest = append(newest, message{req.Mailbox, envelope.Envelope{Namespace: s.Namespace, Key: s.Key,
				Body: s.Body, StoredAt: q.Time, Expiry: q.Time.Add(time.Duration(s.TTL) * time.Second)}})
		}
		if len(newest) >= probeCount {
			break
		}
	}
	err := r.store.Mailboxes(func(m ident.MailboxID) bool {
		box, _ := r.store.Mailbox(m) // damage makes Mailboxes fail too
		page, _ := r.store.ReadAfter(m, statemachine.MailNamespaces, box.Head-min(box.Head, probeCount), 0, 0)
		for _, e := range page.Envelopes {
			newest = append(newest, message{m, e})
		}
		slices.SortFunc(newest, func(a, b message) int { return cmp.Compare(b.StoredAt, a.StoredAt) })
		newest = newest[:min(len(newest), probeCount)]
		return true
	})
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), doTimeout)
	defer cancel()
	for _, m := range newest {
		missing, err := r.svc.missingMail(ctx, m.mailbox, []envelope.Envelope{m.Envelope}, false)
		if err != nil || len(missing) > 0 {
			return len(missing) > 0, err
		}
	}
	return false, nil
}
