package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/ident"
)

// among lists the candidates for a name, from the local store.
type among func(*client.Client, context.Context) ([]client.NamedPeer, error)

// complete returns the names with the given prefix, without using the network.
func (a *app) complete(from among, begin string) ([]string, cobra.ShellCompDirective) {
	return a.completeWith(func(ctx context.Context, c *client.Client) []string {
		all, _ := from(c, ctx)
		return refs.Completions(all, begin)
	})
}

// completeWith returns what list finds in the profile, also if another process holds that.
func (a *app) completeWith(list func(context.Context, *client.Client) []string) ([]string, cobra.ShellCompDirective) {
	if a.applyDefaults() != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	a.Timeout = time.Second / 10 // a completion must not wait for the lock
	a.NoInput = true             // nor prompt
	ctx := context.Background()  // cobra gives completions no context
	if names, ok := a.completeInHost(ctx); ok {
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := a.Open(ctx)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return list(ctx, c), cobra.ShellCompDirectiveNoFileComp
}

// completeInHost forwards the request for completion to the process that holds the profile, if there is one.
func (a *app) completeInHost(ctx context.Context) (names []string, ok bool) {
	if a.Forwarded {
		return nil, false
	}
	soon, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	conn := a.DialHost(soon)
	if conn == nil {
		return nil, false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	var out []byte
	caller := daemon.Caller{Err: func([]byte) error { return nil }, Out: func(b []byte) error {
		out = append(out, b...)
		return nil
	}}
	_, _ = caller.Run(ctx, conn, sessionapi.CommandLine{Args: a.args}) // on an error there are no completions
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[:len(lines)-1], true // the last line is cobra's directive
}

// completePeers completes names of contacts and groups.
func (a *app) completePeers(_ *cobra.Command, _ []string, begin string) ([]string, cobra.ShellCompDirective) {
	return withMe(a.complete((*client.Client).Peers, begin))
}

// completeAccounts completes names of contacts.
func (a *app) completeAccounts(_ *cobra.Command, _ []string, begin string) ([]string,
	cobra.ShellCompDirective) {
	return withMe(a.complete((*client.Client).People, begin))
}

func withMe(names []string, d cobra.ShellCompDirective) ([]string, cobra.ShellCompDirective) {
	if slices.Contains(names, "me") {
		return names, d
	}
	return append(names, "me"), d // the shell filters by prefix
}

// completeRequests completes the names of the senders of requests.
func (a *app) completeRequests(_ *cobra.Command, _ []string, begin string) ([]string,
	cobra.ShellCompDirective) {
	return a.complete(func(c *client.Client, ctx context.Context) ([]client.NamedPeer, error) {
		all, err := c.Strangers(ctx)
		return slices.DeleteFunc(all, isGroup), err
	}, begin)
}

// completeInvitations completes names of groups that invite this account.
func (a *app) completeInvitations(_ *cobra.Command, args []string, begin string) ([]string,
	cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return a.complete(groupsOf((*client.Client).Strangers), begin)
}

// completeGroups completes the names of groups, and then those of contacts.
func (a *app) completeGroups(_ *cobra.Command, args []string, begin string) ([]string,
	cobra.ShellCompDirective) {
	if len(args) == 0 {
		return a.complete(groupsOf((*client.Client).Peers), begin)
	}
	return a.complete((*client.Client).People, begin)
}

func groupsOf(from among) among {
	return func(c *client.Client, ctx context.Context) ([]client.NamedPeer, error) {
		all, err := from(c, ctx)
		return slices.DeleteFunc(all, func(p client.NamedPeer) bool { return !isGroup(p) }), err
	}
}

func isGroup(p client.NamedPeer) bool {
	_, ok := p.ID.(ident.GroupID)
	return ok
}

// completeDevices completes a first argument with the account's active devices: the other ones, or with this one all. A label that
// does not identify its device is replaced by the ID.
func (a *app) completeDevices(withThis bool) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.completeWith(func(ctx context.Context, c *client.Client) (names []string) {
			all, _ := c.Devices(ctx)
			for _, d := range all.Devices {
				if d.Status != "active" || d.This && !withThis {
					continue
				}
				if found, err := c.ResolveDevice(ctx, d.Label); err == nil && found.ID == d.ID && d.Label != "" {
					names = append(names, d.Label)
				} else {
					names = append(names, d.ID.String()+"\t"+d.Label)
				}
			}
			return names
		})
	}
}

// completeContexts completes names of clusters.
func (a *app) completeContexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	if a.applyDefaults() != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := clictx.Load(a.Home)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return c.Names(), cobra.ShellCompDirectiveDefault
}

// completeProfiles completes names of profiles.
func (a *app) completeProfiles(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	if a.applyDefaults() != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return a.ProfileNames(), cobra.ShellCompDirectiveNoFileComp
}
