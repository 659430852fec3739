package backups

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A round is a long chain of requests, and an app may be open for only seconds. So the record is read while the mailboxes are
// fetched. If another device replaces it meanwhile, the round's commit fails as it does after any later change.

// maxAhead is the age at which a reading is more likely to cost a failed commit than to save a request.
const maxAhead = 5 * time.Second

// A readingAhead is a reading from before the mailboxes were applied.
type readingAhead struct {
	reading
	began time.Time
	basis basis
}

// A basis holds the local state under which a reading is valid.
type basis struct {
	hint, doubts uint64
	generation   uint64
}

func (r *round) basis() (b basis) {
	_ = r.core.View(func(tx *store.Tx) error { // the round's next transaction reports a failure
		b.hint = r.core.Docs(tx).Number(devicesync.SettingBackup, "")
		b.doubts = metaBackupDoubts.Get(tx)
		return nil
	})
	_, g, _ := r.core.Keys.Summary()
	b.generation = uint64(g)
	return b
}

// readAhead reads the record, and builds the circuits for the next upload. After a failure, open reads it again.
func (r *round) readAhead(ctx context.Context) {
	if n := len(r.Index.Pages); n > 0 && r.Holder && r.Summary.On {
		if box, ok := r.box(volumeOf(r.Index.Pages[n-1]), false); ok {
			r.core.WarmPair(box.Purpose, box.Mailbox)
		}
	}
	ahead := readingAhead{began: time.Now(), basis: r.basis()}
	var err error
	if ahead.reading, err = r.read(ctx, unixms.Time(ahead.basis.hint)); err == nil {
		r.ahead = &ahead
	}
}

// readUnlessAhead returns the result of readAhead if that still holds, and otherwise reads the record.
func (r *round) readUnlessAhead(ctx context.Context) (reading, error) {
	ahead := r.ahead
	r.ahead = nil
	if ahead != nil && time.Since(ahead.began) < maxAhead && ahead.basis == r.basis() {
		return ahead.reading, nil
	}
	return r.read(ctx, unixms.Time(r.Hint))
}
