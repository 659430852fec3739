package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// devContext is the context that swarmd dev makes current.
const devContext = "dev"

// devStart bounds the start of an embedded cluster, which takes a second or two.
const devStart = time.Minute

type devOptions struct {
	nodes, swarms        int
	dataDir, clusterFile string
	latency              time.Duration
	loss                 string
	verbose              bool
	users                []string
	web                  bool
	webDir               string
	webPort              int
}

func (a *app) devCommand() *cobra.Command {
	var o devOptions
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a test cluster in this process",
		Long: `Runs a cluster on free loopback ports in this process, and makes it sessionctl's current
context, "dev". Without --data-dir, all data is deleted on exit.`,
		Example: `  swarmd dev
  swarmd dev --users alice,bob
  swarmd dev --web
  swarmd dev --data-dir ./dev --latency 25ms --loss 1%

  then, in another terminal:
  sessionctl -p alice init --name Alice`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.dev(cmd, o) },
	}
	f := cmd.Flags()
	f.IntVar(&o.nodes, "nodes", 5, "number of nodes, at least 3")
	f.IntVar(&o.swarms, "swarms", 0, "number of swarms; 0 is the larger of 3 and the number of nodes")
	f.StringVar(&o.dataDir, "data-dir", "", "store the cluster in `DIR` and reuse it on the next run")
	f.StringVar(&o.clusterFile, "cluster-file", "", "write the cluster file for clients to `FILE`")
	f.DurationVar(&o.latency, "latency", 0, "delay to add to traffic between nodes")
	f.StringVar(&o.loss, "loss", "0%", "share of packets to drop between nodes")
	f.StringSliceVar(&o.users, "users", nil,
		"create accounts that are each other's contacts, as sessionctl profiles with these `NAMES`: "+
			"alice,bob")
	f.BoolVar(&o.web, "web", false, "also serve the web app on loopback; in a checkout, build it first")
	f.StringVar(&o.webDir, "web-dir", "", "serve the web app in `DIR` instead of building it")
	f.IntVar(&o.webPort, "web-port", 0, "port of the web app, under which a browser keeps its account; 0 is a free one")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "log to stderr")
	return cmd
}

func (a *app) dev(cmd *cobra.Command, o devOptions) (err error) {
	loss, err := parseShare(o.loss)
	if err != nil {
		return err
	}
	if o.nodes < 3 {
		return cli.Usage("%d nodes, want at least 3", o.nodes)
	}
	log := slog.New(slog.DiscardHandler)
	if o.verbose {
		log = newLogger(cmd.ErrOrStderr(), "text", slog.LevelDebug)
	}
	start, cancel := context.WithTimeout(cmd.Context(), devStart)
	defer cancel()
	cluster, err := node.StartEmbedded(start, node.EmbeddedConfig{
		StampDifficulty: node.Defaults().Limits.StampDifficulty,
		Nodes:           o.nodes, Swarms: o.swarms, Dir: o.dataDir, Latency: o.latency, Loss: loss,
		Logger: log,
		OnHung: a.exitHung(cmd.ErrOrStderr()),
	})
	if err != nil {
		return cli.Fail("start the cluster", err)
	}
	defer func() {
		if closeErr := cluster.Close(); err == nil && closeErr != nil {
			err = cli.Fail("stop the cluster", closeErr)
		}
	}()
	forget, path, err := a.publish(cluster, o)
	if err != nil {
		return cli.Fail("make context "+devContext, err)
	}
	defer forget()
	all := devUsers{home: a.sessionctlHome(), clusterFile: path}
	if o.dataDir == "" {
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(cmd.Context()), devStart)
			defer cancel()
			if gone := all.remove(ctx); err == nil && gone != nil {
				err = cli.Fail("remove the accounts of --users", gone,
					cli.Typed("sessionctl")+" -p "+plain.Arg(o.users[0])+" profile remove")
			}
		}()
	}
	if err := all.make(start, o.users); err != nil {
		return err
	}
	if o.web || o.webDir != "" || o.webPort != 0 {
		release, err := serveDevWeb(cmd, cluster, o)
		if err != nil {
			return cli.Fail("serve the web app", err)
		}
		defer release()
	}
	if err := a.printReady(cmd, cluster, path, o.users); err != nil {
		return err
	}
	<-cmd.Context().Done()
	return nil
}

// sessionctlHome is where sessionctl keeps contexts and profiles.
func (a *app) sessionctlHome() string {
	if home := a.getenv("SESSIONCTL_HOME"); home != "" {
		return home
	}
	return clictx.DefaultHome()
}

// publish hands the cluster to sessionctl as the current context. forget takes that back, unless the cluster
// stays on disk or another dev cluster has taken the name meanwhile.
func (a *app) publish(cluster *node.Embedded, o devOptions) (forget func(), path string, err error) {
	home := a.sessionctlHome()
	body, err := cluster.ClusterFile().Encode()
	if err != nil {
		return nil, "", err
	}
	path = filepath.Join(cluster.Dir(), "cluster.json")
	if o.clusterFile != "" {
		path = o.clusterFile
		if err := os.WriteFile(path, body, 0o644); err != nil {
			return nil, "", err
		}
	}
	if err := clictx.Add(home, devContext, body); err != nil {
		return nil, "", err
	}
	previous, err := clictx.Use(home, devContext)
	if err != nil {
		return nil, "", err
	}
	return func() {
		if o.dataDir != "" {
			return
		}
		if o.clusterFile != "" {
			_ = os.Remove(o.clusterFile)
		}
		copied, err := clictx.Resolve(home, devContext)
		if err != nil {
			return
		}
		if now, err := os.ReadFile(copied); err == nil && bytes.Equal(now, body) {
			_ = clictx.Remove(home, devContext, previous)
		}
	}, path, nil
}

func (a *app) printReady(cmd *cobra.Command, cluster *node.Embedded, path string, users []string) error {
	link, err := cluster.Link(0)
	if err != nil {
		return err
	}
	webLink := directory.WebLink(link.AppURL(), link.String())
	if a.json {
		type member struct {
			ID         string `json:"id"`
			ClientAddr string `json:"client_addr"`
			OpsAddr    string `json:"ops_addr"`
			PID        int    `json:"pid"`
		}
		var nodes []member
		for _, n := range cluster.Nodes() {
			nodes = append(nodes, member{n.ID.String(), n.ClientAddr, n.OpsAddr, os.Getpid()})
		}
		abs, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		return cli.WriteJSON(cmd.OutOrStdout(), "dev.ready", map[string]any{"nodes": nodes,
			"cluster_file": abs, "link": link.String(), "web_url": link.AppURL(), "web_link": webLink})
	}
	var addrs []string
	for _, n := range cluster.Nodes() {
		addrs = append(addrs, n.ClientAddr)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "ready: %d nodes at %s, context %q is current\n", len(addrs),
		strings.Join(addrs, " "), devContext)
	if webLink != "" {
		fmt.Fprintf(cmd.OutOrStdout(), "web app: %s\n", webLink)
	}
	hints := cmd.ErrOrStderr()
	ops := cluster.Nodes()[0].OpsAddr
	fmt.Fprintf(hints, "status: http://%s/ or %s status --ops %s\n", ops, cli.Typed("swarmd"), ops)
	next := " -p alice init --name Alice"
	if len(users) > 0 {
		next = " -p " + plain.Arg(users[0]) + " chat " + plain.Arg(users[len(users)-1])
	}
	fmt.Fprintf(hints, "next, in another terminal: %s\n", cli.Typed("sessionctl")+next)
	return nil
}
