package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
)

// daemonState is a running daemon. It implements service.Daemon.
type daemonState struct {
	app    *app
	ctx    context.Context // ends with the daemon
	cancel func()
	since  time.Time
	notes  notes

	mu    sync.Mutex
	hooks map[string]func() // stops each hook, by name
}

// runDaemons runs a daemon for each of the named profiles.
func (a *app) runDaemons(ctx context.Context, stdio bool, httpAddr string) error {
	profiles := strings.Split(a.Profile, ",")
	if len(profiles) == 1 {
		return a.runDaemon(ctx, stdio, httpAddr)
	}
	if stdio || httpAddr != "" {
		return cli.Usage("daemon run: --stdio and --http need one profile, got %d", len(profiles))
	}
	all, ctx := errgroup.WithContext(ctx)
	for _, name := range profiles {
		one := newApp(a.In, a.Out, a.Err)
		one.JSON, one.Quiet, one.NoInput, one.Yes, one.Process = a.JSON, a.Quiet, a.NoInput, a.Yes, a.Process
		one.Profile, one.Home, one.Cluster, one.Password = name, a.Home, a.Cluster, a.Password
		one.Program, one.Timeout, one.Logger = a.Program, a.Timeout, a.Logger
		one.Proxy, one.Getenv = a.Proxy, a.Getenv
		one.alerts.Self = one.Self()
		all.Go(func() error {
			defer one.Close()
			ctx, fail := context.WithCancelCause(ctx)
			defer fail(nil)
			one.Fail = fail
			return one.FinalError(ctx, one.runDaemon(ctx, false, ""))
		})
	}
	return all.Wait()
}

// runDaemon serves the profile until ctx ends, the daemon is stopped, or with stdio the input ends.
func (a *app) runDaemon(ctx context.Context, stdio bool, httpAddr string) error {
	ctx, stop, err := a.startDaemon(ctx, !stdio && httpAddr == "", service.MessengerDownloadSize())
	if err != nil {
		return err
	}
	defer stop()
	if httpAddr != "" {
		stopHTTP, err := a.serveHTTP(ctx, httpAddr)
		if err != nil {
			return err
		}
		defer stopHTTP()
	}
	if stdio {
		a.server().Serve(ctx, a.In, a.Out)
		return nil
	}
	status := a.daemon.Status()
	if err := a.Answer("daemon.ready", status, func(w io.Writer, _ render.Style) {
		fmt.Fprintf(w, "%s is listening on %s\n", a.Profile, cmp.Or(status.Socket, httpAddr))
	}); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// startDaemon opens and connects the profile, runs its hooks and serves its socket until stop. The returned
// context ends when the daemon is asked to stop. Without needsSocket, a socket that cannot be created is only
// a warning. downloadSize applies while the setting download-size is not set.
func (a *app) startDaemon(ctx context.Context, needsSocket bool,
	downloadSize int64) (running context.Context, stop func(), err error) {
	c, err := a.Open(ctx)
	if err != nil {
		return nil, nil, err
	}
	running, cancel := context.WithCancel(ctx)
	d := &daemonState{app: a, ctx: running, since: time.Now(), cancel: cancel, hooks: map[string]func(){},
		notes: notes{added: make(chan struct{}, 1)}}
	a.LongRunning, a.daemon = true, d
	a.svc = a.newService(a.daemonProcess())
	a.noteEvents()
	a.Start(ctx, c)
	stopDownloads := c.StartDownloads(downloadSize)
	hooks, hooksErr := a.svc.Hooks(ctx)
	stopHost, err := a.host()
	stop = func() {
		cancel()
		stopDownloads()
		stopHost()
		d.StopHook("")
	}
	switch {
	case err != nil && needsSocket:
		stop()
		return nil, nil, err
	case err != nil:
		a.warnNoSocket(err)
	}
	if hooksErr != nil {
		a.Warn("hooks are not running: %v", hooksErr)
	}
	for _, hook := range hooks {
		d.StartHook(hook)
	}
	return running, stop, nil
}

// serveHTTP listens on a loopback address until stop.
func (a *app) serveHTTP(ctx context.Context, addr string) (stop func(), err error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || !net.ParseIP(host).IsLoopback() {
		return nil, cli.Usage("--http %s: want a loopback address, such as 127.0.0.1:7788", addr)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, cli.Fail("daemon run --http", err)
	}
	srv := &http.Server{Handler: a.Failures().Handler(a.server().HTTP(ctx)), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = srv.Serve(l) }()
	a.Say("http://%s/ accepts requests with a token", l.Addr())
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		_ = srv.Shutdown(ctx) // completes the response to daemon.stop
		_ = srv.Close()
	}, nil
}

// Status implements service.Daemon.
func (d *daemonState) Status() sessionapi.DaemonStatus {
	a := d.app
	socket, err := filepath.Abs(a.Socket())
	if _, statErr := os.Stat(socket); err != nil || statErr != nil {
		socket = ""
	}
	network := a.Client.Net()
	return sessionapi.DaemonStatus{Profile: a.Profile, AccountID: a.Client.Account().ID.String(),
		PID:    os.Getpid(),
		Socket: socket, Online: network.Connected, Since: sessionapi.Millis(d.since),
		Mailbox: sessionapi.MailboxOf(network.Mailbox)}
}

// stopTimeout is how long a stopping daemon waits for a caller to read its response.
const stopTimeout = 5 * time.Second

// Stop implements service.Daemon.
func (d *daemonState) Stop(ctx context.Context) {
	go func() {
		defer d.cancel()
		select {
		case <-daemon.Responded(ctx):
		case <-time.After(stopTimeout):
		case <-d.ctx.Done():
		}
	}()
}

// StartHook implements service.Daemon.
func (d *daemonState) StartHook(hook sessionapi.KeptHook) {
	ctx, cancel := context.WithCancel(d.ctx)
	var done sync.WaitGroup
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hooks[hook.Name] = func() {
		cancel()
		done.Wait()
	}
	done.Go(func() {
		a := d.app
		if err := bot.Run(ctx, botLog{hook.Hook, a.callService, a.Warn}, a.handlerOf(hook)); ctx.Err() == nil {
			a.Warn("hook %s has stopped: %v", hook.Name, err)
		}
	})
}

// StopHook implements service.Daemon. The name "" stops all hooks.
func (d *daemonState) StopHook(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for hook, stop := range d.hooks {
		if hook == name || name == "" {
			stop()
			delete(d.hooks, hook)
		}
	}
}
