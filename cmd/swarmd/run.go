package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/volume"
)

func (a *app) runCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "run [--config FILE]",
		Short: "Run one node in the foreground",
		Long: `Runs one node until SIGTERM or Ctrl-C. Flags override the environment, which overrides the
configuration file; "swarmd config explain" shows the source of each setting. Logs go to
stderr. SIGHUP reloads log.level.`,
		Example: `  swarmd run --config ./home/node-1/swarmd.yaml
  SWARMD_LOG_FORMAT=json swarmd run --config /etc/swarmd/swarmd.yaml --log.level debug`,
		Args: cobra.NoArgs,
	}
	configFlag(cmd, &file)
	typed := layerFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		loaded, err := a.load(file, typed())
		if err != nil {
			return err
		}
		cfg := loaded.Config
		if err := becomeService(cfg); err != nil {
			return cli.Fail("switch to the user swarmd", err)
		}
		level := new(slog.LevelVar)
		log := newLogger(cmd.ErrOrStderr(), cfg.Log.Format, level)
		setLevel(level, cfg.Log.Level)
		for _, name := range loaded.Ignored {
			log.Warn("ignoring an environment variable that matches no setting", "name", name)
		}
		n, err := node.New(cfg, node.Options{Logger: log, OnHung: a.exitHung(cmd.ErrOrStderr())})
		if errors.Is(err, node.ErrKeyGone) {
			return runError(cfg, err)
		}
		if err != nil {
			return cli.Fail("start node "+cfg.Name, err)
		}
		stop := onHangup(func() {
			loaded, err := a.load(file, typed())
			if err != nil {
				log.Error("configuration not reloaded", "err", err)
				return
			}
			setLevel(level, loaded.Config.Log.Level)
			log.Info("configuration reloaded", "level", loaded.Config.Log.Level)
		})
		defer stop()
		ctx, end := context.WithCancel(cmd.Context())
		var beside sync.WaitGroup
		beside.Go(func() { tuneGC(ctx) })
		defer beside.Wait()
		defer end()
		return runError(cfg, n.Run(cmd.Context()))
	}
	return cmd
}

// exitHung returns what ends the process when the disk does not answer. The last line may wait for the same
// disk, so nobody waits for it.
func (a *app) exitHung(stderr io.Writer) func(error) {
	return func(err error) {
		said := make(chan struct{})
		go func() {
			defer close(said)
			cli.Report(stderr, a.json, &cli.Error{What: "run node", Cause: err, Code: "STO-103",
				Exit: cli.ExitDisk, Try: []string{"dmesg --level err,warn   # look for disk errors"}})
		}()
		select {
		case <-said:
		case <-time.After(time.Second):
		}
		os.Exit(cli.ExitDisk)
	}
}

// runError gives what a node ended with its exit code.
func runError(cfg node.Config, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, node.ErrNewerData):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "STO-101", Exit: cli.ExitNewerData,
			Try: []string{"swarmd version"}}
	case errors.Is(err, node.ErrDisk), errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EIO):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "STO-103", Exit: cli.ExitDisk,
			Try: []string{"df -h " + plain.Arg(cfg.DataDir), "dmesg --level err,warn   # look for disk " +
				"errors"}}
	case errors.Is(err, node.ErrDataDir): // a restart would not help
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "CFG-102", Exit: cli.ExitUsage,
			List: []string{"the node's user must own " + cfg.DataDir + "; under systemd, a directory outside " +
				"/var/lib/swarmd, /mnt, /media and /srv must also be in the unit's ReadWritePaths"},
			Try: []string{"systemctl edit swarmd"}}
	case errors.Is(err, volume.ErrNoMapping):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "CFG-102", Exit: cli.ExitUsage,
			List: []string{"move the data there, and set data_dir in the configuration"}}
	case errors.Is(err, node.ErrMarker):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "CFG-102", Exit: cli.ExitUsage,
			List: []string{"this file keeps a node that has lost its data from voting twice",
				"set marker_file, or SWARMD_MARKER_FILE, to a file in a lasting, writable directory outside " + cfg.DataDir}}
	case errors.Is(err, node.ErrKeyGone):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "NET-108", Exit: cli.ExitNetwork,
			Try: []string{"swarmd node replace " + plain.Arg(cfg.Advertise.Peer) +
				"   # on the operator's machine; prints a join token for this one"}}
	case errors.Is(err, node.ErrClone): // if it were restarted, it would take over when the original reboots
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "NET-109", Exit: cli.ExitDenied,
			Try: []string{"swarmd join-token create   # on the operator's machine, to add a node"}}
	case errors.Is(err, node.ErrOutgrown): // each restart would accept mail for a few seconds
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "NET-111", Exit: cli.ExitDenied,
			List: []string{"continue the cluster from the other node's copy, then add this machine again"},
			Try: []string{"swarmd node remove " + plain.Arg(cfg.Advertise.Peer) + " --lost   # on the other node, " +
				"with admin.key", "swarmd reset   # on this machine; then join with a new token"}}
	case errors.Is(err, node.ErrRemoved):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "NET-107", Exit: cli.ExitNetwork,
			Try: []string{resetHint(filepath.Join(filepath.Dir(cfg.IdentityFile), node.ConfigFile)),
				"swarmd join-token create   # on the operator's machine, to join again"}}
	case errors.Is(err, fault.Unauthenticated):
		return &cli.Error{What: "join the cluster as " + cfg.Name, Cause: err, Code: "NET-107",
			Exit: cli.ExitNetwork, Try: []string{
				"swarmd join-token create   # on the operator's machine; prints the command to run here"}}
	case errors.Is(err, fault.Exists):
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Code: "STO-102", Exit: cli.ExitFailed}
	case errors.Is(err, fault.Unavailable): // a port or an address; systemd gives up on ExitNetwork
		return &cli.Error{What: "run node " + cfg.Name, Cause: err, Exit: cli.ExitFailed}
	}
	return &cli.Error{What: "run node " + cfg.Name, Cause: err}
}

func newLogger(w io.Writer, format string, level slog.Leveler) *slog.Logger {
	opts := &slog.HandlerOptions{Level: level}
	if format == "json" {
		return slog.New(slog.NewJSONHandler(w, opts))
	}
	return slog.New(slog.NewTextHandler(w, opts))
}

// setLevel sets a level that Validate has checked.
func setLevel(v *slog.LevelVar, name string) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(name)); err == nil {
		v.Set(l)
	}
}
