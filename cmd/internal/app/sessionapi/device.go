package sessionapi

import "github.com/starling-swarm/starling/client"

// Devices lists an account's devices, pending links and device events; kind device.list.
type Devices struct {
	Devices []Device      `json:"devices"`
	Pending []PendingLink `json:"pending"`
	Events  []DeviceEvent `json:"events"`

	Leftovers       []Leftover `json:"leftovers,omitempty"`
	BackupPaused    bool       `json:"backup_paused,omitempty"`
	BackupAbandoned bool       `json:"backup_abandoned,omitempty"`
	// AsksAboutIntruder is set until device.reviewed is told whether somebody else had the account.
	AsksAboutIntruder bool `json:"asks_about_intruder,omitempty"`
	// PhraseUnsaved is set if the recovery phrase has no copy but that on the device with keeps_phrase.
	PhraseUnsaved bool `json:"phrase_unsaved,omitempty"`
}

// Leftover is a change that a removed device made. client.Leftover lists the kinds.
type Leftover struct {
	Kind   string `json:"kind"`
	ID     string `json:"id,omitempty"`
	Name   string `json:"name,omitempty"`
	Undone bool   `json:"undone"`
	Open   bool   `json:"open,omitempty"` // the answer about an intruder decides whether it is undone
}

// Device is one installation of an account; kind device.
type Device struct {
	ID       string `json:"id"`
	Label    string `json:"label"`
	This     bool   `json:"this"`
	AddedAt  Millis `json:"added_at"`
	LastSeen Millis `json:"last_seen"`
	Status   string `json:"status"`
	// RemovalAt is set from a week before a device is removed for having been offline for too long.
	RemovalAt *Millis `json:"removal_at,omitempty"`
	// KeepsPhrase is set if the recovery phrase has been stored on the device since the account's creation.
	KeepsPhrase bool `json:"keeps_phrase,omitempty"`
	// Outdated is set if the device is known to run a release that this one does not support.
	Outdated bool `json:"outdated,omitempty"`
}

// PendingLink is a device that asks to be linked. A person compares its code with the screen of that device.
type PendingLink struct {
	ID      string `json:"id"`
	Code    string `json:"code"`
	Label   string `json:"label"`
	AskedAt Millis `json:"asked_at"`
}

// DeviceEvent is something that happened to the devices of an account.
type DeviceEvent struct {
	Kind string `json:"kind"`
	At   Millis `json:"at"`
	By   string `json:"by,omitempty"`
}

// DeviceOf returns the document for a device.
func DeviceOf(d client.Device) Device {
	out := Device{ID: d.ID.String(), Label: d.Label, This: d.This, AddedAt: Millis(d.AddedAt),
		LastSeen: Millis(d.LastSeen), Status: d.Status, KeepsPhrase: d.KeepsPhrase, Outdated: d.Outdated}
	if !d.RemovalAt.IsZero() {
		out.RemovalAt = new(Millis(d.RemovalAt))
	}
	return out
}

// DevicesOf returns the document for all devices of an account.
func DevicesOf(ds client.Devices) Devices {
	doc := Devices{Devices: []Device{}, Pending: []PendingLink{}, Events: []DeviceEvent{}, BackupPaused: ds.BackupPaused,
		BackupAbandoned: ds.BackupAbandoned, AsksAboutIntruder: ds.AsksAboutIntruder, PhraseUnsaved: ds.PhraseUnsaved}
	for _, l := range ds.Leftovers {
		doc.Leftovers = append(doc.Leftovers, Leftover(l))
	}
	for _, d := range ds.Devices {
		doc.Devices = append(doc.Devices, DeviceOf(d))
	}
	for _, p := range ds.Pending {
		doc.Pending = append(doc.Pending,
			PendingLink{ID: p.ID.String(), Code: p.Code, Label: p.Label, AskedAt: Millis(p.AskedAt)})
	}
	for _, e := range ds.Events {
		ev := DeviceEvent{Kind: e.Kind, At: Millis(e.At)}
		if e.By != nil {
			ev.By = e.By.String()
		}
		doc.Events = append(doc.Events, ev)
	}
	return doc
}

// DeviceInvite is the invitation that a new device shows to an existing one; kind device.invite, on stderr.
type DeviceInvite struct {
	Invite   string `json:"invite"`
	DeviceID string `json:"device_id"`
}

// DeviceJoined describes a newly linked device; kind device.joined.
type DeviceJoined struct {
	AccountID string `json:"account_id"`
	DeviceID  string `json:"device_id"`
	Name      string `json:"name,omitempty"`
}

// DeviceContest is the state of an objection to a recovery; kind device.contest.
type DeviceContest struct {
	Recorded bool `json:"recorded"`
	Told     int  `json:"told"`
	Failed   int  `json:"failed"`
}

// History is the progress of a history transfer between two devices of an account; kind history.
type History struct {
	DeviceID string `json:"device_id"`
	Outgoing bool   `json:"outgoing"`
	Messages int    `json:"messages"`
	Total    int    `json:"total"`

	FileBytes      int64 `json:"file_bytes"` // of files that the nodes do not store, sent after the messages
	FileBytesTotal int64 `json:"file_bytes_total"`
	FilesLeft      int   `json:"files_left"` // left out because of the size limit

	Done   bool `json:"done"`
	Backup bool `json:"backup,omitempty"` // from the history backup, not from a device
}

// HistoryOf returns the document for a history transfer.
func HistoryOf(t client.HistoryTransfer) History {
	return History{DeviceID: t.Device.String(), Outgoing: t.Outgoing, Messages: t.Messages, Total: t.Total,
		FileBytes: t.Files, FileBytesTotal: t.FilesTotal, FilesLeft: t.FilesLeft, Done: t.Done, Backup: t.Backup}
}
