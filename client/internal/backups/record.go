package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Release 0.4 deletes the record from the vault when it removes a device or recovers the account. The same bytes are
// therefore also stored in a namespace that it does not sweep, and that the deletion of an account empties.
//
// Release 0.5 changes only the vault, so a copy counts only if the vault has no record, and no later choice is known.

// A reading is the record as the nodes have it.
type reading struct {
	found state // zero if there is none
	body  []byte
	head  envelope.Seq // of the vault's envelope, also an unreadable one; 0: there is none

	storedAt unixms.Time // of body
	fromCopy bool
	copies   []envelope.Hash // of all copies
}

// read reads the record and its copies, as two replicas have them. switched is the time of the user's last choice. Errors:
// Denied, Unavailable; Invalid with fault.ErrVersion.
func (b *Backups) read(ctx context.Context, switched unixms.Time) (reading, error) {
	var e *envelope.Envelope
	var out reading
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		e, err = b.core.OwnKey(ctx, envelope.Vault, account.BackupKey(), nil)
		return err
	})
	both.Go(func() (err error) {
		out, err = b.readCopies(ctx, switched)
		return err
	})
	if err := both.Wait(); err != nil || e == nil {
		return out, err
	}
	out.head = e.Seq
	found, err := b.decode(e.Body, nil)
	switch {
	case errors.Is(err, fault.Corrupt):
		return out, nil
	case err != nil:
		return out, err
	}
	return reading{found: found, body: e.Body, head: e.Seq, storedAt: e.StoredAt, copies: out.copies}, nil
}

// readCopies returns the reading of a vault that has no record.
func (b *Backups) readCopies(ctx context.Context, switched unixms.Time) (out reading, err error) {
	err = b.core.OwnRead(ctx, func(page []envelope.Envelope) error {
		for _, e := range page {
			if len(out.copies) < envelope.MaxDeleteHashes {
				out.copies = append(out.copies, b.hashOfCopy(e.Body))
			}
			found, err := b.decode(e.Body, nil)
			if err == nil && found.Summary.Switched >= switched && found.Summary.Saved > out.found.Summary.Saved {
				out.found, out.body, out.fromCopy = found, e.Body, true
				out.storedAt = e.StoredAt
			}
		}
		return nil
	}, account.BackupCopies)
	return out, err
}

// disowns reports whether a removed device may have stored a record on a restored cluster. This device's backup would otherwise
// go on under keys of that device's choice.
func (r *round) disowns(read reading) (disowns bool) {
	found := read.found
	switch {
	case !r.Holder || !r.Summary.On:
		return false
	case !found.Summary.On && uint64(found.Summary.Switched) == r.Hint: // the documents confirm it
		return false
	case found.DataKey == 0 && !r.Probe: // earlier releases name no key
		return false
	}
	_ = r.core.View(func(tx *store.Tx) error { // the round's next transaction reports a failure
		disowns = r.core.UndoneRemovals(tx).Disown(found.DataKey, read.storedAt)
		return nil
	})
	return disowns
}

func (b *Backups) hashOfCopy(body []byte) envelope.Hash {
	return envelope.HashOf(b.core.Mailbox, account.BackupCopies, [envelope.KeySize]byte{}, body)
}

// copyRecord makes a record the only copy, or deletes all copies if body is nil. Errors: Denied, Unavailable.
func (r *round) copyRecord(ctx context.Context, body []byte) error {
	var ops []envelope.Op
	var kept []envelope.Hash
	hash := r.hashOfCopy(body)
	others := slices.DeleteFunc(slices.Clone(r.copies), func(h envelope.Hash) bool { return h == hash })
	if len(others) > 0 {
		ops = append(ops, envelope.Delete{Namespace: account.BackupCopies, Hashes: others})
	}
	if body != nil {
		kept = append(kept, hash)
	}
	if body != nil && !slices.Contains(r.copies, hash) {
		ops = append(ops, envelope.Store{Namespace: account.BackupCopies, TTL: uint32(envelope.MaxLife / time.Second), Body: body})
	}
	if len(ops) == 0 {
		return nil
	}
	_, err := r.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) { return &envelope.Request{Ops: ops}, nil })
	switch {
	case errors.Is(err, fault.Limited) && body != nil: // a stolen device may have filled the space for applications
		r.core.Log.Warn("record of the backup not copied", "error", err)
		return r.copyRecord(ctx, nil)
	case err == nil:
		r.copies = kept
	}
	return err
}

// decode returns the fields of a state that a record has. It uses the phrase if root is not nil.
func (b *Backups) decode(body []byte, root *account.Root) (s state, err error) {
	var record *account.BackupRecord
	b.core.Keys.Read(func(keys *account.State) { record, err = keys.OpenBackup(body, root) })
	if err != nil {
		return state{}, err
	}
	if s.Summary, err = catalog.DecodeSummary(record.Summary); err != nil {
		return state{}, err
	}
	s.Holders, s.Holder, s.DataKey = record.Holders, record.Index != nil, record.DataKey
	if s.Holder {
		if s.Index, err = catalog.DecodeIndex(record.Index); err != nil {
			return state{}, err
		}
	}
	return s, nil
}
