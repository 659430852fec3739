package backups

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// state is this device's knowledge of the backup, stored as JSON under metaBackup. Only a round changes it.
type state struct {
	Device ident.DeviceID `json:"device"` // a profile that is linked again starts anew

	// The record as it was last read or written.
	Summary catalog.Summary  `json:"summary"`
	Holders []ident.DeviceID `json:"holders"`
	Holder  bool             `json:"holder"` // this device has Index
	Index   catalog.Index    `json:"index"`
	DataKey ident.Generation `json:"data_key"` // that its slots need; 0: none

	Followed unixms.Time `json:"followed"` // the choice that this profile follows, also as an earlier device
	Chosen   unixms.Time `json:"chosen"`   // the last choice that the user made here
	Paused   bool        `json:"paused"`   // the record's choice waits for the user

	Abandoned bool `json:"abandoned"` // the record was when it was last read

	Hint   uint64      `json:"hint"`   // devicesync.SettingBackup at that time
	Doubts uint64      `json:"doubts"` // metaBackupDoubts at that time
	Next   unixms.Time `json:"next"`   // when the next round is due

	// The last round, for early ones.
	Began  unixms.Time       `json:"began"`
	Sum    uint64            `json:"sum"`    // the result of sumAll, while the backup is small
	Queued []ident.MessageID `json:"queued"` // some of the messages that it left out as queued

	AuditedAt  unixms.Time `json:"audited_at"`
	Audited    int         `json:"audited"`     // volumes that the current audit has passed
	Probe      bool        `json:"probe"`       // the audit must read all but the files
	ProbeFiles bool        `json:"probe_files"` // and the files too

	// Loose has the objects that a commit may have orphaned, or failed to adopt. The next commit deletes them.
	Loose []catalog.Object `json:"loose"`

	Restore *core.Transfer `json:"restore"` // the progress of a recovery

	Cause     string `json:"cause"`    // why the last round failed
	NoSpace   bool   `json:"no_space"` // the nodes refused its files
	ToldStale bool   `json:"told_stale"`
}

// load returns the state. A missing or damaged one is zero, which only makes a round read the backup again.
func (b *Backups) load(tx *store.Tx) state {
	s := metaBackup.Get(tx)
	if s.Followed == 0 && !s.Paused { // earlier releases follow every choice
		s.Followed = s.choice()
	}
	if s.Device != b.core.Keys.Device() {
		return state{Device: b.core.Keys.Device(), Followed: s.Followed}
	}
	return s
}

func (b *Backups) current() (s state, err error) {
	err = b.core.View(func(tx *store.Tx) error {
		s = b.load(tx)
		return tx.Err()
	})
	return s, err
}

// save stores the round's state, together with the changes of more if that is not nil.
func (r *round) save(more func(*store.Tx, *core.Effects) error) error {
	return r.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if more != nil {
			if err := more(tx, fx); err != nil {
				return err
			}
		}
		metaBackup.Set(tx, r.state)
		if r.seenChanged {
			MetaBackupSeen.Set(tx, r.seen)
			fx.Then(func() { r.seenChanged = false })
		}
		fx.Then(r.moved.Fire)
		return tx.Err()
	})
}

// unchecked marks a part in round.seen that was merged, but may lack some of this device's records.
const unchecked = 0

// see records that this device has, or has deleted, every record of a part. watch is the result of the function of that
// name at which the part had all records of this device, or unchecked.
func (r *round) see(e catalog.Entry, watch uint64) {
	r.seen[e.Object.ID()] = watch
	r.seenChanged = true
}

// Status describes the backup as this device last saw it.
type Status struct {
	catalog.Summary
	Holder    bool
	Paused    bool
	Abandoned bool
	Own       bool // it was turned on on this device
	Stale     bool
	Erasing   bool // it is off, but some of it may still be on the nodes
	Limit     int64
	Cause     string
	Restore   *core.Transfer // of a recovery, also after its end
}

// Status returns the local state. Errors: those of the store.
func (b *Backups) Status() (Status, error) {
	s, err := b.current()
	return Status{Summary: s.Summary, Holder: s.Holder, Stale: s.stale(b.core.NowMS()), Limit: b.limit(), Cause: s.Cause,
		Erasing: !s.Summary.On && len(s.Index.Eras) > 0, Restore: s.Restore, Paused: s.Paused, Own: s.Chosen == s.choice(),
		Abandoned: s.Abandoned}, err
}

func (s *state) stale(now unixms.Time) bool {
	return s.Summary.On && !s.Paused && now.Sub(max(s.Summary.At, s.Summary.Switched)) > staleAfter
}

// limit returns the bytes that the operator allows a backup.
func (b *Backups) limit() int64 { return int64(b.core.Net.Directory().BackupBytes()) }

// RestoredUntil returns the time up to which the backup that this device has recovered has all messages, or 0.
func (b *Backups) RestoredUntil(tx *store.Tx) unixms.Time {
	if s := b.load(tx); s.Restore != nil && !s.Restore.MadeAt.IsZero() {
		return unixms.Of(s.Restore.MadeAt)
	}
	return 0
}

// WaitRestored returns once a recovery has fetched the backup. It needs Run. Errors: those of the store, ctx's.
func (b *Backups) WaitRestored(ctx context.Context) error {
	for {
		moved := b.moved.Watch()
		if s, err := b.current(); err != nil || !s.restoring() {
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *state) restoring() bool { return s.Restore != nil && !s.Restore.Done }
