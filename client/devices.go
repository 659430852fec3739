package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// Devices is the account's device list as this device knows it.
type Devices struct {
	Devices []Device
	Pending []PendingLink
	Events  []DeviceEvent

	// Leftovers has the changes of the devices that this one has removed, until [Client.DismissLeftovers].
	Leftovers []Leftover
	// AsksAboutIntruder is set if this former device has restored the account, and found changes that it did not make. Ask the
	// user whether somebody else had the account, and call [Client.AnswerLeftovers]. Until then each changed setting has the
	// more private of its two values, new scheduled messages are held, and new verifications do not count. The other
	// devices ask too while a message is held, and their answer applies to those messages.
	AsksAboutIntruder bool
	// PhraseUnsaved is set if the recovery phrase has no copy but that on the device with KeepsPhrase, which may have been
	// removed. See [Client.NotePhraseUnsaved].
	PhraseUnsaved bool
	// BackupPaused is [Backup.Paused], which also needs the user's answer.
	BackupPaused bool
	// BackupAbandoned is [Backup.Abandoned], which does too.
	BackupAbandoned bool
}

// PhraseKeeper returns the active device with KeepsPhrase, or nil.
func (ds Devices) PhraseKeeper() *Device {
	for _, d := range ds.Devices {
		if d.KeepsPhrase && d.Status == "active" {
			return &d
		}
	}
	return nil
}

// Device is one device of the account.
type Device struct {
	ID       ident.DeviceID
	Label    string
	This     bool
	AddedAt  time.Time
	LastSeen time.Time // coarse: the day
	Status   string    // "active" or "revoked" ("suspended" is for later versions)

	// KeepsPhrase is set if the recovery phrase has been stored on the device since the account's creation. Whoever has the
	// device may have the phrase.
	KeepsPhrase bool

	// Awaited is set if the device has not been online since a recent restore of the cluster. It may know of a
	// change of the device list that the cluster has lost. Linking, revoking or renaming a device now would
	// conflict with that change, which only Restore with NoWait repairs. Warn the user before doing so.
	Awaited bool

	// RemovalAt is set from a week before a device is removed for having been offline for longer than KeepDays. It
	// stays in the account if it comes online before then.
	RemovalAt time.Time

	// Outdated is set if the device is known to run a release that this one does not support. Its user should upgrade it.
	Outdated bool
}

// PendingLink is a device that has the recovery phrase and requests to be linked. Code is shown on its
// screen; the user must type it, so user interfaces should not display it.
type PendingLink struct {
	ID      ident.DeviceID
	Code    string
	Label   string
	AskedAt time.Time
}

// DeviceEvent is a change of the account's device list.
type DeviceEvent struct {
	Kind   string // "linked", "recovered", "contested", "revoked"; "deleted": the account
	Device ident.DeviceID
	At     time.Time
	By     *ident.DeviceID // the device that made it; nil if the phrase did, or if it is not known
}

// KeepDays returns for how many days the cluster keeps mail and files, as far as this device knows. A device that
// comes online within that time has missed nothing.
func (c *Client) KeepDays() int { return c.core.KeepDays() }

// Devices returns the account's devices, pending link requests and past changes from local state. Call
// SyncToHeads first for current data.
func (c *Client) Devices(ctx context.Context) (Devices, error) {
	if err := ctx.Err(); err != nil {
		return Devices{}, err
	}
	var out Devices
	me := c.core.Keys.Device()
	now := c.core.Net.Now()
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			status := "active"
			switch {
			case d.ID == me && s.Revoked():
				status = "revoked"
			case d.ID == me:
				d.LastSeen = account.Day(now)
			}
			out.Devices = append(out.Devices, Device{ID: d.ID, Label: naming.Clean(d.Label), This: d.ID == me,
				AddedAt:  d.AddedAt.Time(),
				LastSeen: time.Unix(int64(d.LastSeen)*86_400, 0), Status: status})
		}
		for _, t := range s.Tombstones() {
			out.Devices = append(out.Devices, Device{ID: t.ID, This: t.ID == me, LastSeen: t.At.Time(),
				Status: "revoked"})
		}
	})
	err := c.core.View(func(tx *store.Tx) error {
		awaited, removals := c.devices.Awaited(tx), c.devices.Removals(tx)
		phrase, outdated := c.devices.KeptPhrase(tx), c.docs.OutdatedDevices(tx)
		out.PhraseUnsaved, out.AsksAboutIntruder = phrase.Unsaved(), c.devices.AsksAboutIntruder(tx)
		for i := range out.Devices {
			out.Devices[i].KeepsPhrase = out.Devices[i].ID == phrase.Device
			out.Devices[i].Awaited = slices.Contains(awaited, out.Devices[i].ID)
			out.Devices[i].Outdated = slices.Contains(outdated, out.Devices[i].ID)
			if at, ok := removals[out.Devices[i].ID]; ok {
				out.Devices[i].RemovalAt = at.Time()
			}
		}
		for _, l := range c.devices.PendingLinks(tx) {
			out.Pending = append(out.Pending, pendingLink(l))
		}
		for _, e := range tx.DeviceEvents() {
			out.Events = append(out.Events, deviceEvent(e))
		}
		return nil
	})
	if err != nil {
		return out, err
	}
	backup, err := c.backups.Status()
	if err != nil {
		return out, err
	}
	out.BackupPaused, out.BackupAbandoned = backup.Paused, backup.Abandoned
	out.Leftovers, err = c.leftovers(ctx, out.Devices)
	return out, err
}

