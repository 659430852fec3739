package client

import (
	"context"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// currentLink returns the cluster's link with the nodes of the newest known directory.
func (c *Client) currentLink() directory.Link {
	return c.ClusterFile().Current(c.core.Net.Directory(), c.newHost()).Link()
}

// ClusterLink returns the link with which another device, also a browser, finds the account's cluster.
func (c *Client) ClusterLink() string { return c.currentLink().String() }

// WebLink returns a link in the form https://HOST/#LINK, which opens the cluster's web app, or "" if the cluster has
// none. Every function that takes a link accepts both forms.
func (c *Client) WebLink(link string) string {
	return directory.WebLink(c.currentLink().AppURL(), link)
}

// IsDeviceLink reports whether s claims to be a link from [Client.NewDeviceLink].
func IsDeviceLink(s string) bool { return account.IsPairing(s) }

// NewDeviceLink returns a link for a new device to scan, so that nobody has to copy that device's invitation. The new
// device passes it to [Config.WithLink] and calls [Join]; this one calls [Client.AwaitDevice]. The link alone gives no
// access to the account. It needs Run. Errors: Denied (this device was revoked), Limited, Unavailable.
func (c *Client) NewDeviceLink(ctx context.Context) (string, error) {
	if err := c.core.Keys.CheckActive("create device link"); err != nil {
		return "", err
	}
	if err := c.WaitOnline(ctx); err != nil {
		return "", err
	}
	p, err := c.devices.NewPairing(ctx, c.currentLink())
	if err != nil {
		return "", err
	}
	return p.Text(), nil
}

// WaitingDevice is a device that has opened a device link.
type WaitingDevice struct {
	Label      string
	Invitation string // for LinkDevice
	Code       string // as [InvitationCode] gives it on that device
}

// AwaitDevice waits until a device has opened a link from NewDeviceLink. That can be anyone who saw the link: call
// [Client.LinkDevice] only after the user has compared the code with the new device's screen. It needs Run. Errors:
// Invalid (a malformed link), Corrupt, Unavailable (ctx ended).
func (c *Client) AwaitDevice(ctx context.Context, link string) (WaitingDevice, error) {
	p, err := account.ParsePairing(link)
	if err != nil {
		return WaitingDevice{}, err
	}
	invite, offer, err := c.devices.AwaitOffer(ctx, p)
	if err != nil {
		return WaitingDevice{}, err
	}
	return WaitingDevice{Label: naming.Clean(offer.Label), Invitation: invite.String(), Code: invite.Code()}, nil
}

// InvitationCode returns the code of a new device's invitation, which the user compares with that of AwaitDevice, or
// "" for a malformed invitation.
func InvitationCode(invitation string) string {
	i, err := account.ParseInvite(invitation)
	if err != nil {
		return ""
	}
	return i.Code()
}
