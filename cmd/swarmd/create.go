package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/volume"
)

// defaultOut is where a new node's files go on a machine without the package.
const defaultOut = "swarmd-node"

// siteFlags are the flags of the commands that write a node.
type siteFlags struct {
	*node.Site
	owner string
}

func (s *siteFlags) add(c *cobra.Command, hostDefault string) {
	f := c.Flags()
	f.StringVar(&s.Out, "out", "", "`DIR`ectory for the node's keys, configuration and data (default "+
		node.PackagedDir+" if the package is installed, otherwise "+defaultOut+")")
	f.StringVar(&s.Name, "name", "", "name of the node in logs and status (default: the directory's name, "+
		"or the host)")
	f.StringVar(&s.Host, "host", "", "host name or address at which others reach this machine"+hostDefault)
	f.StringVar(&s.Zone, "zone", "", zoneUsage)
	f.StringVar(&s.Operator, "operator", "", operatorUsage)
	f.IntVar(&s.Weight, "weight", directory.DefaultWeight, weightUsage)
	f.IntVar(&s.Port, "port", 0, "first of four ports (default 7700); one below 1024 moves only the port for clients")
	f.StringVar(&s.Listen, "listen", "", "listen only on this IP `ADDRESS` of the machine (default: all)")
	f.StringVar(&s.Data, "data", "", "`DIR`ectory for the node's data, as on another disk (default "+node.PackagedData+
		" if the package is installed, otherwise within --out)")
	f.StringSliceVar(&s.Clients, "client", nil,
		"addresses for clients, host:port (default: --host with the first port)")
	f.StringVar(&s.owner, "owner", "", "make this `UID:GID` the owner of the files")
}

// complete fills in the defaults that depend on the machine, and checks --owner.
func (s *siteFlags) complete() error {
	owner, packaged := packagedOwner()
	if s.Out == "" {
		s.Out = defaultDir()
	}
	if s.owner == "" && packaged && s.Packaged() {
		s.owner = owner
	}
	_, _, err := parseOwner(s.owner)
	return err
}

// handOver gives the node's files to the user that will run it.
func (s *siteFlags) handOver() error {
	uid, gid, err := parseOwner(s.owner)
	if err != nil || s.owner == "" {
		return err
	}
	if err = chownTree(s.Out, uid, gid); err == nil && s.Packaged() {
		err = chownTree(node.PackagedData, uid, gid)
	}
	if _, missing := os.Stat(s.Data); err == nil && missing == nil {
		err = chownTree(s.Data, uid, gid)
	}
	if err != nil {
		return cli.Fail("change the owner of the files to "+s.owner, err)
	}
	return nil
}

// explain adds the remedy to an error from writing a node.
func (s *siteFlags) explain(err error, otherwise ...string) error {
	e := cli.Fail("", err)
	switch {
	case errors.Is(err, node.ErrHost):
		e.List = []string{"add an A or AAAA record for it, or give the machine's public IP address as --host"}
		e.Try = []string{"getent hosts " + plain.Arg(s.Host)}
	case errors.Is(err, node.ErrPort):
		e.List = []string{"a node needs four consecutive ports; --port names the first"}
		e.Try = []string{"ss -tulpn   # shows which program has the port"}
	case errors.Is(err, volume.ErrNoMapping):
		e.List = []string{"nothing was changed; name such a directory with --data"}
	case errors.Is(err, fs.ErrPermission):
		e.List = []string{"run the command with sudo, or name a directory of your own with --out"}
	case errors.Is(err, node.ErrRemoved):
		e.Try = []string{resetHint(filepath.Join(s.Out, node.ConfigFile))}
	case errors.Is(err, fault.Exists):
		e.List = []string{"start the node that is there, reset it, or name an empty directory with --out"}
		e.Try = []string{s.nextCommand(), resetHint(filepath.Join(s.Out, node.ConfigFile))}
	default:
		e.Try = otherwise
	}
	return e
}

