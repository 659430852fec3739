package devices

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// PendingLinks returns the requests that can still be granted.
func (c *Manager) PendingLinks(tx *store.Tx) (out []store.Link) {
	oldest := unixms.Of(c.core.Net.Now().Add(-c.core.Keep()))
	for _, l := range tx.Links() {
		if l.AskedAt >= oldest {
			out = append(out, l)
		}
	}
	return out
}

// RecordChanges adds the device events that the current device group implies and the store lacks, which also
// repairs a crash between the two writes. by, if not nil, is the adoption that caused them and names their
// author.
func (c *Manager) RecordChanges(tx *store.Tx, fx *core.Effects, by *account.Adoption) {
	var devices []account.Device
	var tombs []account.Tombstone
	c.core.Keys.Read(func(s *account.State) { devices, tombs = s.Devices(), s.Tombstones() })
	if by != nil && by.Renamed {
		fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"})
	}
	known := map[ident.DeviceID]bool{}
	for _, e := range tx.DeviceEvents() {
		known[e.Device] = known[e.Device] || e.Kind == "linked"
	}
	for _, d := range devices {
		tx.DropLink(d.ID)
		if known[d.ID] {
			continue
		}
		e := store.DeviceEvent{Kind: "linked", Device: d.ID, At: d.AddedAt}
		if by != nil && by.By != d.ID && slices.ContainsFunc(by.Added,
			func(a account.Device) bool { return a.ID == d.ID }) {
			e.By = &by.By
		}
		core.NoteDevice(tx, fx, e)
	}
	for _, t := range tombs {
		tx.DropLink(t.ID)
		metaWarned.For(t.ID.String()).Drop(tx)
		who := t.By
		e := store.DeviceEvent{Kind: "revoked", Device: t.ID, At: t.At}
		if who != (ident.DeviceID{}) {
			e.By = &who
		}
		if !core.NoteDevice(tx, fx, e) {
			continue
		}
		switch me := c.core.Keys.Device(); {
		case t.ID == me:
		case t.By == me || by != nil && by.By == me:
			c.groups.DeviceRevoked(tx)
		default:
			c.groups.DeviceRevokedElsewhere(tx)
		}
	}
}

// HandleLinkRequest stores a link request, unless the device is or was part of the account.
func (c *Manager) HandleLinkRequest(tx *store.Tx, fx *core.Effects, l *account.LinkRequest) {
	known := false
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			known = known || d.ID == l.Device
		}
		for _, t := range s.Tombstones() {
			known = known || t.ID == l.Device
		}
	})
	if known {
		return
	}
	row := store.Link{Device: l.Device, Code: l.Code, Label: l.Label, AskedAt: l.AskedAt, Request: l.Bytes()}
	tx.AddLink(row)
	fx.Emit(core.Event{Kind: core.EventLink, Link: &row})
}

func (c *Manager) findLink(code string) (req *account.LinkRequest, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		for _, l := range c.PendingLinks(tx) {
			if l.Code == code {
				var err error
				req, err = account.DecodeLinkRequest(c.core.Me, l.Request)
				return err
			}
		}
		return fault.New(fault.NotFound, "approve device", "no pending request has code %s", code).
			Because(reason.NoWaitingDevice)
	})
	return req, err
}

// Approve implements client.Client.ApproveDevice.
func (c *Manager) Approve(ctx context.Context, code string) (id ident.DeviceID, err error) {
	code, err = account.ParseCode(code)
	if err != nil {
		return id, err
	}
	if err := c.Hooks.SyncAll(ctx); err != nil {
		return id, err
	}
	req, err := c.findLink(code)
	if err != nil {
		return id, err
	}
	unlock, err := c.lockLinks(ctx)
	if err != nil {
		return id, err
	}
	defer unlock()
	if err := c.prepareLink(ctx, req.Device, ""); err != nil {
		return id, err
	}
	if err := c.Rotate(ctx, account.Rotation{Add: []*account.LinkRequest{req}}, func(s *account.State) bool {
		_, in := core.FindDevice(s, req.Device)
		return in
	}); err != nil {
		return id, err
	}
	c.tryProvision(ctx, req.Device)
	c.flushAfterLink(ctx)
	return req.Device, nil
}
