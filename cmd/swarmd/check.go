package main

import (
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func (a *app) checkCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "check", Short: "Test the nodes' ports, or check stored data for damage", Args: cobra.NoArgs,
		Long: `Tries the ports of every other node, and has other nodes try this one's. Connects to each
web endpoint as a browser would, and notes where phones cannot call. Exits with code 3 if a
port is blocked or a node does not answer.`,
		Example: "  swarmd check\n  swarmd check disk",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.checkPorts(cmd, t) },
	}
	t.flags(cmd)
	disk := &cobra.Command{
		Use:   "disk",
		Short: "Verify all of a node's data against its checksums",
		Long: `Reads the node's logs, snapshots and mailboxes and verifies their checksums. A running node
does the check itself and repairs the damage that it can; it also checks once a week
without being asked. The data of a stopped node is only read. Exits with code 7 if anything
is damaged.`,
		Example: "  swarmd check disk --config ./home/node-1/swarmd.yaml",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.checkDisk(cmd, t) },
	}
	configFlag(disk, &t.file)
	disk.Flags().StringVar(&t.socket, "admin", "", "admin socket `PATH`, instead of the configuration's")
	cmd.AddCommand(disk)
	return cmd
}

func (a *app) checkPorts(cmd *cobra.Command, t target) error {
	s, err := a.ask(cmd.Context(), t)
	if err != nil {
		return err
	}
	alone := len(s.Ports) == 0
	notes := checkWeb(cmd.Context(), s)
	closed := slices.ContainsFunc(s.Ports, func(p node.PortCheck) bool { return !p.Open })
	out := cmd.OutOrStdout()
	switch {
	case a.json:
		err = cli.WriteJSON(out, "check", map[string]any{"ports": s.Ports, "problems": s.Problems,
			"notes": append([]string{}, notes...)})
	case len(s.Ports) > 0:
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "ADDRESS\tPROTOCOL\tFOR\tTRIED FROM\tRESULT")
		for _, p := range s.Ports {
			result := "open"
			if !p.Open {
				result = "NO ANSWER"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", plain.Line(p.Addr), p.Protocol, p.Purpose,
				plain.Line(nameOf(s, p.From)), result)
		}
		err = errors.Join(w.Flush(), printProblems(out, s.Problems))
		for _, note := range notes {
			fmt.Fprintf(out, "note: %s\n", note)
		}
	}
	if alone && !a.json && err == nil {
		_, err = fmt.Fprintln(out, `There is no other node to try this one's ports. To try the port for users,
run this on another machine, with the output of "swarmd link":

  sessionctl wait cluster --cluster LINK`)
	}
	if err != nil || !closed {
		return err
	}
	return &cli.Error{What: "some ports do not answer", Code: "NET-110", Exit: cli.ExitNetwork}
}

func (a *app) checkDisk(cmd *cobra.Command, t target) error {
	admin, err := a.admin(t)
	if err != nil {
		return err
	}
	var parts []node.Checked
	damaged := 0
	tell := func(c node.Checked) {
		if !c.Done {
			fmt.Fprintf(cmd.ErrOrStderr(), "reading  %9s  %s\n", humanize.IBytes(c.Bytes), c.Part)
			return
		}
		parts = append(parts, c)
		state, why := "whole", c.Skipped
		switch {
		case c.Damage != "":
			state, why = "DAMAGED", c.Damage
			damaged++
		case c.Skipped != "":
			state = "skipped"
		}
		if a.json {
			return
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%-7s  %9s  %s\n", state, humanize.IBytes(c.Bytes), c.Part)
		if why != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "         %s\n", why)
		}
	}
	try := "swarmd status " + t.String() // what the node makes of it
	err = admin.CheckDisk(cmd.Context(), tell)
	if errors.Is(err, node.ErrNoAnswer) && t.socket == "" {
		loaded, loadErr := a.load(t.file, nil)
		if loadErr != nil {
			return loadErr
		}
		try = "swarmd run " + t.String() // which heals it
		err = node.CheckData(cmd.Context(), loaded.Config.DataDir, tell)
	}
	if err != nil {
		return cli.Fail("", err, try)
	}
	if a.json {
		err = cli.WriteJSON(cmd.OutOrStdout(), "check.disk",
			map[string]any{"parts": parts, "damaged": damaged})
	}
	if err != nil || damaged == 0 {
		return err
	}
	return &cli.Error{What: "damage in " + count(damaged, "part") + " of the node's data; a running node " +
		"repairs it, or says in its status why it cannot", Code: "STO-104", Exit: cli.ExitDisk, Try: []string{try}}
}
