package backups

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A backup is abandoned if it is on and all its holders have left the account. The other devices then tell the user, who can
// turn it off, or continue it with the phrase (Unlock).
//
// A device that removes the last holder with the phrase continues it at once. The user has not asked for the earlier
// messages there, so it keeps its history limit: it neither reads nor rewrites the parts from before.

const abandonedText = "no device has the key of the backup any more, so new messages are not backed up: " +
	"continue it with your recovery phrase, or turn it off"

var errAbandoned = fault.New(fault.Denied, "back up", abandonedText).Because(reason.BackupAbandoned)

// abandoned reports whether the backup of s is abandoned.
func (b *Backups) abandoned(s *state) bool {
	holds := func(d ident.DeviceID) bool { return d != b.core.Keys.Device() && slices.Contains(s.Holders, d) }
	return s.Summary.On && !s.Holder && !slices.ContainsFunc(b.devices(), holds)
}

// checkAbandoned tells the user if the record that the round has read has become abandoned.
func (r *round) checkAbandoned(fx *core.Effects) {
	was := r.Abandoned
	r.Abandoned = r.abandoned(&r.state)
	if r.Abandoned && !was {
		fx.Emit(core.Event{Kind: core.EventNotice, Text: abandonedText, Reason: reason.Of(reason.BackupAbandoned)})
	}
	if r.Abandoned != was {
		fx.Emit(core.Event{Kind: core.EventAccount, Text: EventText})
	}
}

// Lend lets rounds open an abandoned backup with the phrase, until takeBack is called.
func (b *Backups) Lend(root *account.Root) (takeBack func()) {
	set := func(to *account.Root) {
		b.lending.Lock()
		defer b.lending.Unlock()
		b.lent = to
	}
	set(root)
	return func() { set(nil) }
}

// unlocked returns the record of a reading as the phrase opens it: root, or the lent one if the backup is abandoned. Without
// either it returns the record as it was read.
func (b *Backups) unlocked(read reading, root *account.Root) state {
	b.lending.Lock()
	defer b.lending.Unlock()
	if root == nil && b.abandoned(&read.found) {
		root = b.lent
	}
	if root == nil {
		return read.found
	}
	found, _ := b.decode(read.body, root) // a record that the phrase does not open is no backup
	return found
}

// Continue is Unlock for a device that is in the account already. Errors: NotFound (the backup is off), those of Unlock.
func (b *Backups) Continue(ctx context.Context, root *account.Root) error {
	if err := b.Hooks.SyncAll(ctx); err != nil {
		return err
	}
	found, err := b.Unlock(ctx, root)
	if err == nil && !found {
		return errOff
	}
	return err
}

// findFloor sets the round's floor.
func (r *round) findFloor() error {
	return r.core.View(func(tx *store.Tx) error {
		if limit, _ := r.histories.Limit(tx, r.Device); limit > r.Summary.From {
			r.floor = int64(limit)
		}
		return tx.Err()
	})
}

// withheld reports whether e is a part that begins before this device's history limit.
func (r *round) withheld(e catalog.Entry) bool { return e.Kind == catalog.Part && e.From < r.floor }

// keep keeps a withheld part, and ends its span at the floor. It may then have messages from after its span, which the
// next holder with the whole history moves to their parts.
func (t *texts) keep(ctx context.Context, e catalog.Entry) error {
	t.room -= int64(e.Object.Size)
	if e.To <= t.floor {
		return nil
	}
	data, err := t.get(ctx, e.Object)
	if err != nil && !errors.Is(err, errLost) {
		return err
	}
	t.drop(e.Object)
	if err != nil {
		return nil
	}
	e.To = t.floor
	return t.add(ctx, upload{entry: e, data: data})
}
