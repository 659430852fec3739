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
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/internal/app/webui"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// app is one run of a command.
type app struct {
	*terminal.Terminal
	*session.Session
	svc *service.Service // set once the flags are parsed

	args    []string // the command line, without the program
	getenv  func(string) string
	zone    *time.Location
	typedAs string // how the program was invoked, if that was in another process
	input   []byte // what was read of stdin

	verbose      bool
	passwordFile string
	timeout      time.Duration // the flag's value; Session.Timeout is zero unless the flag was given
	manyProfiles bool          // the command accepts a list of profiles

	daemon     *daemonState           // nil unless a daemon runs this command
	remote     *daemon.RemoteTerminal // nil unless the user types to this command in another process
	web        *webui.Server          // nil unless this process serves the graphical client
	inChat     bool                   // the command was typed in chat, so it must end by itself
	showsNotes bool                   // the command shows the daemon's notes
	stopNotes  func()
	note       string // what chat shows first

	groups          view.Places // caches the names in printed messages
	oneConversation bool        // printed messages need no conversation name
	alerts          view.Alerts
	pictures        *picture.Screen // nil until the terminal was queried
}

func newApp(stdin io.Reader, stdout, stderr io.Writer) *app {
	a := &app{Terminal: &terminal.Terminal{In: stdin, Out: stdout, Err: stderr}, Session: &session.Session{},
		getenv: os.Getenv, zone: time.Local, stopNotes: func() {}}
	a.Report, a.Unlock = a.Terminal, a.askPassword
	a.OnEvent = func(ctx context.Context, c *client.Client, e client.Event) {
		if text := a.alerts.Text(ctx, c, e); text != "" {
			a.Warn("%s", text)
		}
	}
	return a
}

