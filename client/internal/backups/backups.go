// Package backups keeps an encrypted copy of the account's messages and files on the cluster, which the recovery phrase
// opens. Package catalog defines its format.
//
// Each device with the account's history is a holder: it has the key, and runs a round every few hours (round.go). A
// round first merges the parts that the device has not seen (merge.go), so that it never replaces what it has not read.
// It then rewrites the parts whose messages have changed (texts.go), and adds and drops files (files.go). Every few
// seconds of uploads end with a commit (commit.go), so short sessions make progress, and an interruption leaves a whole
// backup. A recovery is the same round on a device without messages.
//
// record.go reads the record and keeps its copy, early.go brings rounds forward, consent.go pauses the backup, abandoned.go
// deals with one that has lost its holders, and reader.go reads single files.
package backups

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// roundEvery leaves a phone that is opened a few times a day at most a day behind.
	roundEvery = 8 * time.Hour
	// staleAfter is the age from which the user is warned.
	staleAfter = 48 * time.Hour
	// busyFor is the time after another device's commit in which it probably makes the next.
	busyFor = 2 * time.Minute
)

// EventText is the Text of the core.EventAccount that reports a change of the Status.
const EventText = "backup"

// Backups maintains and restores the account's backup.
type Backups struct {
	Hooks Hooks
	Woken notify.Broadcast // see Wake

	core      *core.Core
	histories *histories.Histories
	files     *attachments.Attachments

	turn  chan struct{}    // held during a round
	full  map[volume]bool  // volumes that have refused an object; guarded by turn
	moved notify.Broadcast // the state changed

	mu        sync.Mutex
	interrupt context.CancelFunc     // ends the round of RunRound
	fileBytes map[store.FileID]int64 // of the files in the stored pages; nil: not counted yet

	lending sync.Mutex    // held while lent is used
	lent    *account.Root // see Lend
}

// New returns a Backups.
func New(c *core.Core, h *histories.Histories, f *attachments.Attachments) *Backups {
	return &Backups{core: c, histories: h, files: f, turn: make(chan struct{}, 1), full: map[volume]bool{},
		interrupt: func() {}}
}

// AuditSoon makes a round with a thorough audit due, because the nodes may have lost parts of the backup.
func (b *Backups) AuditSoon(tx *store.Tx, fx *core.Effects) error {
	fx.Then(b.core.Wake)
	return doubt(tx, fx)
}

// Wake makes the job of the backup check whether a round is due.
func (b *Backups) Wake() { b.Woken.Fire() }

// RunRound runs a round that gives way to the user's commands. It also ends when the next is due, so that a long upload
// of files does not keep new messages out.
func (b *Backups) RunRound(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, roundEvery)
	defer stop()
	b.mu.Lock()
	b.interrupt = stop
	b.mu.Unlock()
	return b.withRound(ctx, func(r *round) error {
		if b.untilDue() > 0 { // a command has done it meanwhile
			return nil
		}
		return r.run(ctx, true)
	})
}

// Due returns when RunRound has work.
func (b *Backups) Due(tx *store.Tx) (unixms.Time, bool) {
	return b.core.NowMS().Add(max(b.untilDueIn(tx), 0)), true
}

// untilDue returns the time until the next round.
func (b *Backups) untilDue() time.Duration { return core.Load(b.core, b.untilDueIn) }

func (b *Backups) untilDueIn(tx *store.Tx) time.Duration {
	if b.core.Keys.CheckActive("") != nil {
		return roundEvery
	}
	s, now := b.load(tx), b.core.NowMS()
	switch {
	case s.Hint != b.core.Docs(tx).Number(devicesync.SettingBackup, ""), s.Paused != b.questioned(tx, &s),
		s.Abandoned != b.abandoned(&s):
		return 0
	case s.Summary.Switched == 0:
		return roundEvery
	case s.Doubts != metaBackupDoubts.Get(tx):
		return 0
	case !s.Summary.On && len(s.Index.Eras) == 0:
		return roundEvery
	case b.needsSlots(tx, &s), s.Next.Sub(now) > roundEvery:
		return 0
	}
	return min(s.Next.Sub(now), b.untilEarly(tx, &s))
}

// withRound waits for its turn and calls f with a round that has loaded the local state.
func (b *Backups) withRound(ctx context.Context, f func(*round) error) error {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	r, err := b.newRound()
	if err != nil {
		return err
	}
	return f(r)
}

// command is withRound for the user, who does not wait for the round of RunRound.
func (b *Backups) command(ctx context.Context, f func(*round) error) error {
	if err := b.core.Keys.CheckActive("back up"); err != nil {
		return err
	}
	b.giveWay()
	defer b.Wake()
	return b.withRound(ctx, f)
}

func (b *Backups) giveWay() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.interrupt()
}

// devices returns the IDs of the account's devices, in order.
func (b *Backups) devices() (ids []ident.DeviceID) {
	b.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			ids = append(ids, d.ID)
		}
	})
	return ids
}

// needsSlots reports whether this device has to store the record again, for other holders or a new data key.
func (b *Backups) needsSlots(tx *store.Tx, s *state) bool {
	return s.Holder && !s.Paused && (b.behind(s) || !slices.Equal(s.Holders, b.holders(tx, s)))
}

// holders returns the devices that are to have the key: those that have it, and those that may have all its messages.
func (b *Backups) holders(tx *store.Tx, s *state) []ident.DeviceID {
	return slices.DeleteFunc(b.devices(), func(d ident.DeviceID) bool {
		if d == b.core.Keys.Device() || slices.Contains(s.Holders, d) {
			return false
		}
		limit, known := b.histories.Limit(tx, d)
		return !known || limit > s.Summary.From
	})
}
