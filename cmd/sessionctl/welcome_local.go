package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/desktop"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// localClusterTimeout bounds the start of a cluster on this machine, which "go run" may have to build first.
const localClusterTimeout = 5 * time.Minute

// localClusterDir returns the data directory of the trial cluster on this machine.
func (a *app) localClusterDir() string { return filepath.Join(a.Home, "here") }

func (a *app) localCluster(ctx context.Context) (*directory.ClusterFile, error) {
	return a.LoadCluster(ctx, filepath.Join(a.localClusterDir(), "cluster.json"))
}

// localClusterCommand returns the command that starts the trial cluster.
func (a *app) localClusterCommand() string {
	return cli.Typed("swarmd") + " dev --data-dir " + render.Quote(a.localClusterDir())
}

// isServing reports whether a cluster responds before ctx ends.
func (a *app) isServing(ctx context.Context, cf *directory.ClusterFile) bool {
	_, err := a.WaitCluster(ctx, cf)
	return err == nil
}

// startLocalCluster starts a cluster on this machine that outlives this command.
func (a *app) startLocalCluster(ctx context.Context) error {
	log := filepath.Join(a.Home, "here.log")
	if err := os.MkdirAll(a.Home, 0o700); err != nil {
		return err
	}
	process, ended, err := startDetached(append(cli.Program("swarmd"), "dev", "--data-dir", a.localClusterDir()), log)
	if err != nil {
		return cli.Fail("start a local cluster", err,
			a.localClusterCommand()+"   # in another terminal, then try again")
	}
	ctx, cancel := context.WithTimeout(ctx, localClusterTimeout)
	defer cancel()
	stopWaiting := a.Waiting("starting five nodes on this machine")
	defer stopWaiting()
	for poll := time.NewTicker(100 * time.Millisecond); ; {
		soon, stop := context.WithTimeout(ctx, time.Second)
		cf, err := a.localCluster(soon)
		ready := err == nil && a.isServing(soon, cf)
		stop()
		if ready {
			poll.Stop()
			stopWaiting()
			a.Say("It runs in the background. To stop it: %s\nTo start it again: %s", killCommand(process),
				a.localClusterCommand())
			return a.useCluster(ctx, filepath.Join(a.localClusterDir(), "cluster.json"))
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		said, _ := os.ReadFile(log)
		if ended.Load() || bytes.Contains(said, []byte("error: ")) {
			why := strings.TrimSpace(string(said[max(0, len(said)-500):]))
			return cli.Fail("start a local cluster", fault.New(fault.Unavailable, "", "%s", why),
				a.localClusterCommand()+"   # in another terminal")
		}
	}
}

// startDetached starts a command that outlives this process and writes to the file log. It returns the ID of the
// process, and a flag that is set when it has ended.
func startDetached(words []string, log string) (process int, ended *atomic.Bool, err error) {
	out, err := os.Create(log)
	if err != nil {
		return 0, nil, err
	}
	defer out.Close()
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	desktop.Detach(cmd)
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	ended = new(atomic.Bool)
	go func() {
		_ = cmd.Wait() // the log has the reason
		ended.Store(true)
	}()
	return cmd.Process.Pid, ended, nil
}

// killCommand returns the command that stops a process.
func killCommand(process int) string {
	if runtime.GOOS == "windows" {
		return "taskkill /f /pid " + strconv.Itoa(process)
	}
	return "kill " + strconv.Itoa(process)
}
