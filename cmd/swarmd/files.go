package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/text/plain"
)

const opExpire = "expire files"

// expiryWarnings lists the consequences of deleting files for users.
var expiryWarnings = []string{
	"This affects all users, and cannot be undone. Whoever has not downloaded such a file must ask for it again.",
	"Unfinished transfers of history to new devices are affected too; repeat them with: sessionctl device history-send",
	"Messages, history backups, profile pictures and links stay.",
}

// expireVerb holds the flags of files expire.
type expireVerb struct {
	orderVerb
	older, newer string
	yes          bool
}

func (a *app) filesCommand() *cobra.Command {
	v := &expireVerb{orderVerb: orderVerb{a: a}}
	expire := &cobra.Command{
		Use: "expire --older-than AGE | --newer-than AGE", Short: "Delete stored files to free space", Args: cobra.NoArgs,
		Long: "Deletes files from all nodes by the time of their upload, because nodes cannot tell whose they\n" +
			"are. It shows what it would free, and asks first.\n\n" + strings.Join(expiryWarnings, "\n"),
		Example: `  swarmd files expire --older-than 30d
  swarmd files expire --newer-than 2h --dry-run`,
		RunE: func(cmd *cobra.Command, _ []string) error { return v.run(cmd) },
	}
	v.flags(expire)
	f := expire.Flags()
	f.StringVar(&v.older, "older-than", "", "delete the files that were uploaded more than `AGE` ago, such as 30d")
	f.StringVar(&v.newer, "newer-than", "", "delete the files that were uploaded within the last `AGE`, such as 2h")
	f.BoolVarP(&v.yes, "yes", "y", false, "do not ask for confirmation")
	cmd := &cobra.Command{Use: "files", Short: "Free the space of stored files"}
	cmd.AddCommand(expire)
	return cmd
}

// period returns the files that the flags select. It is fixed before the question, so that the answer applies to the
// files that were counted.
func (v *expireVerb) period(now time.Time) (cluster.FileExpiry, error) {
	refuse := func(cause error) (cluster.FileExpiry, error) {
		return cluster.FileExpiry{}, &cli.Error{What: opExpire, Cause: cause, Code: "USE-100", Exit: cli.ExitUsage,
			Try: []string{v.commandLine("files expire --older-than 30d")}}
	}
	if (v.older == "") == (v.newer == "") {
		return refuse(errors.New("give either --older-than or --newer-than"))
	}
	text := cmp.Or(v.older, v.newer)
	age, err := input.Duration(text)
	switch {
	case err != nil:
		return refuse(fmt.Errorf("age %q: %w", text, err))
	case age < 0:
		return refuse(fmt.Errorf("age %q is negative", text))
	case v.older != "":
		return cluster.FileExpiry{From: time.UnixMilli(0), Until: now.Add(-age)}, nil
	}
	return cluster.FileExpiry{From: now.Add(-age), Until: now}, nil
}

func (v *expireVerb) run(cmd *cobra.Command) error {
	e, err := v.period(time.Now())
	if err != nil {
		return err
	}
	e.DryRun = true
	found, err := v.carryOut(cmd, e, "counting", 0)
	if err != nil {
		return err
	}
	// After a restore, an order that finds no files still keeps devices from uploading those of its period.
	if v.dryRun || found.Bytes == 0 && !v.yes {
		return v.report(cmd, e, found)
	}
	consequences := slices.Concat([]string{v.summary(e, found)}, skippedLines(found), expiryWarnings)
	unasked := &cli.Error{What: opExpire + ": needs confirmation; nothing was deleted", Code: "USE-100", Exit: cli.ExitUsage}
	if err := v.a.confirm(cmd, v.yes, consequences, unasked); err != nil {
		return err
	}
	e.DryRun = false
	deleted, err := v.carryOut(cmd, e, "deleting", found.Bytes)
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "Stopped after %s. Run the command again for the rest.\n", humanize.IBytes(deleted.Bytes))
		return err
	}
	return v.report(cmd, e, deleted)
}

// carryOut sends e to all swarms, and shows the progress towards total bytes.
func (v *expireVerb) carryOut(cmd *cobra.Command, e cluster.FileExpiry, what string, total uint64) (node.ExpiredFiles, error) {
	key, err := v.key(cmd.Context())
	if err != nil {
		return node.ExpiredFiles{}, err
	}
	admin, keys, err := v.a.adminKeys(cmd.Context(), v.t)
	if err != nil {
		return node.ExpiredFiles{}, err
	}
	m := newMeter(cmd, what)
	defer m.stop()
	m.total.Store(int64(total))
	sum, err := admin.ExpireFiles(cmd.Context(), key, keys.Cluster, e, func(bytes uint64) { m.done.Add(int64(bytes)) })
	if err != nil {
		return sum, cli.Fail("", cmp.Or(cmd.Context().Err(), err), v.commandLine("status"))
	}
	return sum, nil
}

func (v *expireVerb) summary(e cluster.FileExpiry, sum node.ExpiredFiles) string {
	const layout = "2006-01-02 15:04:05 MST"
	when := "since " + e.From.Format(layout)
	if v.older != "" {
		when = "before " + e.Until.Format(layout)
	}
	files, size := count(int(sum.Files), "file"), humanize.IBytes(sum.Bytes)
	switch {
	case sum.Bytes == 0:
		return "Found no files that were uploaded " + when + "."
	case e.DryRun:
		return fmt.Sprintf("Deleting %s uploaded %s would free %s, times the number of replicas.", files, when, size)
	}
	return fmt.Sprintf("Deleted %s uploaded %s: %s. Waiting uploads continue once there is room.", files, when, size)
}

func skippedLines(sum node.ExpiredFiles) (lines []string) {
	for _, s := range sum.Skipped {
		lines = append(lines, fmt.Sprintf("Swarm %s is not included: %s", s.Swarm, plain.Line(s.Cause)))
	}
	return lines
}

// report prints the result, and fails if a swarm is missing from it.
func (v *expireVerb) report(cmd *cobra.Command, e cluster.FileExpiry, sum node.ExpiredFiles) (err error) {
	if v.a.json {
		err = cli.WriteJSON(cmd.OutOrStdout(), "files.expire", map[string]any{"dry_run": v.dryRun, "files": sum.Files,
			"bytes": sum.Bytes, "from": e.From.UnixMilli(), "until": e.Until.UnixMilli(), "skipped": sum.Skipped,
			"warnings": expiryWarnings})
	} else {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), v.summary(e, sum))
		if v.dryRun && sum.Bytes > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), strings.Join(expiryWarnings, "\n"))
		}
	}
	if err != nil || len(sum.Skipped) == 0 {
		return err
	}
	return &cli.Error{What: opExpire + ": some swarms were left out; run the command again once they work", Code: "NET-104",
		Exit: cli.ExitPartly, List: skippedLines(sum), Try: []string{v.commandLine("status")}}
}
