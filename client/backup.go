package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/jobs"
)

// BackupHandle controls the account's history backup: an encrypted copy of its messages and files on the cluster.
// Whoever has the recovery phrase can read all of it, and [Restore] with NoWait fetches it. It omits disappearing
// and queued messages. Run keeps it current on each device that has the account's history.
type BackupHandle struct{ c *Client }

// Backup returns the handle of the account's history backup.
func (c *Client) Backup() BackupHandle { return BackupHandle{c} }

// Backup is the state of the history backup. A change is published as an EventAccount with the text "backup".
type Backup struct {
	On bool
	// Paused is set if a device that has since been removed turned the backup on, while a current one was excluded or
	// offline. That may have been an intruder, so nothing is uploaded: ask the user, and call TurnOn or TurnOff.
	Paused bool
	// Abandoned is set if it is on, but every device that could write it has left the account. Call Continue or TurnOff.
	Abandoned bool
	// Held is set if this device can read and write the backup. One that was linked without history cannot.
	Held  bool
	At    time.Time // up to which it has all messages; zero until the first backup is complete
	Stale bool      // it is on, and more than two days old

	Messages, Files int
	Bytes           int64
	Limit           int64 // the bytes that the cluster's operator allows

	MessagesLeft, FilesLeft int // omitted for lack of space: the oldest, and files before messages
	FilesAbsent             int // omitted because they were not downloaded

	Erasing   bool // it is off, but some of it may still be on the nodes
	Restoring bool // this device is fetching it; see [Client.Histories]
	// RestoredFrom is the time up to which it had all messages when this device began to fetch it, or zero.
	RestoredFrom time.Time
	Cause        string // why this device's last attempt failed, or ""
}

// Get returns the state as this device last saw it. It does no network I/O; see Refresh.
func (h BackupHandle) Get(ctx context.Context) (Backup, error) {
	if err := ctx.Err(); err != nil {
		return Backup{}, err
	}
	s, err := h.c.backups.Status()
	var restoredFrom time.Time
	if s.Restore != nil {
		restoredFrom = s.Restore.MadeAt
	}
	return Backup{On: s.On, Held: s.On && s.Holder, At: s.At.Time(), Stale: s.Stale, Messages: int(s.Messages),
		Files: int(s.Files), Bytes: int64(s.Bytes), Limit: s.Limit, MessagesLeft: int(s.MessagesLeft),
		FilesLeft: int(s.FilesLeft), FilesAbsent: int(s.FilesAbsent), Erasing: s.Erasing,
		Restoring: s.Restore != nil && !s.Restore.Done, Cause: s.Cause, Paused: s.Paused, Abandoned: s.Abandoned,
		RestoredFrom: restoredFrom}, err
}

// Refresh reads what the account's other devices have written. It needs Run. Errors: Denied (this device was revoked),
// Unavailable.
func (h BackupHandle) Refresh(ctx context.Context) error {
	if err := h.c.core.WaitOnline(ctx); err != nil {
		return err
	}
	return h.c.backups.Refresh(ctx)
}

// TurnOn turns the backup on for the account. Run then writes it; Now waits for that. It needs Run. Errors: Denied
// (another device has earlier messages than this one, or the backup is abandoned), Invalid (a node is too old), Unavailable.
func (h BackupHandle) TurnOn(ctx context.Context) error { return h.c.backups.Turn(ctx, true) }

// Continue opens the backup with the recovery phrase, so that this device can write it. Run then fetches all its messages,
// also on a device that was linked without history. It needs Run. Errors: Invalid (a mistyped phrase), Denied (another
// account's phrase), NotFound (the backup is off), Unavailable.
func (h BackupHandle) Continue(ctx context.Context, words string) error {
	root, err := h.c.devices.RootOf(words)
	if err != nil {
		return err
	}
	defer root.Wipe()
	return h.c.backups.Continue(ctx, root)
}

// TurnOff turns the backup off and erases it. Run finishes an interrupted erasure. Of an abandoned backup it erases the
// key, and the nodes drop the rest within 400 days. It needs Run. Errors: Denied (only other devices hold it), Unavailable.
func (h BackupHandle) TurnOff(ctx context.Context) error { return h.c.backups.Turn(ctx, false) }

// Now brings the backup up to date. If it is interrupted, the backup is whole and keeps most of the progress. It needs
// Run. Errors: NotFound (the backup is off), Denied (it is paused, or this device cannot write it), Limited (the cluster is full),
// Unavailable.
func (h BackupHandle) Now(ctx context.Context) error { return h.c.backups.Now(ctx) }

// WaitDue returns once Run has done the work that is due, or has failed at it. It is [Client.Maintain] without a limit on the
// backup's time. Errors: ctx's.
func (h BackupHandle) WaitDue(ctx context.Context) error {
	h.c.jobs.Settle(ctx, jobs.Spare)
	return ctx.Err()
}
