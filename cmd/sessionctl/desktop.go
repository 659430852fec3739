package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/desktop"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/webui"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/fault"
)

// launcherBuild is set by the linker for Starling.exe, which has no console and is started by a double click.
var launcherBuild string

// desktopTimeout bounds the start and the end of the background client, which may have to upgrade its profile.
const desktopTimeout = 5 * time.Minute

func (a *app) desktopCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "desktop",
		Short: "Run the messenger as a desktop app",
		Long: `desktop starts the graphical client in the background, unless it runs already, and shows its window.
The client keeps receiving when the window is closed, and shows the system's notifications.

The launcher runs "desktop open". Packages install one; otherwise "desktop install" does.`,
		Example: "  sessionctl desktop install\n  sessionctl desktop",
		GroupID: "start",
		Args:    exactly(),
		RunE:    a.openDesktop,
	}
	var atLogin bool
	run := &cobra.Command{
		Use: "run", Short: "Run the client without a window, until it is quit", Args: exactly(),
		Example: "  sessionctl desktop run",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.runDesktop(cmd.Context(), atLogin) },
	}
	run.Flags().BoolVar(&atLogin, "at-login", false, "show a notification if the profile needs its password")
	c.AddCommand(&cobra.Command{
		Use: "open [LINK]", Short: "Show the window, and follow a starling: link", Args: cobra.MaximumNArgs(1),
		Example: "  sessionctl desktop open starling:invite/AQ3f...", RunE: a.openDesktop,
	}, run, &cobra.Command{
		Use: "quit", Short: "End the client that runs in the background", Args: exactly(),
		Example: "  sessionctl desktop quit",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.quitDesktop(cmd.Context()) },
	}, &cobra.Command{
		Use: "install", Short: "Add a launcher, an icon and a handler for starling: links", Args: exactly(),
		Long:    "install adds them for this user. They run this program from its current path.\nA proxy in the environment is stored in the profile.",
		Example: "  sessionctl desktop install\n  sessionctl -p work desktop install",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.keepProxy(cmd.Context(), "desktop install"); err != nil {
				return err
			}
			return a.changeLauncher("install", desktop.App.Install)
		},
	}, &cobra.Command{
		Use: "uninstall", Short: "Remove the launcher, its icon and the handler for starling: links", Args: exactly(),
		Long:    "uninstall also stops starting at login. The profile stays.",
		Example: "  sessionctl desktop uninstall",
		RunE:    func(*cobra.Command, []string) error { return a.changeLauncher("uninstall", desktop.App.Uninstall) },
	})
	return c
}

// desktopApp describes the profile to the desktop.
func (a *app) desktopApp() (desktop.App, error) {
	app := desktop.App{Profile: a.Profile, Getenv: func(name string) string {
		if value := a.getenv(name); value != "" {
			return value
		}
		return os.Getenv(name) // a forwarded command brings only part of its environment
	}}
	program, err := cli.LastingPath()
	if err != nil {
		return app, err
	}
	app.Command = []string{program}
	home, err := filepath.Abs(a.Home)
	if home != clictx.DefaultHome() {
		app.Command = append(app.Command, "--home", home)
	}
	if a.Profile != "default" || a.getenv(session.ProfileVariable) != "" { // the launcher may inherit the variable
		app.Command = append(app.Command, "--profile", a.Profile)
	}
	return app, err
}

func (a *app) desktopInstance() desktop.Instance {
	return desktop.Instance{Socket: a.uiFile(".socket"), Lock: a.uiFile(".lock"), Log: a.uiFile(".log")}
}

