package main

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/picture"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
)

// app is one run of the command: where it talks to people and scripts, and the profile that a verb works on.
type app struct {
	*terminal.Terminal
	*session.Session

	args    []string               // the command line, without the program
	getenv  func(string) string    // for the variables that stand in for flags
	many    bool                   // the verb takes several profiles
	ends    bool                   // only a verb that ends by itself is played
	daemon  *daemonState           // that plays this command; nil: none does
	begins  func()                 // called once the flags are read; nil: nothing
	seat    *daemon.RemoteTerminal // of the user, if they type to this command in another process
	note    string                 // what the messenger says first
	input   []byte                 // what was read of stdin
	verbose bool
	secret  string        // file of the profile's password
	timeout time.Duration // as the flag says; Session.Timeout is zero unless the user gave it

	groups   view.Places // what the groups of printed messages are called
	oneGroup bool        // all messages that are printed are of one conversation
	alerts   view.Alerts // what the user is told of events

	pictures *picture.Screen // how they are shown; nil: not known yet
}

func newApp(stdin io.Reader, stdout, stderr io.Writer) *app {
	a := &app{Terminal: &terminal.Terminal{In: stdin, Out: stdout, Err: stderr}, Session: &session.Session{}}
	a.Report, a.Unlock, a.getenv = a.Terminal, a.askPassword, os.Getenv
	a.OnEvent = func(ctx context.Context, c *client.Client, e client.Event) {
		if text := a.alerts.Text(ctx, c, e); text != "" {
			a.Warn("%s", text)
		}
	}
	return a
}

// The groups of the command overview, in the order in which a new user meets them.
var commandGroups = []*cobra.Group{
	{ID: "start", Title: "Start:"},
	{ID: "talk", Title: "Talk:"},
	{ID: "people", Title: "People:"},
	{ID: "account", Title: "Account and devices:"},
	{ID: "bots", Title: "Programs:"},
	{ID: "network", Title: "Network:"},
	{ID: "test", Title: "Test:"},
	{ID: "help", Title: "Help:"},
}

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "sessionctl",
		Short: "Private messages through a cluster of your own",
		Long: `sessionctl sends and receives private messages through a Starling cluster.

An account lives in a profile (-p NAME) and is known by its account ID, which begins with 05. Nodes never see
account IDs or contents: every request travels through three relays.

Without a command it leads you to an account, and later says what is unread.`,
		Example: `  sessionctl demo                                # a whole cluster and three people, here and now
  sessionctl -p alice init --name Alice          # make an account
  sessionctl -p alice send 05... "hello"         # write to somebody
  sessionctl -p bob receive                      # wait for a message
  sessionctl -p alice log bob -n 20              # what was said`,
	}
	f := root.PersistentFlags()
	f.StringVarP(&a.Profile, "profile", "p", cmp.Or(a.Profile, "default"),
		"`NAME` of the profile (one account on this machine)")
	f.StringVar(&a.Home, "home", a.Home,
		"`DIR` of all profiles and contexts (env SESSIONCTL_HOME; default "+"the XDG data directory)")
	f.StringVar(&a.Cluster, "cluster", "",
		"cluster: a `FILE`, a link or a context (env SESSIONCTL_CLUSTER; default the current context)")
	f.BoolVar(&a.JSON, "json", false, "print JSON: one document, or one line per item")
	f.BoolVarP(&a.Quiet, "quiet", "q", false, "print only the answer")
	f.BoolVarP(&a.verbose, "verbose", "v", false, "log what the client does on stderr")
	f.BoolVar(&a.NoInput, "no-input", false, "never ask; fail instead")
	f.BoolVarP(&a.Yes, "yes", "y", false, "answer yes to questions")
	f.DurationVar(&a.timeout, "timeout", session.DefaultTimeout,
		"how long to wait: for a cluster out of reach, for others, for another command of the profile")
	f.StringVar(&a.secret, "password-file", "",
		"`FILE` with the profile's password (env SESSIONCTL_PASSWORD: the password itself)")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("timeout") {
			a.Timeout = a.timeout
		}
		a.Program, a.many = cli.Invocation(cmd.Root()), verb(cmd) == "daemon run"
		if err := a.applyDefaults(); err != nil {
			return err
		}
		if a.begins != nil {
			a.begins()
		}
		switch {
		case a.Forwarded && (!isForwardable(cmd) || a.ends && isEndless(cmd)):
			return cli.Usage("%s: not while another command has the profile", cmd.CommandPath())
		case !a.Forwarded && isForwardable(cmd):
			a.forwardOrRun(cmd)
		}
		if cmd == root && a.isInteractive() && cmd.Flags().NArg() == 0 {
			cmd.RunE = a.runDefault
		}
		return nil
	}
	for _, name := range []string{"home", "cluster", "password-file"} {
		_ = f.SetAnnotation(name, cli.InHints, nil)
	}
	root.AddGroup(commandGroups...)
	for _, c := range []*cobra.Command{
		a.initCommand(), a.restoreCommand(), a.demoCommand(), a.chatCommand(),
		a.sendCommand(), a.receiveCommand(), a.listenCommand(), a.logCommand(), a.searchCommand(),
		a.convCommand(), a.attachmentCommand(), a.fileCommand(),
		a.groupCommand(),
		a.replyCommand(), a.forwardCommand(), a.messageCommand(), a.readCommand(), a.reactCommand(), a.unreactCommand(),
		a.editCommand(), a.deleteCommand(), a.resendCommand(), a.cancelCommand(), a.scheduleCommand(),
		a.typingCommand(),
		a.contactCommand(), a.requestCommand(), a.blockCommand(), a.unblockCommand(),
		a.accountCommand(), a.deviceCommand(), a.recoveryCommand(), a.settingsCommand(), a.syncCommand(),
		a.profileCommand(), a.passwordCommand(),
		a.botCommand(), a.hookCommand(), a.daemonCommand(), a.eventsCommand(), a.rpcCommand(), a.schemaCommand(),
		a.netCommand(), a.contextCommand(), a.waitCommand(),
		a.benchCommand(), a.e2eCommand(),
	} {
		root.AddCommand(c)
	}
	root.SetHelpCommand(a.helpCommand())
	root.SetHelpCommandGroupID("help")
	root.SetCompletionCommandGroupID("help")
	for _, c := range []*cobra.Command{cli.ManCommand("1"), cli.VersionCommand(), a.licensesCommand()} {
		c.GroupID = "help"
		root.AddCommand(c)
	}
	a.wrapErrors(root)
	_ = root.RegisterFlagCompletionFunc("profile", a.completeProfiles)
	_ = root.RegisterFlagCompletionFunc("cluster", a.completeContexts)
	return root
}

