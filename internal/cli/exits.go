package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// exitMeanings describes the exit codes in order. swarmd gives some another meaning, or does not use them
// ("-").
var exitMeanings = []struct {
	code            int
	meaning, swarmd string
}{
	{ExitOK, "done", ""},
	{ExitFailed, "a failure that you can fix: a wrong argument, a port in use, a full disk", ""},
	{ExitUsage, "wrong command line", ""},
	{ExitNetwork, "cluster unreachable, or your mailbox unavailable; queued messages and changes are sent by the next command that " +
		"connects", "no node answers, or this one cannot join"},
	{ExitDenied, "denied: an untrusted key, a missing permission or a revoked device",
		"denied; the node is a clone, or its data is too new or too old"},
	{ExitLimited, "a rate limit or quota", "-"},
	{ExitTimeout, "timed out waiting for others", ""},
	{ExitPartly, "partly done", "the node's disk hangs, is full or has failed"},
	{ExitNotFound, "not found: a peer, message, node or file", ""},
	{ExitBusy, "another process holds the profile", "-"},
	{ExitVersion, "a version that is too old or too new", ""},
	{ExitCancelled, "cancelled", ""},
	{ExitBug, "a bug in the program", ""},
}

// exitTable returns one line for each exit code of root's program.
func exitTable(root *cobra.Command, line string) string {
	var b strings.Builder
	for _, e := range exitMeanings {
		if root.Name() == "swarmd" && e.swarmd != "" {
			e.meaning = e.swarmd
		}
		if e.meaning != "-" {
			fmt.Fprintf(&b, line, e.code, e.meaning)
		}
	}
	return b.String()
}
