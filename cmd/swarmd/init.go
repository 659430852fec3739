package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// Default base ports: procs takes four per node, compose publishes one per node.
const (
	procsBasePort   = 17700
	composeBasePort = 17700
)

func (a *app) initCommand() *cobra.Command {
	plan := node.Plan{Limits: node.Defaults().Limits}
	var shape, owner, clientFile string
	var open bool
	cmd := &cobra.Command{
		Use:   "init --cluster NAME --nodes N --out DIR",
		Short: "Create the keys and configuration of a new cluster",
		Long: `Writes DIR/cluster.json for clients, DIR/admin.key for the operator (keep it off the nodes),
and a directory for each node (DIR/node-1, ...) with swarmd.yaml and its secrets. An
existing cluster is left unchanged.

A cluster for systemd admits only invited users, unless you pass --open. Those for procs and
compose are for tests, and are always open.`,
		Example: `  swarmd init --cluster home --nodes 5 --out ./home
  swarmd run --config ./home/node-1/swarmd.yaml

  swarmd init --cluster home --nodes 3 --out ./home --for systemd \
    --hosts a.example.net,b.example.net,c.example.net --operators ann,ben,cem`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			plan.Shape = node.Shape(shape)
			plan.Limits.InviteOnly = plan.Shape == node.Systemd && !open
			if plan.BasePort == 0 {
				plan.BasePort = procsBasePort
				if plan.Shape == node.Compose {
					plan.BasePort = composeBasePort
				}
			}
			return a.init(cmd, plan, owner, clientFile)
		},
	}
	f := cmd.Flags()
	f.StringVar(&plan.Name, "cluster", "", "`NAME` of the cluster")
	f.IntVar(&plan.Nodes, "nodes", 5, "number of nodes, at least 3")
	f.StringVar(&plan.Out, "out", "", "output `DIR`ectory")
	f.StringVar(&shape, "for", string(node.Procs), "how the nodes will run: procs, compose or systemd")
	f.BoolVar(&open, "open", false, "for systemd: anyone who has the cluster link can create an account")
	f.IntVar(&plan.BasePort, "base-port", 0, "first `PORT` on loopback (default 17700)")
	f.StringSliceVar(&plan.Hosts, "hosts", nil,
		"for systemd: names or addresses of the machines (default node-1,node-2,...)")
	f.StringSliceVar(&plan.Operators, "operators", nil, "for each node, the person who controls it")
	f.StringSliceVar(&plan.Zones, "zones", nil, "for each node, its site or provider")
	f.IntSliceVar(&plan.Weights, "weights", nil, "for each node, its "+weightUsage)
	f.IntVar(&plan.Swarms, "swarms", 0, "number of swarms; 0 is the larger of 3 and the number of nodes")
	f.IntVar(&plan.Replication, "replication", 0, "replicas per swarm; 0 is 3")
	f.IntVar((*int)(&plan.Limits.MailboxQuota), "mailbox-quota", 0, "mailbox quota in `BYTES`; 0 is the default")
	f.BoolVar(&plan.TestFaults, "test-faults", false, "enable fault injection over the admin socket, for "+
		"tests")
	f.StringVar(&owner, "owner", "", "make this `UID:GID` the owner of the nodes' files")
	f.StringVar(&clientFile, "client-file", "",
		"also write the cluster file here, with the owner of its directory")
	_ = cmd.MarkFlagRequired("cluster")
	_ = cmd.MarkFlagRequired("out")
	return cmd
}

func (a *app) init(cmd *cobra.Command, plan node.Plan, owner, clientFile string) error {
	uid, gid, err := parseOwner(owner)
	if err != nil {
		return err
	}
	cf, made, err := node.Provision(plan)
	var problems node.Problems
	switch {
	case errors.As(err, &problems):
		return &cli.Error{What: "make cluster", Code: "USE-100", Exit: cli.ExitUsage, List: problems,
			Try: []string{"swarmd init --help"}}
	case errors.Is(err, fault.Exists):
		e := cli.Fail("", err)
		e.Typed, e.Flag, e.Meant = plan.Out, "out", cli.Words(plan.Out+"-2")
		return e
	case err != nil:
		return cli.Fail("make cluster", err)
	}
	if owner != "" {
		// Also for a cluster that exists: an interrupted call may have ended before this.
		for i := 1; i <= plan.Nodes; i++ {
			if err := chownTree(plan.NodeDir(i), uid, gid); err != nil {
				return cli.Fail("change the owner of the files to "+owner, err)
			}
		}
	}
	if clientFile != "" {
		if err := writeClientFile(cf, clientFile); err != nil {
			return cli.Fail("write "+clientFile, err)
		}
	}
	return a.reportInit(cmd, plan, cf, made)
}

