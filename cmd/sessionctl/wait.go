package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/retry"
)

// clusterTimeout is the default timeout of "wait cluster". Containers take a while to start.
const clusterTimeout = time.Minute

func (a *app) waitCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "wait",
		Short:   "Wait for the cluster or for a message, for scripts",
		GroupID: "network",
		Example: `  sessionctl wait cluster --timeout 1m
  sessionctl wait message 3f9a2c1b --for delivered`,
	}
	c.AddCommand(&cobra.Command{
		Use:   "cluster",
		Short: "Wait until the cluster answers and your mailbox is available",
		Long: `wait cluster waits for a complete, signed directory, and then until a majority of the
replicas of the profile's mailbox serves. Without a profile in that cluster, or if the profile
needs a password that was not given, it waits for all swarms instead. A cluster that requires
invitations does not allow that, so only its directory is checked.

Without a daemon, it holds the profile for some seconds at a time.`,
		Example: "  sessionctl wait cluster --cluster out/cluster.json --timeout 1m",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.UntilStalled(cmd.Context(), clusterTimeout)
			defer cancel()
			return a.waitCluster(ctx)
		},
	})
	var r sessionapi.WaitMessageRequest
	message := bind(a, &cobra.Command{
		Use: "message ID --for stored|delivered|read",
		Example: `  sessionctl wait message last --for delivered
  sessionctl wait message 3f9a2c1b --for stored --json`,
		Args: exactly("ID"),
	}, (*service.Service).WaitMessage, withArgs(&r, &r.ID),
		func(w io.Writer, st render.Style, r client.Receipt) { view.WriteSent(w, st, r, r.Conversation, false) })
	message.Flags().StringVar(&r.For, "for", "stored", "`STATE`: stored, delivered or read")
	c.AddCommand(message)
	return c
}

func (a *app) waitCluster(ctx context.Context) error {
	cf, err := a.ClusterFile(ctx)
	if err != nil {
		return err
	}
	stop := a.Waiting("waiting for the cluster")
	d, err := a.WaitCluster(ctx, cf)
	stop()
	if err != nil {
		return &cli.Error{What: "wait cluster", Cause: err, Try: []string{"sessionctl context list",
			"swarmd dev   # start one on this machine"}}
	}
	stop = a.Waiting("waiting for the mailboxes")
	checked, err := a.waitMailboxes(ctx, cf, d)
	stop()
	if err != nil {
		return cli.Fail("wait cluster", err, "swarmd status   # on a node; shows what to repair")
	}
	doc := sessionapi.Cluster{Cluster: cf.Name, ClusterID: cf.ID.String(), Version: d.Version,
		Nodes: len(d.Nodes), Swarms: len(d.Swarms)}
	return a.Answer("cluster", doc, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "%s cluster %s answers: %d nodes, %d swarms; %s\n", st.Green("✓"),
			render.Printable(cf.Name),
			doc.Nodes, doc.Swarms, checked)
	})
}

// mailboxPoll is the pause between two checks of the profile's mailbox.
const mailboxPoll = time.Second

// waitMailboxes waits for the profile's mailbox or else for all swarms, and says what it has checked.
func (a *app) waitMailboxes(ctx context.Context, cf *directory.ClusterFile, d *directory.Directory) (string, error) {
	var problem error
	for first := true; ; first = false {
		m, ok := a.ownMailbox(ctx, cf, d)
		if !ok && first && ctx.Err() == nil { // later, another command may have the profile for a while
			break
		}
		if m.Available {
			return "your mailbox is available", nil
		}
		if m.Problem != "" {
			problem = errors.New(m.Problem)
		}
		if retry.Sleep(ctx, mailboxPoll) != nil {
			return "", errors.Join(ctx.Err(), cmp.Or(problem, errors.New("too few replicas of your mailbox have answered")))
		}
	}
	if d.Params.InviteOnly() {
		return "mailboxes are not checked without an account", nil
	}
	return "all mailboxes are available", a.WaitSwarms(ctx, cf)
}

// ownMailbox checks the profile's mailbox, in the process that holds the profile if there is one. It returns false if the
// profile cannot check it in the given cluster.
func (a *app) ownMailbox(ctx context.Context, cf *directory.ClusterFile, d *directory.Directory) (sessionapi.Mailbox, bool) {
	if conn := a.DialHost(ctx); conn != nil {
		defer conn.Close()
		if a.daemonIsElsewhere(ctx, d) {
			return sessionapi.Mailbox{}, false
		}
		return mailboxOfHost(ctx, conn, d)
	}
	m, ok := a.svc.CheckMailbox(ctx, cf.ID)
	return sessionapi.MailboxOf(m), ok
}

// daemonIsElsewhere reports whether a daemon holds the profile and knows of no mailbox in d. It answers without a network.
func (a *app) daemonIsElsewhere(ctx context.Context, d *directory.Directory) bool {
	conn := a.DialHost(ctx)
	if conn == nil {
		return false
	}
	defer conn.Close()
	var status sessionapi.DaemonStatus
	result, err := daemon.Call(ctx, conn, "daemon.status", sessionapi.NoParams{})
	return err == nil && json.Unmarshal(result, &status) == nil && !isIn(status.Mailbox, d)
}

// mailboxOfHost is ownMailbox for a profile that the process at conn holds.
func mailboxOfHost(ctx context.Context, conn net.Conn, d *directory.Directory) (sessionapi.Mailbox, bool) {
	result, err := daemon.Call(ctx, conn, "net.status", sessionapi.NoParams{})
	if err != nil {
		exit := cli.Describe(err).Exit
		return sessionapi.Mailbox{}, exit == cli.ExitNetwork || exit == cli.ExitTimeout // no replica may be left to answer
	}
	var status sessionapi.NetStatus
	if json.Unmarshal(result, &status) != nil || !isIn(status.Mailbox, d) {
		return sessionapi.Mailbox{}, false
	}
	return status.Mailbox, true
}

// isIn reports whether a mailbox has a replica in d.
func isIn(m sessionapi.Mailbox, d *directory.Directory) bool {
	return slices.ContainsFunc(m.Replicas, func(r sessionapi.Replica) bool {
		return slices.ContainsFunc(d.Nodes, func(n directory.Node) bool { return n.ID.String() == r.ID })
	})
}