// nextCommand returns the command that starts the node.
func (s *siteFlags) nextCommand() string {
	if s.Packaged() && hasSystemd() {
		return "systemctl enable --now swarmd"
	}
	return cli.Typed("swarmd") + " run --config " + plain.Arg(filepath.Join(s.Out, node.ConfigFile))
}

func (a *app) createCommand() *cobra.Command {
	var f node.Founding
	site := siteFlags{Site: &f.Site}
	var prepare bool
	var lost string
	c := &cobra.Command{
		Use:   "create --cluster NAME --host HOST",
		Short: "Create a cluster on this machine, and run it",
		Long: `Creates a cluster of one node, starts it, and prints the founder's invitation and the ports
to open. Users need an invitation unless you give --open. The cluster grows by itself as
other machines run "swarmd join".

If the package is installed, the files go to /etc/swarmd and /var/lib/swarmd, and systemd
runs the node. Otherwise it runs in the foreground.

With --continue instead of --cluster, it replaces a cluster whose nodes are all lost without
a backup. Any user saves FILE with "sessionctl net export", or in the app's network settings.
Their devices then bring back accounts and groups; see docs/host/continue.md.`,
		Example: `  sudo swarmd create --cluster club --host a.example.net
  swarmd create --cluster trial --host 127.0.0.1 --out ./trial --open
  sudo swarmd create --continue family.json --host d.example.net`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.Continue, err = lostCluster(cmd, lost); err != nil {
				return err
			}
			if err := site.complete(); err != nil {
				return err
			}
			made, err := node.Create(cmd.Context(), f)
			if err != nil {
				return site.explain(err)
			}
			if err := site.handOver(); err != nil {
				return err
			}
			if prepare {
				defer fmt.Fprintf(cmd.ErrOrStderr(), "\nnext: %s\n", site.nextCommand())
				return a.reportCreate(cmd, made)
			}
			invited := func(ctx context.Context, admin *node.Admin) bool {
				r, err := admin.Roster(ctx)
				return err == nil && len(r.Invitations) > 0
			}
			return a.start(cmd, &site, invited, func() error { return a.reportCreate(cmd, made) })
		},
	}
	site.add(c, "")
	c.Flags().StringVar(&f.Cluster, "cluster", "", "`NAME` of the cluster")
	c.Flags().BoolVar(&f.Open, "open", false, "let anyone who has the cluster link create accounts")
	c.Flags().BoolVar(&prepare, "prepare", false, "write the files but do not run the node")
	c.Flags().StringVar(&lost, "continue", "", "continue the lost cluster that has this cluster `FILE`")
	_ = c.MarkFlagRequired("host")
	return c
}

// serviceTimeout is how long a command waits for a node that systemd starts.
const serviceTimeout = time.Minute

