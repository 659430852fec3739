package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) nameCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "name", Short: "Claim and look up usernames", GroupID: "people",
		Long: `A username lets people write to @alice instead of your account ID. It has 3 to 32 of the
characters a-z, 0-9, _ and -. It is free, and your devices renew it; it lapses after a year in which none of
them was online.`,
		Example: `  sessionctl name claim alice
  sessionctl send @bob "hello"`,
	}
	var claim sessionapi.ClaimRequest
	claimCommand := bind(a, &cobra.Command{
		Use: "claim NAME [--hidden]", Args: exactly("NAME"), Example: "  sessionctl name claim alice",
		Long: `claim takes a free username, which costs a few seconds of computing. It also accepts a name that was
offered to you, and cancels a transfer of your own. The people you write to see your first username unless you
give --hidden.`,
	}, (*service.Service).ClaimName, withArgs(&claim, &claim.Name), writeSummary)
	claimCommand.Flags().BoolVar(&claim.Hidden, "hidden", false,
		"do not show the name to the people you write to")
	var lookup sessionapi.LookupRequest
	lookupCommand := bind(a, &cobra.Command{
		Use: "lookup NAME [--pin ID]", Args: exactly("NAME"), Example: "  sessionctl name lookup bob --json",
		Long: `lookup shows the current holder of a username. Other commands pin a name to its holder when you first
use it, and stop if it has changed hands since. --pin accepts the new holder.`,
	}, (*service.Service).LookUpName, withArgs(&lookup, &lookup.Name),
		func(w io.Writer, st render.Style, r sessionapi.UsernameRecord) {
			fmt.Fprintf(w, "@%s %s\n", r.Name, st.Bold(r.AccountID))
		})
	lookupCommand.Flags().StringVar(&lookup.Pin, "pin", "", "use the name for its holder, whose `ID` this is")
	var transfer sessionapi.TransferRequest
	c.AddCommand(claimCommand, lookupCommand,
		bind(a, listCommand("name"), (*service.Service).ListNames, noParams, a.writeNames),
		bind(a, &cobra.Command{Use: "release NAME", Args: exactly("NAME"),
			Example: "  sessionctl name release alice"}, (*service.Service).ReleaseName, nameArg,
			writeSummary),
		bind(a, &cobra.Command{Use: "transfer NAME PEER", Args: exactly("NAME", "PEER"),
			Long:    `transfer offers a username to PEER, who accepts it with "name claim". Until then it is yours.`,
			Example: "  sessionctl name transfer support bob"},
			(*service.Service).TransferName, withArgs(&transfer, &transfer.Name, &transfer.Peer),
			writeSummary),
		bind(a, &cobra.Command{Use: "show NAME", Args: exactly("NAME"),
			Example: "  sessionctl name show alice"},
			(*service.Service).ShowName, nameArg, writeSummary),
		bind(a, &cobra.Command{Use: "hide", Args: exactly(), Example: "  sessionctl name hide"},
			(*service.Service).HideName, noParams, writeSummary))
	return c
}

func (a *app) writeNames(w io.Writer, _ render.Style, all sessionapi.Usernames) {
	if len(all.Names) == 0 {
		fmt.Fprintf(w, "no usernames; take one with: %s name claim NAME\n", a.Self())
		return
	}
	t := render.NewTable("NAME", "VALID UNTIL", "STATUS")
	for _, u := range all.Names {
		until, status := time.Time(u.Until).In(a.zone).Format(time.DateOnly), "hidden"
		switch {
		case u.State == "offered":
			until, status = "", "offered by "+u.Peer+"; claim it to accept"
		case u.State == "lost" && u.Peer == "":
			until, status = "", "LOST: it leads to no account"
		case u.State == "lost":
			until, status = "", "LOST: it leads to "+u.Peer
		case u.State == "transferring":
			status = "offered to " + u.Peer
		case u.Shown:
			status = "shown"
		}
		t.Row("@"+u.Name, until, status)
	}
	t.Write(w)
}

// offerUsername is the step of the guided setup that claims a username. A failure does not end the setup.
func (a *app) offerUsername(ctx context.Context, ask *asker) error {
	for {
		name, err := ask.line(ctx, "\nChoose a username, so that people can write to @you. Enter skips this")
		if err != nil || name == "" {
			return err
		}
		claimed, err := a.svc.ClaimName(ctx, sessionapi.ClaimRequest{Name: name})
		if err == nil {
			a.Say("%s.", claimed.Summary)
			return nil
		}
		cli.Report(a.Err, false, err)
	}
}