func pendingLink(l store.Link) PendingLink {
	return PendingLink{ID: l.Device, Code: l.Code, Label: naming.Clean(l.Label), AskedAt: l.AskedAt.Time()}
}

func deviceEvent(e store.DeviceEvent) DeviceEvent {
	return DeviceEvent{Kind: e.Kind, Device: e.Device, At: e.At.Time(), By: e.By}
}

// ApproveDevice links the device whose screen shows code, by starting a generation that includes it. If another
// device changes the account at the same time, it retries. It needs Run.
//
// Errors: Invalid (malformed code), NotFound (no pending request has it), Denied (this device was revoked),
// Unavailable.
func (c *Client) ApproveDevice(ctx context.Context, code string) (Device, error) {
	id, err := c.devices.Approve(ctx, code)
	if err != nil {
		return Device{}, err
	}
	return c.deviceNow(id), nil
}

// Resume makes this copy of a profile the active one, as for a backup whose original is lost. If the other
// copy still runs, it stops writing and reports that. Resume has no effect on a profile that was never
// copied. It may be called while the client runs.
func (c *Client) Resume() error { return c.core.TakeOverDevice() }

// WaitAlone checks with the cluster that no copy of this profile, such as a restored backup of its directory, has taken over as
// this device. Only one copy can be the device, and the client makes this check itself before it first writes to the cluster.
// Call WaitAlone to learn the result early; see [Account.Copied] and [Client.Resume]. It needs Run. Errors: Denied (a copy has
// taken over), those of WaitOnline.
func (c *Client) WaitAlone(ctx context.Context) error {
	if err := c.WaitOnline(ctx); err != nil {
		return err
	}
	return c.core.EnsureExclusive(ctx)
}

// ResolveDevice finds a device of the account by its ID, a prefix of the ID, or its label. Errors: NotFound,
// Invalid (several match).
func (c *Client) ResolveDevice(ctx context.Context, s string) (Device, error) {
	ds, err := c.Devices(ctx)
	if err != nil {
		return Device{}, err
	}
	var exact, prefixed []Device
	for _, d := range ds.Devices {
		if d.Status != "active" {
			continue
		}
		if id := pasted.ID(s); d.ID.String() == id || strings.EqualFold(d.Label, s) {
			exact = append(exact, d)
		} else if len(id) >= 4 && strings.HasPrefix(d.ID.String(), id) {
			prefixed = append(prefixed, d)
		}
	}
	for _, found := range [][]Device{exact, prefixed} {
		switch len(found) {
		case 0:
		case 1:
			return found[0], nil
		default:
			ids := make([]string, len(found))
			for i, d := range found {
				ids[i] = d.ID.String()
			}
			return Device{}, fault.New(fault.Invalid, "find device", "%q matches %d devices: use the ID: %s",
				s,
				len(found), strings.Join(ids, ", "))
		}
	}
	return Device{}, fault.New(fault.NotFound, "find device", "no device of the account is called %q", s)
}

// DeviceHandle provides operations on one device of the account.
type DeviceHandle struct {
	c  *Client
	id ident.DeviceID
}

// Device returns a handle for id without checking that the device exists.
func (c *Client) Device(id ident.DeviceID) DeviceHandle { return DeviceHandle{c, id} }

// SendHistory sends this device's history to the device in the background, or lets a running transfer
// continue. It needs Run. Errors: Invalid (this device), NotFound (no such device), Denied (this device was
// revoked).
func (h DeviceHandle) SendHistory(ctx context.Context) error {
	if err := h.c.histories.Send(ctx, h.id); err != nil {
		return err
	}
	h.c.backups.Share(ctx)
	return nil
}

// Rename changes the device's label on all devices. It needs Run. Errors: Invalid (the label), NotFound,
// Denied (this device was revoked), Unavailable.
func (h DeviceHandle) Rename(ctx context.Context, label string) (Device, error) {
	if err := h.c.devices.Rename(ctx, h.id, label); err != nil {
		return Device{}, err
	}
	return h.c.deviceNow(h.id), nil
}

// Revoke starts a generation without the device and replaces the documents' data key, so that the device can
// neither fetch nor decrypt new data. Contacts are not alerted. Groups follow when one of their admins is online:
// see Group.Exposed. It needs Run.
//
// Errors: Invalid (this device), NotFound (no such device), Denied (this device was revoked), Unavailable.
func (h DeviceHandle) Revoke(ctx context.Context) error {
	defer h.c.names.ReplaceKeys(ctx)
	return h.c.devices.Revoke(ctx, h.id)
}

// Expel uses the recovery phrase, which outranks the account's keys, to revoke a lost or stolen device. If
// the thief has already revoked this device, Expel recovers the account for this device alone.
// Contacts see a recovery. The device's scheduled messages and recent verifications are
// undone: see [Leftover]. When it returns, as after Revoke, the nodes refuse the device's keys. It needs Run.
//
// Errors: Invalid (a mistyped phrase, or this device), Denied (another account's phrase), NotFound (no such
// device), Unavailable.
func (h DeviceHandle) Expel(ctx context.Context, words string) error {
	defer h.c.names.ReplaceKeys(ctx)
	return h.c.devices.Expel(ctx, h.id, words)
}