// newService returns the service for this command's profile, which opens files through p.
func (a *app) newService(p process.Process) *service.Service {
	cfg := service.Config{Session: a.Session, UI: a.Terminal, Process: p, Stdin: a.In, Zone: a.zone,
		TempDir: a.getenv("TMPDIR"), Prompt: !a.NoInput && !a.inChat, ShowPicture: a.drawWithoutDesktop,
		Spell: flagOf, CheckZone: func() error { return process.CheckZone(a.getenv("TZ")) }}
	if cfg.TempDir != "" {
		cfg.TempDir = a.Path(cfg.TempDir)
	}
	cfg.Stdout = cli.NewOutput(a.Out).Piped()
	if a.inChat {
		cfg.Stdin, cfg.Stdout = nil, nil
	}
	if a.daemon != nil {
		cfg.Daemon = a.daemon
	}
	return service.New(cfg)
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

An account lives in a profile (-p NAME) and is known by its account ID, which begins with
05. Messages are end-to-end encrypted, contacts never learn your IP address, and no node
is told the sender. But whoever serves the web app could read what its users send and receive.
And in a small or quiet cluster an operator, or anyone with a node's disk or a backup,
can work out who talks to whom.

Without a command it shows what is unread, or helps you create an account.`,
		Example: "  sessionctl demo                                # a local cluster with three users\n" +
			"  sessionctl -p alice init --name Alice          # create an account\n" +
			"  sessionctl -p alice send 05... \"hello\"         # send a message\n" +
			"  sessionctl -p bob receive                      # wait for a message\n" +
			"  sessionctl -p alice log bob -n 20              # show the conversation",
	}
	cli.SetTyped(root, a.typedAs)
	a.globalFlags(root.PersistentFlags())
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return a.prepare(cmd) }
	root.AddGroup(commandGroups...)
	for _, c := range []*cobra.Command{
		a.initCommand(), a.restoreCommand(), a.demoCommand(), a.uiCommand(), a.desktopCommand(), a.chatCommand(),
		a.sendCommand(), a.receiveCommand(), a.listenCommand(), a.logCommand(), a.searchCommand(),
		a.convCommand(), a.attachmentCommand(), a.fileCommand(), a.storageCommand(),
		a.groupCommand(), a.callCommand(),
		a.replyCommand(), a.forwardCommand(), a.messageCommand(), a.pollCommand(), a.readCommand(),
		a.scheduleCommand(), a.typingCommand(),
		a.contactCommand(), a.inviteCommand(), a.stewardCommand(), a.nameCommand(), a.requestCommand(), a.blockCommand(),
		a.unblockCommand(),
		a.accountCommand(), a.deviceCommand(), a.recoveryCommand(), a.backupCommand(), a.settingsCommand(), a.syncCommand(),
		a.profileCommand(), a.passwordCommand(),
		a.botCommand(), a.hookCommand(), a.daemonCommand(), a.eventsCommand(), a.rpcCommand(), a.schemaCommand(),
		a.netCommand(), a.contextCommand(), a.waitCommand(),
		a.benchCommand(), a.e2eCommand(),
	} {
		root.AddCommand(c)
	}
	root.AddCommand(a.messageCommands()...)
	root.SetHelpCommand(a.helpCommand())
	root.SetHelpCommandGroupID("help")
	root.SetCompletionCommandGroupID("help")
	for _, c := range []*cobra.Command{cli.ManCommand("1"), cli.VersionCommand(), a.licensesCommand(), a.keepProxyCommand()} {
		c.GroupID = "help"
		root.AddCommand(c)
	}
	a.finishCommands(root, "")
	_ = root.RegisterFlagCompletionFunc("profile", a.completeProfiles)
	_ = root.RegisterFlagCompletionFunc("cluster", a.completeContexts)
	return root
}

func (a *app) globalFlags(f *pflag.FlagSet) {
	profile, home := &a.Profile, &a.Home
	if a.Forwarded { // the profile is already open, and a relative home would mean another directory here
		profile, home = new(string), new(string)
	}
	f.StringVarP(profile, "profile", "p", cmp.Or(a.Profile, a.getenv(session.ProfileVariable), "default"),
		"`NAME` of the profile, one account on this machine (env SESSIONCTL_PROFILE)")
	f.Lookup("profile").DefValue = "default" // the help does not depend on the environment
	f.StringVar(home, "home", "",
		"`DIR` with all profiles and contexts (env SESSIONCTL_HOME; default the XDG data directory)")
	f.StringVar(&a.Cluster, "cluster", "",
		"the cluster, as a `FILE`, a link or a context (env SESSIONCTL_CLUSTER; default the current context)")
	f.StringVar(&a.Proxy, "proxy", "", "connect only through the socks5, socks5h, http or https proxy at `URL`, or off; "+
		"a new profile keeps it (default the setting, or env ALL_PROXY, HTTPS_PROXY, HTTP_PROXY)")
	f.BoolVar(&a.JSON, "json", false, "print JSON: one document, or one line per item")
	f.BoolVarP(&a.Quiet, "quiet", "q", false, "print only results and warnings")
	f.BoolVarP(&a.verbose, "verbose", "v", false, "log the client's activity to stderr")
	f.BoolVar(&a.NoInput, "no-input", false, "fail instead of prompting")
	f.BoolVarP(&a.Yes, "yes", "y", false, "answer yes to all questions")
	f.DurationVar(&a.timeout, "timeout", session.DefaultTimeout,
		"how long to wait in total for the cluster, for other people, or for the profile's lock")
	f.StringVar(&a.passwordFile, "password-file", "",
		"`FILE` with the profile's password (env SESSIONCTL_PASSWORD: the password itself)")
	for _, name := range []string{"home", "cluster", "password-file"} {
		_ = f.SetAnnotation(name, cli.InHints, nil)
	}
}

// prepare runs after the flags are parsed, and decides in which process cmd runs.
func (a *app) prepare(cmd *cobra.Command) error {
	if cmd.Flags().Changed("timeout") {
		a.Timeout = a.timeout
	}
	a.Program, a.manyProfiles = cli.Invocation(cmd.Root()), commandName(cmd) == "daemon run"
	if cmd.Flags().Changed("proxy") { // an empty value is an unset variable, and must not mean direct
		if _, err := proxy.Parse(a.Proxy); err != nil {
			return cli.Usage("--proxy: %v", err)
		}
	}
	if err := a.applyDefaults(); err != nil {
		return err
	}
	if err := a.checkHomeOwner(cmd); err != nil {
		return err
	}
	if a.showsNotes {
		a.stopNotes = a.daemon.showNotes(a)
	}
	if !cmd.HasParent() && a.isInteractive() && cmd.Flags().NArg() == 0 {
		cmd.RunE = a.runDefault
	}
	profile, _ := cmd.Flags().GetString("profile")
	switch {
	case !a.Forwarded:
		if isForwardable(cmd) {
			a.forwardOrRun(cmd)
		}
	case slices.Contains(harmlessCommands, commandName(cmd)):
	case a.inChat && (!isForwardable(cmd) || isEndless(cmd) || profile != a.Profile):
		return cli.Usage("%s cannot run inside chat; run it in a shell", commandName(cmd))
	case !isForwardable(cmd):
		return cli.Usage("%s cannot run in the process that holds the profile", commandName(cmd))
	case a.verbose:
		return errVerboseBesideHolder()
	case (!a.inChat || a.Proxy != "") && !slices.Contains(anyProxyCommands, commandName(cmd)):
		return a.CheckHostProxy(a.getenv)
	}
	return nil
}

// finishCommands gives each command below c the summary of its method, and makes it complete its operation
// and report damage to the profile. prefix begins the names of their methods.
func (a *app) finishCommands(c *cobra.Command, prefix string) {
	for _, sub := range c.Commands() {
		if m := service.Lookup(prefix + sub.Name()); m != nil {
			sub.Short = m.Summary
		}
		if run := sub.RunE; run != nil {
			sub.RunE = func(cmd *cobra.Command, args []string) error {
				err := run(cmd, args)
				return a.FinalError(cmd.Context(), cmp.Or(err, a.svc.Finish(cmd.Context())))
			}
		}
		a.finishCommands(sub, prefix+sub.Name()+".")
	}
}

// applyDefaults validates the global flags, fills in the missing ones from the environment, and creates the
// service.
func (a *app) applyDefaults() error {
	if a.Process == nil {
		a.Process = process.Local{Dir: a.Dir, In: a.In, Err: a.Err}
	}
	a.Home = cmp.Or(a.Home, a.getenv("SESSIONCTL_HOME"), clictx.DefaultHome())
	a.Cluster = cmp.Or(a.Cluster, a.getenv("SESSIONCTL_CLUSTER"))
	a.Getenv = a.getenv
	if err := a.givenPassword(); err != nil {
		return err
	}
	if !session.ValidProfile(a.Profile) && !a.several(a.Profile) {
		return cli.Usage("profile %q: want 1 to 64 letters, digits, dots, hyphens and underscores", a.Profile)
	}
	if a.timeout <= 0 {
		return cli.Usage("--timeout %s: want a duration above zero", a.timeout)
	}
	if a.verbose {
		a.Logger = slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	a.alerts.Self, a.alerts.Zone, a.svc = a.Self(), a.zone, a.newService(a.Process)
	return nil
}

// several reports whether s is a list of profiles, for a command that accepts one.
func (a *app) several(s string) bool {
	return a.manyProfiles && !slices.ContainsFunc(strings.Split(s, ","),
		func(name string) bool { return !session.ValidProfile(name) })
}
