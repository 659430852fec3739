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
	{ExitFailed, "failed, and you can fix it: a wrong argument, a port in use, a full disk", ""},
	{ExitUsage, "wrong command line", ""},
	{ExitNetwork, "cluster out of reach; what was sent or changed here leaves with the next command that " +
		"gets through", "no node answers, or this one cannot join"},
	{ExitDenied, "denied: a key that is not trusted, not allowed, revoked",
		"the data directory is of a newer version"},
	{ExitLimited, "a rate limit or quota", "-"},
	{ExitTimeout, "timed out waiting for others", ""},
	{ExitPartly, "done in part", "the node's disk hangs, is full or has failed"},
	{ExitNotFound, "not found: a peer, message, node or file", ""},
	{ExitBusy, "another command has the profile and did not end in time", "-"},
	{ExitVersion, "a version that is too old or too new", "-"},
	{ExitCancelled, "cancelled", "-"},
	{ExitBug, "a bug of ours", ""},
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
