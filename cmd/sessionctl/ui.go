package main

import (
	"context"
	"fmt"
	"html"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/webui"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) uiCommand() *cobra.Command {
	var noOpen bool
	var port uint16
	c := &cobra.Command{
		Use:   "ui [--no-open] [--port PORT]",
		Short: "Open the messenger in your browser",
		Long: `ui serves the messenger to your browser on 127.0.0.1, until you press Ctrl-C. Keys and messages stay in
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
		return a.launch(ctx, a.web.LaunchURL(), open, true)
	}
	listener, err := a.listenForUI(port)
	if err != nil {
		return cli.Fail("ui", err, a.Self()+" ui   # takes a free port")
	}
	askPassword := a.Unlock
	a.Unlock = func(locked *client.Locked) (string, error) {
		if locked.Entry == "" {
			return "", locked // the page asks
		}
		return askPassword(locked)
	}
	server := webui.New(webui.Config{Session: a.Session, Service: a.svc, Host: a.hostOrWarn}, listener)
	a.web = server
	defer func() { a.web = nil }()
	return server.Serve(ctx, func() {
		a.Yields = false // the page is up, so the command cannot start over in a daemon
		if err := a.launch(ctx, server.LaunchURL(), open, false); err != nil {
			a.Warn("%v", err)
		}
		a.Say("It runs until you press Ctrl-C.")
	})
}

// uiFile returns the path of a file that belongs to this profile's page. It is outside the profile, which may
// not exist yet.
func (a *app) uiFile(extension string) string {
	return filepath.Join(a.Home, "ui", a.Profile+extension)
}

// listenForUI listens on port, or else on the profile's last one, to which the browser has bound its
// permissions for the microphone and for notifications.
func (a *app) listenForUI(port uint16) (net.Listener, error) {
	listen := func(port string) (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:"+port) }
	if err := os.MkdirAll(filepath.Dir(a.uiFile("")), 0o700); err != nil {
		return nil, err
	}
	if port != 0 {
		return listen(strconv.Itoa(int(port)))
	}
	last, readErr := os.ReadFile(a.uiFile(".port"))
	if l, err := listen(string(last)); err == nil && len(last) > 0 {
		return l, nil
	} else if err == nil {
		l.Close()
	}
	l, err := listen("0")
	if err == nil && (readErr != nil || len(last) == 0) {
		// Without the file, the browser only asks for its permissions again.
		_ = os.WriteFile(a.uiFile(".port"), []byte(strconv.Itoa(l.Addr().(*net.TCPAddr).Port)), 0o600)
	}
	return l, err
}

// launch prints the page's address and opens it. The browser gets a file that only this user can read, since
// other users can see a program's arguments.
func (a *app) launch(ctx context.Context, url string, open, wait bool) error {
	err := a.Answer("ui", sessionapi.UI{URL: url, Profile: a.Profile}, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "Starling for profile %s: %s\n", a.Profile, st.Bold(url))
	})
	if err != nil || !open {
		return err
	}
	page := `<!doctype html><title>Starling</title><meta http-equiv="refresh" content="0;url=` + html.EscapeString(url) + `">`
	if err := os.WriteFile(a.uiFile(".html"), []byte(page), 0o600); err != nil {
		return cli.Fail("open the browser", err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		// Some launchers return only when the browser exits, which must not end with this command.
		if err := a.Process.Launch(context.WithoutCancel(ctx), "", a.uiFile(".html")); err != nil &&
			ctx.Err() == nil {
			a.Warn("no browser was opened (%v); copy the address into one", err)
		}
	}()
	if wait {
		select {
		case <-done:
		case <-time.After(3 * time.Second):
		}
	}
	return nil
}
