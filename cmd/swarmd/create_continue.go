package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
)

// lostCluster reads the file of create --continue. It returns nil if --cluster names a new cluster instead.
func lostCluster(cmd *cobra.Command, path string) (*directory.ClusterFile, error) {
	const source = `any user saves the file with "sessionctl net export > FILE", or in the app: Settings > Network > Save the server file`
	named, continued := cmd.Flags().Changed("cluster"), cmd.Flags().Changed("continue")
	switch {
	case named && continued:
		return nil, cli.Usage("give either --cluster or --continue: a continued cluster keeps its name")
	case named:
		return nil, nil
	case !continued:
		return nil, cli.Usage("give --cluster NAME for a new cluster, or --continue FILE for a lost one")
	case path == "" || directory.IsLink(path) || admission.IsLink(path):
		e := cli.Usage("--continue needs the cluster file; a link has only a part of it")
		e.List = []string{source}
		return nil, e
	}
	file, err := node.ReadClusterFile(path)
	if err != nil {
		e := cli.Fail("continue cluster", err)
		e.List = []string{source}
		return nil, e
	}
	return file, nil
}

// writeContinued prints the steps that bring users to a continued cluster.
func writeContinued(w io.Writer, made *node.Founded) {
	fmt.Fprintf(w, `
Cluster %q continues here. Devices bring back their accounts and groups.

1. Before anybody moves, set the limits that the lost cluster had. This one has the defaults,
   and refuses larger files. For example:

  %[3]s limit list
  %[3]s limit set file-bytes=500MiB keep-days=180

2. Move your own account with this invitation, not with that of step 4. Only this one makes
   you a steward, who can invite and remove users:

  sessionctl net accept %[2]s

3. If anybody uses a phone:  %[3]s web enable
   If you do, make your own invitation again:  %[3]s invite create --label me --steward
4. Make one invitation for everybody, with a use for each account:

  %[3]s invite create --label everybody --uses 20 --for 30d

5. Send it in a way that shows it is from you. On each device, users paste it into the app
   that they have (Settings > Network > Use a new server link), or run sessionctl net accept.

`, made.Cluster.Name, made.Invitation.Text(), cli.Typed("swarmd"))
}