func (a *app) reportInit(cmd *cobra.Command, plan node.Plan, cf *directory.ClusterFile, made bool) error {
	file := filepath.Join(plan.Out, "cluster.json")
	if a.json {
		type member struct {
			ID          string   `json:"id"`
			Config      string   `json:"config"`
			ClientAddrs []string `json:"client_addrs"`
		}
		var nodes []member
		for i, b := range cf.Bootstrap {
			nodes = append(nodes, member{b.NodeID.String(), filepath.Join(plan.NodeDir(i+1), "swarmd.yaml"),
				b.ClientAddrs})
		}
		return cli.WriteJSON(cmd.OutOrStdout(), "init", map[string]any{
			"cluster": cf.Name, "cluster_id": cf.ID, "cluster_file": file, "link": cf.Link().String(),
			"made": made, "nodes": nodes,
		})
	}
	out := cmd.OutOrStdout()
	if !made {
		fmt.Fprintf(out, "cluster %q of %d nodes already exists in %s; left unchanged\n", cf.Name, plan.Nodes,
			plan.Out)
		return nil
	}
	fmt.Fprintf(out, "created cluster %q of %d nodes in %s\n", cf.Name, plan.Nodes, plan.Out)
	fmt.Fprintf(out, "cluster file for clients: %s\n", file)
	fmt.Fprintf(out, "link for clients: %s\n", cf.Link())
	hints := cmd.ErrOrStderr()
	if plan.Nodes == len(ident.Path{}) {
		fmt.Fprintf(hints, "all %d nodes must be up, because clients need that many relays. With %d "+
			"nodes, one may be down.\n", plan.Nodes,
			plan.Nodes+1)
	}
	fmt.Fprintf(hints, "back up %s and keep it off the nodes: you need it to replace lost nodes\n",
		filepath.Join(plan.Out, "admin.key"))
	switch plan.Shape {
	case node.Procs:
		fmt.Fprintf(hints, "next: swarmd run --config %s   (and the others)\n",
			filepath.Join(plan.NodeDir(1), "swarmd.yaml"))
	case node.Systemd:
		fmt.Fprintf(hints, "next: copy each node's directory to its machine, then swarmd run --config "+
			"DIR/swarmd.yaml\n")
	}
	if plan.Limits.InviteOnly {
		fmt.Fprintf(hints, "users need an invitation; once the nodes run, on one of them: "+
			"swarmd invite create --steward --config DIR/swarmd.yaml --admin-key admin.key\n")
	}
	return nil
}

func parseOwner(s string) (uid, gid int, err error) {
	if s == "" {
		return -1, -1, nil
	}
	u, g, ok := strings.Cut(s, ":")
	uid, uerr := strconv.Atoi(u)
	gid, gerr := strconv.Atoi(g)
	if !ok || uerr != nil || gerr != nil {
		return 0, 0, cli.Usage("invalid owner %q, want UID:GID", s)
	}
	return uid, gid, nil
}

func chownTree(dir string, uid, gid int) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		// A node that is broken into must not get these.
		name := filepath.Base(path)
		if err != nil || name == node.AdminKeyFile || name == exportKeyFile || name == backupKeyFile || name == backupPublicFile {
			return err
		}
		return os.Lchown(path, uid, gid)
	})
}

// writeClientFile writes the cluster file unless it is there already, and gives it to the owner of its
// directory: in a container this runs as root, and the directory belongs to a person on the host.
func writeClientFile(cf *directory.ClusterFile, path string) error {
	body, err := cf.Encode()
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, body) {
		return nil
	}
	if err := os.WriteFile(path, body, 0o644); err != nil {
		return err
	}
	return ownLikeParent(path)
}
