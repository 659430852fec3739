package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/starling-swarm/starling/internal/version"
)

// help shows examples first: most readers look for a line to copy.
const help = `{{with (or .Long .Short)}}{{. | trimTrailingWhitespaces}}
{{end}}{{if .HasExample}}
Examples:
{{.Example | trimTrailingWhitespaces}}
{{end}}
Usage:{{if .Runnable}}
  {{.UseLine}}{{end}}{{if .HasAvailableSubCommands}}
  {{.CommandPath}} COMMAND{{end}}
{{if .HasAvailableSubCommands}}{{$cmds := .Commands}}{{if eq (len .Groups) 0}}
Commands:{{range $cmds}}{{if (or .IsAvailableCommand (eq .Name "help"))}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}
{{else}}{{range $group := .Groups}}
{{.Title}}{{range $cmds}}{{if (and (eq .GroupID $group.ID) (or .IsAvailableCommand (eq .Name "help")))}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}
{{end}}{{if not .AllChildCommandsHaveGroup}}
More:{{range $cmds}}{{if (and (eq .GroupID "") (or .IsAvailableCommand (eq .Name "help")))}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}
{{end}}{{end}}{{end}}{{if .HasAvailableLocalFlags}}
Flags:
{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}
{{end}}{{if .HasAvailableInheritedFlags}}
Global flags:
{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}
{{end}}{{if not .HasParent}}
Exit codes:
EXIT CODES
{{end}}{{if .HasAvailableSubCommands}}
Run "{{.CommandPath}} COMMAND --help" for more about a command.
{{end}}`

// sigpipe is syscall.SIGPIPE, which WebAssembly lacks.
const sigpipe = syscall.Signal(13)

// Main runs the command tree with args, which exclude the program's name, reports any failure on stderr and
// returns the exit code. A failure before a command's RunE starts (flags, arguments, unknown commands) is a
// usage error. Output that could not be written is a failure even if the command returns nil.
func Main(ctx context.Context, root *cobra.Command, args []string, stdin io.Reader, stdout,
	stderr io.Writer) int {
	handleBrokenPipes()
	out, errs := NewOutput(stdout), NewOutput(stderr)
	ran := false
	root.SilenceErrors, root.SilenceUsage = true, true
	text := strings.Replace(help, "EXIT CODES\n", exitTable(root, "  %-2d  %s\n"), 1)
	root.SetHelpTemplate(text)
	root.SetUsageTemplate(text)
	root.CompletionOptions.HiddenDefaultCmd = false
	prepare(root, &ran)
	root.Version = ReadVersion().String()
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(out)
	root.SetErr(errs)
	explain := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		var text bytes.Buffer // otherwise cobra reports write errors itself
		c.SetOut(&text)
		explain(c, args)
		c.SetOut(out)
		_, _ = text.WriteTo(out)
	})
	err := root.ExecuteContext(ctx)
	if err != nil && !ran {
		if _, ok := err.(*Error); !ok {
			err = usageOf(root, args, err)
		}
	}
	if err == nil {
		err = out.Err()
	}
	e := Describe(err)
	if e == nil {
		return ExitOK
	}
	e.complete(root, args)
	return Report(errs, slices.Contains(args, "--json"), e)
}

func usageOf(root *cobra.Command, args []string, err error) *Error {
	text, _, _ := strings.Cut(err.Error(), "\n")
	cmd, _, findErr := root.Find(args)
	if findErr != nil || cmd == nil {
		cmd = root
	}
	e := Usage("%s", text)
	e.Try = []string{cmd.CommandPath() + " --help"}
	return e
}

// prepare makes command groups print help, adds suggestions for mistyped commands and records when a
// command's RunE starts.
func prepare(c *cobra.Command, ran *bool) {
	if c.HasSubCommands() && c.Run == nil && c.RunE == nil {
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownVerb(cmd, args)
		}
	} else if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error {
			*ran = true
			return run(cmd, args)
		}
	}
	c.DisableFlagsInUseLine = true
	c.Flags().VisitAll(acceptSpellings)
	c.PersistentFlags().VisitAll(acceptSpellings)
	for _, sub := range c.Commands() {
		prepare(sub, ran)
	}
}

func unknownVerb(cmd *cobra.Command, args []string) *Error {
	e := Usage("unknown command %q for %q", args[0], cmd.CommandPath())
	e.Typed = args[0]
	if cmd.SuggestionsMinimumDistance <= 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	for _, s := range cmd.SuggestionsFor(args[0]) {
		if sub, rest, err := cmd.Find(append([]string{s}, args[1:]...)); err == nil &&
			(len(rest) == 0 || !sub.HasSubCommands()) { // a command group would take the next word for a subcommand
			e.Meant = append(e.Meant, Meant{Word: s})
		}
	}
	if len(e.Meant) == 0 {
		e.Try = []string{cmd.CommandPath() + " --help"}
	}
	return e
}

// Version describes the build of the binary.
type Version struct {
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Go      string `json:"go"`
}

// String returns the version, the Go release and, if it is known, the commit.
func (v Version) String() string { return strings.TrimSpace(v.Version + " " + v.Go + " " + v.Commit) }

// ReadVersion returns the version that the build recorded.
func ReadVersion() Version {
	v := Version{Version: version.Number}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	v.Go = info.GoVersion
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			v.Commit = s.Value[:12]
		}
	}
	return v
}

// VersionCommand returns the "version" command. The caller defines the persistent flag --json.
func VersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := ReadVersion()
			if asJSON, _ := cmd.Flags().GetBool("json"); asJSON {
				return WriteJSON(cmd.OutOrStdout(), "version", v)
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), cmd.Root().Name(), v)
			return err
		},
	}
}

// ManCommand returns the "man DIR" command, which writes one man page in the given section for each command
// of the tree.
func ManCommand(section string) *cobra.Command {
	return &cobra.Command{
		Use:   "man DIR",
		Short: "Write the man pages into a directory",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return Fail("write man pages", err)
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true
			root.Long += "\n\n# EXIT STATUS\n" + exitTable(root, "\n**%d** %s\n")
			header := &doc.GenManHeader{Section: section, Source: "Starling", Manual: "Starling"}
			if err := doc.GenManTree(root, header, args[0]); err != nil {
				return Fail("write man pages", err)
			}
			pages, _ := filepath.Glob(filepath.Join(args[0], "*."+section))
			fmt.Fprintf(cmd.ErrOrStderr(), "%d pages in %s\n", len(pages), args[0])
			return nil
		},
	}
}

// handleBrokenPipes makes a write to a closed pipe an error like any other, which does not end the process.
var handleBrokenPipes = sync.OnceFunc(func() { signal.Notify(make(chan os.Signal, 1), sigpipe) })
