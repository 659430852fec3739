package main

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// A unit or a launcher lacks the variables of the shell that installs it, so their proxy is stored in the profile first.

// keepProxyName is the command that does so. As a command of its own, it is forwarded to a process that holds the profile.
const keepProxyName = "__keep-proxy"

func (a *app) keepProxyCommand() *cobra.Command {
	return &cobra.Command{Use: keepProxyName, Short: "Store the proxy of the environment in the profile", Hidden: true, Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			kept, err := a.svc.KeepProxy(cmd.Context(), proxy.FromEnv(a.getenv))
			a.sayKeptProxy(kept)
			return err
		}}
}

// sayKeptProxy tells the user of the profile's proxy, which can be "", unless a flag has named it.
func (a *app) sayKeptProxy(kept string) {
	if kept != "" && a.Proxy == "" {
		a.Say("The profile keeps the proxy %s. To remove it: %s settings set proxy off", kept, a.Self())
	}
}

// keepProxy precedes the command what, which installs a unit or a launcher.
func (a *app) keepProxy(ctx context.Context, what string) error {
	through := proxy.FromEnv(a.getenv)
	switch _, err := os.Stat(a.ProfileDir()); {
	case a.Proxy != "" && a.Proxy != proxy.Off:
		return cli.Usage("%s does not keep --proxy; set the setting \"proxy\" instead", what)
	case a.Proxy == proxy.Off || through == nil:
		return nil
	case errors.Is(err, os.ErrNotExist):
		e := cli.Usage("%s: there is no profile yet that could keep the proxy %s", what, through)
		e.Try = []string{a.Self() + " desktop   # creates the account through the proxy", a.Self() + " --proxy off " + what}
		return e
	}
	args := []string{keepProxyName, "--home", a.Home, "--profile", a.Profile}
	if a.passwordFile != "" {
		args = append(args, "--password-file", a.passwordFile)
	}
	if a.NoInput || a.JSON {
		args = append(args, "--no-input")
	}
	keeper := newApp(a.In, io.Discard, a.Err)
	keeper.getenv = a.getenv
	if code := keeper.run(ctx, args); code != 0 {
		return &cli.Error{What: what + ": nothing was installed, because it would connect without the proxy", Exit: code}
	}
	return nil
}