func (a *app) openDesktop(cmd *cobra.Command, args []string) error {
	ctx, cancel := a.Deadline(cmd.Context(), desktopTimeout)
	defer cancel()
	app, err := a.desktopApp()
	if err == nil {
		err = a.launchDesktop(ctx, app, strings.Join(args, ""))
	}
	if err == nil {
		return a.Answer("desktop", sessionapi.Desktop{Profile: a.Profile, Running: true}, func(io.Writer, render.Style) {})
	}
	if !render.IsTerminal(a.Err) { // a launcher shows no output
		notifier := desktop.NewNotifier(app)
		defer notifier.Close()
		_ = notifier.Show(cmd.Context(), desktop.Notification{Title: "Starling could not open", Body: err.Error()})
	}
	return cli.Fail("desktop", err, a.Self()+" ui   # prints the page's address")
}

func (a *app) launchDesktop(ctx context.Context, app desktop.App, link string) error {
	if a.Proxy != "" {
		return cli.Usage(`desktop does not keep --proxy; use the setting "proxy", or the first screen`)
	}
	if launcherBuild != "" && link == "" {
		_, _ = app.Install() // there is no installer, and the window works without the Start menu
	}
	if runtime.GOOS == "darwin" && link == "" && a.Profile == "default" {
		_ = app.InstallApplet() // Starling.app has no installer either, and links can be pasted
	}
	var flags []string
	for _, flag := range [][2]string{{"--cluster", a.Cluster}, {"--password-file", a.passwordFile}} {
		if flag[1] != "" {
			flags = append(flags, flag[:]...)
		}
	}
	if strings.TrimRight(link, "/") == "starling:" { // from a notification
		link = ""
	}
	return a.desktopInstance().Launch(ctx, app, flags, desktop.Request{Link: link})
}

// runDesktop is the background client.
func (a *app) runDesktop(ctx context.Context, atLogin bool) error {
	if a.web != nil { // forwarded to the process that serves the page already
		return a.serveUI(ctx, 0, !atLogin)
	}
	launchers, release, err := a.desktopInstance().Claim()
	if errors.Is(err, desktop.ErrRunning) {
		err = fault.New(fault.Exists, "", "%v", err)
	}
	if err != nil {
		return cli.Fail("desktop run", err)
	}
	defer release()
	listeners, err := a.listenForUI(0)
	if err != nil {
		return cli.Fail("desktop run", err)
	}
	return a.servePage(ctx, listeners, true, func(ctx context.Context, w *window) {
		if atLogin && w.server.IsLocked() {
			w.Notify("start", "Starling", webui.LockedNotice(systemLanguage()), false,
				func() { _ = w.server.Show("", "") })
		}
		w.background.Go(func() {
			desktop.Serve(ctx, launchers, func(r desktop.Request) error {
				if r.Quit {
					w.Quit()
					return nil
				}
				return w.server.Show("", r.Link)
			})
		})
	})
}

func (a *app) quitDesktop(ctx context.Context) error {
	ctx, cancel := a.Deadline(ctx, desktopTimeout)
	defer cancel()
	instance := a.desktopInstance()
	err := instance.Send(desktop.Request{Quit: true})
	if err == nil {
		err = instance.AwaitEnd(ctx)
	}
	if err != nil && !errors.Is(err, desktop.ErrNotRunning) {
		return cli.Fail("desktop quit", err)
	}
	return a.Answer("desktop", sessionapi.Desktop{Profile: a.Profile}, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "%s the desktop client of profile %s is not running now\n", st.Green("✓"), a.Profile)
	})
}

func (a *app) changeLauncher(verb string, change func(desktop.App) (string, error)) error {
	doc := sessionapi.Launcher{Installed: verb == "install"}
	app, err := a.desktopApp()
	if err == nil {
		doc.File, err = change(app)
	}
	if err != nil {
		return cli.Fail("desktop "+verb, err)
	}
	return a.Answer("desktop.launcher", doc, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "%s %sed %s\n", st.Green("✓"), verb, render.Printable(doc.File))
	})
}

// systemLanguage returns the language of a POSIX locale, such as de_DE, or "".
func systemLanguage() string {
	tag, _, _ := strings.Cut(cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LC_MESSAGES"), os.Getenv("LANG")), ".")
	return tag
}
