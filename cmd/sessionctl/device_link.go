package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const deviceLinkEffect = "A device link adds this device to the account of whoever made the link, who can then " +
	"read everything that is written here."

// refuseDeviceLink returns an error if a text that should lead to a cluster is a device link.
func (a *app) refuseDeviceLink(text string) error {
	if !client.IsDeviceLink(text) {
		return nil
	}
	return &cli.Error{What: "this is a device link, not an invitation", Code: "KEY-110", Exit: cli.ExitDenied,
		List: []string{deviceLinkEffect, "If somebody sent it to you, do not use it, and ask for an invitation.",
			"If you made it yourself, pass it to \"" + a.Self() + " device link\"."}}
}

// join runs on the new device of "device link". link is the device link that it has scanned, or "".
func (a *app) join(cmd *cobra.Command, link string) error {
	if link != "" {
		if err := a.Permit(deviceLinkEffect + " Did you make it yourself, on another device of yours?"); err != nil {
			return err
		}
	}
	cfg, err := a.ConfigFor(cmd.Context(), link)
	if err != nil {
		return err
	}
	ctx, cancel := a.UntilStalled(cmd.Context(), restoreTimeout)
	defer cancel()
	stop := func() {}
	defer func() { stop() }()
	asked := false // until then it waits only for the cluster
	o := client.JoinOptions{OnInvite: func(invite string, device ident.DeviceID) {
		asked = true
		if a.JSON {
			_ = cli.WriteJSON(a.Err, "device.invite",
				sessionapi.DeviceInvite{Invite: invite, DeviceID: device.String()})
			return
		}
		if bold := render.StyleFor(a.Err).Bold; link != "" {
			fmt.Fprintf(a.Err, "Confirm this code on the other device: %s\n", bold(client.InvitationCode(invite)))
		} else {
			cli.WriteQR(a.Err, invite)
			fmt.Fprintf(a.Err, "%s\n", bold(invite))
			a.Say("On a device that is in the account: sessionctl device link %s", invite)
		}
		stop = a.Waiting("waiting for a device of the account")
	}}
	err = a.svc.JoinAccount(ctx, cfg, o)
	stop()
	if link != "" && errors.Is(err, context.Canceled) {
		return cli.Fail("device link: this device was not linked", err)
	}
	if !asked && errors.Is(err, context.DeadlineExceeded) {
		return session.NetworkError("device link", err, a.NetworkHints()...)
	}
	if link != "" && errors.Is(err, context.DeadlineExceeded) {
		return cli.Fail("device link: the other device has not confirmed the code yet", err,
			a.Self()+" device link "+render.Quote(link)+"   # continues")
	}
	if err != nil {
		return a.joinError(err)
	}
	acc := a.Client.Account()
	err = a.Answer("device.joined",
		sessionapi.DeviceJoined{AccountID: acc.ID.String(), DeviceID: acc.Device.String(), Name: acc.Name},
		func(w io.Writer, st render.Style) {
			fmt.Fprintf(w, "%s this device is now linked to %s %s\n", st.Green("✓"), render.Printable(acc.Name),
				st.Bold(acc.ID.String()))
			a.Next("%s contact list", a.Self())
		})
	a.svc.AwaitHistory(cmd.Context())
	return err
}

func (a *app) joinError(err error) error {
	again := a.Self() + " device link"
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &cli.Error{What: "device link: no device has accepted the invitation yet", Cause: err,
			Try: []string{again + "   # continues with the same invitation"}}
	case errors.Is(err, fault.Exists) && !client.IsBusy(err):
		return cli.Fail("device link: profile "+a.Profile+" already has an account", err,
			a.Other()+" device link   # a new device; enter its invitation on this one")
	case errors.Is(err, fault.Denied):
		return cli.Fail("device link", err, a.Other()+" device link")
	}
	return a.createError(err)
}
