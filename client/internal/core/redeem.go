package core

import (
	"context"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Redeem presents an invitation for the account of this device. If the account has removed a device, which still has its admission
// key, the same request lists the remaining ones. Errors: those of Enroll.
func (c *Core) Redeem(ctx context.Context, op string, l *admission.Link) error {
	if !c.listsOnAdmission(ctx) {
		return c.Enroll(ctx, op, l.Redeem(c.Identity().Key))
	}
	var shared, own private.SigningKey
	var devices []admission.Key
	var listedAt unixms.Time
	c.Keys.Read(func(s *account.State) {
		shared, own = s.AdmissionKey(), s.DeviceKey()
		if cert, ok := s.Cert(); ok && s.HasRemoved() {
			listedAt = cert.Created
			for _, d := range s.Devices() {
				devices = append(devices, d.Key())
			}
		}
	})
	err := c.Enroll(ctx, op, l.RedeemListing(shared, shared.Public(), devices, listedAt))
	// Contacts know the device's key, so it signs only once the account has retired the other.
	if fault.HasReason(err, reason.DeviceRemoved) {
		return c.Enroll(ctx, op, l.RedeemListing(own, shared.Public(), devices, listedAt))
	}
	return err
}

// listsOnAdmission reports whether the cluster takes admission.RedeemListing. An open one is told no devices.
func (c *Core) listsOnAdmission(ctx context.Context) bool {
	if c.Net.Directory() == nil {
		ctx, cancel := stall.WithTimeout(ctx, enrollPatience+2*c.ProxyTime())
		defer cancel()
		if err := c.Net.Probe(ctx); err != nil { // it awaits the first directory; Enroll reports an outage
			c.Log.Debug("directory not fetched", "error", err)
		}
	}
	d := c.Net.Directory()
	return d != nil && d.Params.InviteOnly() && d.Protocol() >= directory.RightsProtocol
}