// wrapErrors has every command below c end with the session's verdict.
func (a *app) wrapErrors(c *cobra.Command) {
	if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error {
			return a.FinalError(cmd.Context(), run(cmd, args))
		}
	}
	for _, sub := range c.Commands() {
		a.wrapErrors(sub)
	}
}

// applyDefaults fills in what the environment says where no flag does.
func (a *app) applyDefaults() error {
	if a.Home == "" {
		a.Home = a.getenv("SESSIONCTL_HOME")
	}
	if a.Home == "" {
		a.Home = clictx.DefaultHome()
	}
	if a.Cluster == "" {
		a.Cluster = a.getenv("SESSIONCTL_CLUSTER")
	}
	if err := a.givenPassword(); err != nil {
		return err
	}
	if !session.ValidProfile(a.Profile) && !a.several(a.Profile) {
		return cli.Usage("profile %q: want 1 to 64 letters, digits, dots, hyphens and underscores", a.Profile)
	}
	if a.timeout <= 0 {
		return cli.Usage("--timeout %s: want more than nothing", a.timeout)
	}
	if a.verbose {
		a.Logger = slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	a.alerts.Self = a.Self()
	return nil
}

// several reports whether s names several profiles, for a verb that takes them.
func (a *app) several(s string) bool {
	return a.many && !slices.ContainsFunc(strings.Split(s, ","),
		func(name string) bool { return !session.ValidProfile(name) })
}

// find is how verbs find what the user typed for people, groups, devices and messages.
func (a *app) find(c *client.Client) refs.Finder { return refs.Finder{Client: c, Self: a.Self()} }