// start runs the node at a site, and calls report once it is up. If systemd runs it, start then returns.
func (a *app) start(cmd *cobra.Command, site *siteFlags, up func(context.Context, *node.Admin) bool,
	report func() error) error {
	file := filepath.Join(site.Out, node.ConfigFile)
	admin, err := a.admin(target{file: file})
	if err != nil {
		return err
	}
	await := func(ctx context.Context) error {
		for pause := time.Duration(0); !up(ctx, admin); {
			if pause = retry.Double(pause, 10*time.Millisecond, 200*time.Millisecond); retry.Sleep(ctx,
				pause) != nil {
				return ctx.Err()
			}
		}
		return report()
	}
	if site.Packaged() && hasSystemd() {
		ctx, cancel := context.WithTimeout(cmd.Context(), serviceTimeout)
		defer cancel()
		if err = systemctl(ctx, "enable", "--now", "swarmd"); err == nil {
			err = await(ctx)
		}
		if err != nil {
			return cli.Fail("start the service swarmd", err, "swarmd status", "journalctl -u swarmd")
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "\nThe node runs as the service swarmd, and starts at boot.")
		return nil
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	reported := make(chan error, 1)
	go func() { reported <- await(ctx) }()
	run := a.runCommand()
	run.SetContext(ctx)
	run.SetErr(cmd.ErrOrStderr())
	if err = run.Flags().Set("config", file); err == nil {
		err = run.RunE(run, nil)
	}
	cancel()
	<-reported // a failed write is reported by cli.Main
	return err
}

func (a *app) reportCreate(cmd *cobra.Command, made *node.Founded) error {
	invite, key := made.Invitation.Text(), filepath.Join(filepath.Dir(made.File), node.AdminKeyFile)
	if a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "create", map[string]any{"cluster": made.Cluster.Name,
			"cluster_id": made.Cluster.ID, "link": made.Cluster.Link().String(), "invite": invite,
			"config": made.File, "admin_key": key, "ports": portsOf(made.Config)})
	}
	var b strings.Builder // in one piece, between the lines of the node's log
	if made.Cluster.Successor != nil {
		writeContinued(&b, made)
	} else {
		fmt.Fprintf(&b, "\nCreated cluster %q. Your invitation is valid for one account, for %d days:\n\n"+
			"  sessionctl init --name NAME --invite %s\n\n", made.Cluster.Name,
			admission.DefaultLife/(24*time.Hour),
			invite)
	}
	if !made.Config.Limits.InviteOnly {
		fmt.Fprintf(&b, "Anyone can create an account with the cluster link:\n\n  %s\n\n",
			made.Cluster.Link())
	}
	writePorts(cmd.Context(), &b, made.Config)
	fmt.Fprintf(&b, `
With one node there is one copy of the data, and no anonymity from you: messages are
encrypted, but the node can see who writes to whom. More nodes add copies and hide
addresses, but in a small or quiet cluster timing still shows who talks to whom.

The admin key is %[2]s. Changes to the cluster need it: keep a copy
on another machine, and give a second key to someone you trust.

Invite a friend:  in the app, or sessionctl invite create
Serve phones:     %[1]s web enable
Add a node:       %[1]s join-token create
Add an admin:     %[1]s admin add NAME --out FILE
Back up daily:    %[1]s backup schedule DIR
`, cli.Typed("swarmd"), plain.Line(key))
	if a.configFile("") != made.File {
		fmt.Fprintf(&b, "Add --config %s to these commands.\n", plain.Arg(made.File))
	}
	_, err := io.WriteString(cmd.OutOrStdout(), b.String())
	return err
}

// openPort is a port that a firewall must let in.
type openPort struct {
	Port     string `json:"port"`
	Protocol string `json:"protocol"`
	Purpose  string `json:"purpose"`
}

func portsOf(c node.Config) []openPort {
	port := func(addr string) string {
		_, port, _ := net.SplitHostPort(addr)
		return port
	}
	return []openPort{{port(c.Listen.Client), "tcp", "clients"}, {port(c.Listen.Peer), "tcp", "nodes"},
		{port(c.Listen.Gossip), "tcp", "gossip"}, {port(c.Listen.Gossip), "udp", "gossip"},
		{port(c.Listen.Client), "udp", "calls"}}
}

// writePorts says which ports to open, and warns of a host name that is only this machine's own.
func writePorts(ctx context.Context, w io.Writer, c node.Config) {
	p := portsOf(c)
	fmt.Fprintf(w, "Open these ports in the firewall:\n\n  %s/tcp and %s/udp  for users\n"+
		"  %s/tcp, %s/tcp and %s/udp  for other nodes, once there are any\n",
		p[0].Port, p[4].Port, p[1].Port, p[2].Port, p[3].Port)
	if len(c.Advertise.Client) > 1 {
		fmt.Fprintf(w, "\nClients try these addresses: %s\n", strings.Join(c.Advertise.Client, ", "))
	}
	host, _, _ := net.SplitHostPort(c.Advertise.Peer)
	if _, err := netip.ParseAddr(host); err == nil || c.AllowLoopback {
		return
	}
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err == nil && !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !a.IsLoopback() }) {
		fmt.Fprintf(w, "\nOn this machine %s resolves only to %s. Before other nodes join, give it\n"+
			"the public address in /etc/hosts.\n", host, addrs[0])
	}
}
