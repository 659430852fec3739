package docsync

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ReleaseUnstated reports whether StateRelease has work.
func (c *Syncer) ReleaseUnstated(tx *store.Tx) bool {
	if !c.core.Keys.ManyDevices() {
		return false
	}
	me := c.core.Keys.Device()
	stated := c.core.Docs(tx).Number(devicesync.DeviceSpeaks, string(me[:]))
	proof, _ := c.core.Docs(tx).Get(devicesync.DeviceRenews, string(me[:]))
	return stated != uint64(directory.CurrentProtocol) || !bytes.Equal(proof, c.renewalProof())
}

func (c *Syncer) renewalProof() (proof []byte) {
	c.core.Keys.Read(func(s *account.State) { proof = s.RenewalProof() })
	return proof
}

// StateRelease tells the account's other devices the protocol of this one, and that it understands renewals of the data key.
func (c *Syncer) StateRelease(context.Context) error {
	me, proof := c.core.Keys.Device(), c.renewalProof()
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		docs, now := c.core.Docs(tx), unixms.Of(fx.Now)
		return errors.Join(
			docs.Set(now, devicesync.DeviceRenews, string(me[:]), proof),
			docs.Set(now, devicesync.DeviceSpeaks, string(me[:]), devicesync.Uint(uint64(directory.CurrentProtocol))),
			c.core.SaveDocuments(tx))
	})
}

// OutdatedDevices returns the account's devices that are known to run a release before directory.OldestRelease.
func (c *Syncer) OutdatedDevices(tx *store.Tx) (outdated []ident.DeviceID) {
	var devices []account.Device
	c.core.Keys.Read(func(s *account.State) { devices = s.Devices() })
	var lastLink uint32
	for _, d := range devices {
		lastLink = max(lastLink, d.AddedAt.Day())
	}
	renewing := c.core.RenewingDevices(tx)
	for _, d := range devices {
		raw, _ := c.core.Docs(tx).Get(devicesync.DeviceSpeaks, string(d.ID[:]))
		stated := devicesync.AsUint(raw)
		tooLow := stated != 0 && stated < uint64(directory.OldestProtocol)
		// A device states nothing until it has been online with a sibling.
		silent := !slices.Contains(renewing, d.ID) && d.LastSeen > lastLink
		if tooLow || silent {
			outdated = append(outdated, d.ID)
		}
	}
	return outdated
}
