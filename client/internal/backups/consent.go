package backups

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Whoever has the phrase can turn the backup on, and would get the owner's history once she takes the account back. So
// a device that was not there when a removed one made that choice pauses the backup until the user turns it on or off.
//
// The pause is in the shared documents, because siblings get this device's messages. A paused backup can be restored, but
// its record is not stored again, so no new device gets a slot.

const pausedText = "the backup is on but paused, because it was turned on by a device that is no longer in the account: " +
	"turn it on again if that was you, and otherwise off"

var errPaused = fault.New(fault.Denied, "back up", pausedText).Because(reason.BackupPaused)

// choice identifies the decision that turned the backup on. It is 0 only while the backup is off.
func (s *state) choice() unixms.Time {
	if !s.Summary.On {
		return 0
	}
	return max(s.Summary.Switched, 1)
}

// questioned reports whether a device has paused the backup of s.
func (b *Backups) questioned(tx *store.Tx, s *state) bool {
	return s.Summary.On && s.choice() <= b.core.Millis(tx, devicesync.SettingBackupPaused, "")
}

// question pauses a backup that was turned on up to a time, or ends the pause if that is 0.
func (b *Backups) question(tx *store.Tx, upTo unixms.Time) error {
	if upTo == b.core.Millis(tx, devicesync.SettingBackupPaused, "") {
		return nil
	}
	if err := b.core.Docs(tx).Set(b.core.NowMS(), devicesync.SettingBackupPaused, "", devicesync.Uint(uint64(upTo))); err != nil {
		return err
	}
	return b.core.SaveDocuments(tx)
}

// checkConsent decides whether this device follows the record that it has read.
func (r *round) checkConsent(tx *store.Tx, fx *core.Effects) error {
	if r.Holder && r.Summary.On && r.choice() != r.Followed && r.inherited(tx) {
		if err := r.question(tx, r.choice()); err != nil {
			return err
		}
	}
	paused := r.questioned(tx, &r.state)
	if paused && !r.Paused {
		fx.Emit(Status{Paused: true}.Notice())
	}
	r.Paused = paused
	if !paused {
		r.Followed = r.choice()
	}
	return tx.Err()
}

// inherited reports whether a removed device may have stored the record, and this profile is from before its removal.
// The record's own fields prove nothing, but the nodes assign its sequence number.
func (r *round) inherited(tx *store.Tx) bool {
	var stale, older bool
	r.core.Keys.Read(func(s *account.State) { stale, older = r.head < s.LastRemoval(), s.FirstSeq() < s.LastRemoval() })
	return stale && (older || tx.HasMessages())
}

// Joined is for a device that has joined the account and loaded its documents. A new profile follows the account's choice.
// One with messages does not, if that was made without it and a recovery has replaced the devices since.
func (b *Backups) Joined(tx *store.Tx) error {
	s, switched := b.load(tx), unixms.Time(b.core.Docs(tx).Number(devicesync.SettingBackup, ""))
	if switched == 0 || switched == s.Followed {
		return tx.Err()
	}
	if !tx.HasMessages() {
		s.Followed = switched
		metaBackup.Set(tx, s)
		return tx.Err()
	}
	var recovered unixms.Time
	b.core.Keys.Read(func(keys *account.State) { recovered = keys.RecoveredAt() })
	if postdated := switched > b.core.NowMS().Add(busyFor); switched <= recovered || postdated {
		return b.question(tx, switched)
	}
	return tx.Err()
}

// Notice tells the user whether the backup is on.
func (s Status) Notice() core.Event {
	id, text := reason.BackupOff, "the backup is off: your messages exist only on your devices"
	switch {
	case s.Paused:
		id, text = reason.BackupPaused, pausedText
	case s.On:
		id, text = reason.BackupOn, "the backup is on: whoever has your recovery phrase can read your messages and files"
	}
	return core.Event{Kind: core.EventNotice, Text: text, Reason: reason.Of(id)}
}
