package client

import (
	"context"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

// Devices is the account's device list as this device knows it.
type Devices struct {
	Devices []Device
	Pending []PendingLink
	Events  []DeviceEvent
}

// Device is one device of the account.
type Device struct {
	ID       ident.DeviceID
	Label    string
	This     bool
	AddedAt  time.Time
	LastSeen time.Time // coarse: the day
	Status   string    // "active" or "revoked" ("suspended" is for later versions)
}

// PendingLink is a device that has the phrase and asks to be let in. Code is what its screen shows; a person
// must type it, so lists for people hide it.
type PendingLink struct {
	ID      ident.DeviceID
	Code    string
	Label   string
	AskedAt time.Time
}

// DeviceEvent is a change of the account's device list.
type DeviceEvent struct {
	Kind   string // "linked", "recovered", "contested", "revoked"
	Device ident.DeviceID
	At     time.Time
	By     *ident.DeviceID // the device that made it; nil if the phrase did, or if it is not known
}

// Devices returns the device list, requests to join and what happened. It needs no network; SyncToHeads first
// makes it current.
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
		for _, l := range c.devices.PendingLinks(tx) {
			out.Pending = append(out.Pending, pendingLink(l))
		}
		for _, e := range tx.DeviceEvents() {
			out.Events = append(out.Events, deviceEvent(e))
		}
		return nil
	})
	return out, err
}

func pendingLink(l store.Link) PendingLink {
	return PendingLink{ID: l.Device, Code: l.Code, Label: naming.Clean(l.Label), AskedAt: l.AskedAt.Time()}
}

func deviceEvent(e store.DeviceEvent) DeviceEvent {
	return DeviceEvent{Kind: e.Kind, Device: e.Device, At: e.At.Time(), By: e.By}
}

// Approve lets in the device whose screen shows code: one atomic batch makes a generation with it. Another
// device that acts at the same time wins or loses the compare-and-set; the loser reads again and goes on. It
// needs Run.
//
// Errors: Invalid (no code), NotFound (no pending request has it), Denied (this device was revoked),
// Unavailable.
func (c *Client) Approve(ctx context.Context, code string) (Device, error) {
	id, err := c.devices.Approve(ctx, code)
	if err != nil {
		return Device{}, err
	}
	return c.deviceNow(id), nil
}

// Resume makes this copy of a profile the device again, whose other copy is in use or was: for a backup whose
// original is gone. If it is not, that one stores nothing any more, and says so. Call it before Run. A
// profile that was never copied stays as it is.
func (c *Client) Resume() error { return c.core.TakeOverDevice() }

// WaitAlone returns once it is certain that no other copy of this profile is in use. It needs Run. Errors:
// Denied (one is), those of WaitOnline.
func (c *Client) WaitAlone(ctx context.Context) error {
	if err := c.WaitOnline(ctx); err != nil {
		return err
	}
	return c.core.EnsureExclusive(ctx)
}

// ResolveDevice finds a device of the account by its ID, the beginning of it, or its label. Errors: NotFound,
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
		if id := ident.PastedID(s); d.ID.String() == id || strings.EqualFold(d.Label, s) {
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

// DeviceHandle is one device of the account to act on.
type DeviceHandle struct {
	c  *Client
	id ident.DeviceID
}

// Device returns the handle of a device, known or not.
func (c *Client) Device(id ident.DeviceID) DeviceHandle { return DeviceHandle{c, id} }

// SendHistory hands everything that this device has to the device, in the background: it needs Run. A history
// that is on its way to it goes on. Errors: Invalid (this device), NotFound (no such device), Denied (this
// device was revoked).
func (h DeviceHandle) SendHistory(ctx context.Context) error { return h.c.histories.Send(ctx, h.id) }

// Rename gives the device another label, on all devices. It needs Run. Errors: Invalid (it is no
// label), NotFound, Denied (this device was revoked), Unavailable.
func (h DeviceHandle) Rename(ctx context.Context, label string) (Device, error) {
	if err := h.c.devices.Rename(ctx, h.id, label); err != nil {
		return Device{}, err
	}
	return h.c.deviceNow(h.id), nil
}

// Revoke makes a generation without the device, and gives the documents a new data key: from then on it can
// neither fetch nor open anything new. Contacts notice nothing. It needs Run.
//
// Errors: Invalid (this device itself), NotFound (no such device), Denied (this device was revoked itself),
// Unavailable.
func (h DeviceHandle) Revoke(ctx context.Context) error {
	return h.c.devices.Revoke(ctx, h.id)
}

// Expel revokes the device that was lost or stolen with the recovery phrase, which outranks whoever holds the
// account's keys. If the thief was faster and this device is out, it recovers the account for this device
// alone. Contacts see it as a recovery. It needs Run; after it the client of a device that was out has to be
// opened again.
//
// Errors: Invalid (a mistyped phrase, or this device itself), Denied (the phrase of another account),
// NotFound (no such device), Unavailable.
func (h DeviceHandle) Expel(ctx context.Context, words string) error {
	return h.c.devices.Expel(ctx, h.id, words)
}
