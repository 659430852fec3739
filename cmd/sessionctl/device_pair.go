package main

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// pair runs "device link --qr" on a device of the account. It returns the invitation of the device that has opened
// the link, if the user confirms its code.
func (a *app) pair(cmd *cobra.Command) (invitation string, err error) {
	link, err := a.svc.NewDeviceLink(cmd.Context())
	if err != nil {
		return "", err
	}
	web := a.svc.WebLink(link)
	if a.JSON {
		_ = cli.WriteJSON(a.Err, "device.pairing", sessionapi.DevicePairing{Link: link, WebLink: web})
	} else {
		cli.WriteQR(a.Err, cmp.Or(web, link))
		fmt.Fprintln(a.Err, cmp.Or(web, link))
		if web != "" {
			a.Say("Scan the code with the phone's camera.")
		}
		a.Say("On a computer: sessionctl device link LINK")
	}
	ctx, cancel := a.UntilStalled(cmd.Context(), restoreTimeout)
	defer cancel()
	found, err := a.svc.AwaitDevice(ctx, link)
	if err != nil {
		return "", err
	}
	err = a.Permit(fmt.Sprintf("%s asks for full access to the account. Does it show the code %s?",
		render.Printable(found.Label), found.Code))
	if e, ok := errors.AsType[*cli.Error](err); ok && e.Exit == cli.ExitUsage { // it cannot prompt
		e.Try = []string{a.Self() + " device link " + found.Invitation + "   # if the code is the same"}
	}
	return found.Invitation, err
}
