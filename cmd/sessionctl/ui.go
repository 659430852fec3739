package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/desktop"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/webui"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) uiCommand() *cobra.Command {
	var noOpen bool
	var port uint16
	c := &cobra.Command{
		Use:   "ui [--no-open] [--port PORT]",
		Short: "Open the messenger in your browser",
		Long: `ui serves the messenger to your browser on this machine, until you press Ctrl-C. Keys and messages stay in
this process. Without an account, the first screen creates, restores or links one.

The printed address works once, within two minutes. Run ui again for another.`,
		Example: `  sessionctl ui
  sessionctl ui --no-open --port 8470`,
		GroupID: "start",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.serveUI(cmd.Context(), port, !noOpen)
		},
	}
	c.Flags().BoolVar(&noOpen, "no-open", false, "only print the address")
	c.Flags().Uint16Var(&port, "port", 0, "listen on `PORT` (default: the one that this profile used last)")
	return c
}

func (a *app) serveUI(ctx context.Context, port uint16, open bool) error {
	if a.web != nil { // forwarded to the process that serves the page already
		return a.launchAgain(ctx, open)
	}
	listeners, err := a.listenForUI(port)
	if err != nil {
		return cli.Fail("ui", err, a.Self()+" ui   # takes a free port")
	}
	return a.servePage(ctx, listeners, open, func(_ context.Context, w *window) {
		at := w.server.Launch()
		if err := a.printAddress(at); err != nil {
			a.Warn("%v", err)
		}
		if open {
			w.background.Go(func() { a.openBrowser(w, at) })
		}
		a.Say("It runs until you press Ctrl-C.")
	})
}

func (a *app) newWindow(ctx context.Context) (*window, error) {
	app, err := a.desktopApp()
	w := &window{App: app, app: a, notifier: desktop.NewNotifier(app)}
	w.ctx, w.quit = context.WithCancel(ctx)
	return w, err
}

// servePage serves the page until ctx ends or the user quits. Without onDesktop, the browser may be on another machine.
func (a *app) servePage(ctx context.Context, listeners []net.Listener, onDesktop bool,
	ready func(context.Context, *window)) error {
	w, err := a.newWindow(ctx)
	defer w.background.Wait()
	defer w.Quit()
	if err != nil {
		return err
	}
	system := systemKeyring{a.Profile}
	a.Unlock = func(locked *client.Locked) (string, error) {
		if locked.Entry != "" {
			if password, err := system.Get(locked.Entry); err == nil {
				return password, nil
			}
		}
		return "", locked // the page asks
	}
	cfg := webui.Config{Session: a.Session, Service: a.svc, Host: a.hostOrWarn, Exports: exportKeys{}, Keyring: system,
		Name: a.uiName(), ForgetName: func() error { return os.RemoveAll(a.uiFile(".name")) }}
	if onDesktop {
		cfg.Desktop = w
		w.background.Go(w.showNotifications)
	}
	w.server = webui.New(cfg, listeners...)
	a.web = w.server
	defer func() { a.web = nil }()
	return w.server.Serve(w.ctx, func() {
		a.Yields = false // the page is up, so the command cannot start over in a daemon
		ready(w.ctx, w)
	})
}

// uiFile returns the path of a file that belongs to this profile's page. It is outside the profile, which may
// not exist yet.
func (a *app) uiFile(extension string) string {
	return filepath.Join(a.Home, "ui", a.Profile+extension)
}

// uiName returns the secret label of the page's host name. Like the port, it stays the same if it can.
func (a *app) uiName() string {
	fresh := strings.ToLower(rand.Text())
	if last, err := os.ReadFile(a.uiFile(".name")); err == nil && len(last) == len(fresh) &&
		strings.Trim(string(last), "abcdefghijklmnopqrstuvwxyz234567") == "" {
		return string(last)
	}
	_ = os.WriteFile(a.uiFile(".name"), []byte(fresh), 0o600) // as for the port
	return fresh
}

// listenForUI listens on port, or else on the profile's last one, to which the browser has bound its
// permissions for the microphone and for notifications.
func (a *app) listenForUI(port uint16) ([]net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(a.uiFile("")), 0o700); err != nil {
		return nil, err
	}
	if port != 0 {
		return listenOnLoopback(strconv.Itoa(int(port)))
	}
	last, _ := os.ReadFile(a.uiFile(".port"))
	if len(last) > 0 {
		if all, err := listenOnLoopback(string(last)); err == nil {
			return all, nil
		}
	}
	all, err := listenOnLoopback("0")
	if err == nil && len(last) == 0 {
		// Without the file, the browser only asks for its permissions again.
		_ = os.WriteFile(a.uiFile(".port"), []byte(strconv.Itoa(all[0].Addr().(*net.TCPAddr).Port)), 0o600)
	}
	return all, err
}

// listenOnLoopback listens on a port of 127.0.0.1, and on the same of ::1, which browsers try first for a name below
// localhost.
func listenOnLoopback(port string) ([]net.Listener, error) {
	v4, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return nil, err
	}
	v6, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv6loopback, Port: v4.Addr().(*net.TCPAddr).Port})
	if err == nil {
		return []net.Listener{v4, v6}, nil
	}
	if other, probeErr := net.Listen("tcp", "[::1]:0"); probeErr == nil { // another program has the port
		return nil, errors.Join(err, other.Close(), v4.Close())
	}
	return []net.Listener{v4}, nil
}

func (a *app) printAddress(at webui.Launch) error {
	doc := sessionapi.UI{URL: at.Loopback, BrowserURL: at.Private, Profile: a.Profile}
	return a.Answer("ui", doc, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "Starling for profile %s: %s\n", a.Profile, st.Bold(at.Private))
		fmt.Fprintln(w, st.Dim("If your browser cannot open that: "+at.Loopback))
	})
}

func (a *app) openBrowser(w *window, at webui.Launch) (opened bool) {
	err := w.OpenWindow(at)
	if err != nil {
		a.Warn("no browser was opened (%v); copy the address into one", err)
	}
	return err == nil
}

// launchAgain prints another address of the running page. With open, it returns when a browser has taken that.
func (a *app) launchAgain(ctx context.Context, open bool) error {
	at := a.web.Launch()
	if err := a.printAddress(at); err != nil || !open {
		return err
	}
	w, err := a.newWindow(ctx)
	defer w.Quit()
	if err != nil {
		return err
	}
	w.server = a.web
	if !a.openBrowser(w, at) {
		w.Quit()
	}
	w.background.Wait()
	return nil
}
