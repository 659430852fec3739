package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// app is what every verb shares.
type app struct {
	environ []string
	json    bool
}

func newRoot(environ []string) *cobra.Command {
	a := &app{environ: environ}
	root := &cobra.Command{
		Use:   "swarmd",
		Short: "Run and operate the nodes of a private messenger",
		Long: `swarmd runs a node of a Starling cluster and provides the operator's commands. A cluster
stores end-to-end encrypted messages, and relays them over up to three hops.

In a small cluster one node may see both a client's address and its mailbox, and in a small or
quiet one an operator can work out who talks to whom. Whoever serves the web app could read
what its users send and receive.`,
		Example: `  swarmd create --cluster club --host a.example.net    create a cluster on this machine
  swarmd invite create --label bob                     print the link that a friend needs
  swarmd dev                                           run 5 nodes in this process
  swarmd init --cluster home --nodes 5 --out ./home    create keys and configuration for 5 nodes
  swarmd run --config ./home/node-1/swarmd.yaml        run one of them
  swarmd status --config ./home/node-1/swarmd.yaml     show the state of the cluster`,
	}
	root.PersistentFlags().BoolVar(&a.json, "json", false, "print JSON")
	root.AddGroup(&cobra.Group{ID: "start", Title: "Start:"}, &cobra.Group{ID: "watch", Title: "Watch:"},
		&cobra.Group{ID: "users", Title: "Users:"}, &cobra.Group{ID: "repair", Title: "Change and repair:"})
	add := func(group string, cmds ...*cobra.Command) {
		for _, c := range cmds {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("start", a.createCommand(), a.devCommand(), a.initCommand(), a.joinCommand(), a.runCommand(),
		a.configCommand())
	add("watch", a.statusCommand(), a.nodeCommand(), a.swarmCommand(), a.healthCommand(), a.checkCommand(),
		a.debugCommand(), a.faultCommand())
	add("users", a.inviteCommand(), a.userCommand(), a.admissionCommand(), a.linkCommand(), a.webCommand())
	add("repair", a.tokenCommand(), a.backupCommand(), a.limitCommand(), a.adminCommand(), a.signerCommand(),
		a.filesCommand(), a.recoverCommand(), a.resetCommand())
	add("", cli.ManCommand("8"), cli.VersionCommand())
	a.explainNoAnswer(root)
	return root
}

// explainNoAnswer gives all commands that query a node the same error when none answers.
func (a *app) explainNoAnswer(c *cobra.Command) {
	for _, sub := range c.Commands() {
		a.explainNoAnswer(sub)
	}
	run := c.RunE
	if run == nil || c.Flags().Lookup("admin") == nil {
		return
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if !errors.Is(err, node.ErrNoAnswer) || errors.Is(err, context.Canceled) {
			return err
		}
		given := func(name string) string {
			if f := cmd.Flags().Lookup(name); f != nil {
				return f.Value.String()
			}
			return ""
		}
		e := &cli.Error{Cause: err, Code: "NET-100", Exit: cli.ExitNetwork}
		if described, ok := errors.AsType[*cli.Error](err); ok {
			e.What, e.Cause = described.What, described.Cause
		}
		config := "--config DIR/swarmd.yaml"
		if file := given("config"); file != "" {
			config = "--config " + plain.Arg(file)
		} else if given("admin") == "" && given("ops") == "" {
			config = ""
		}
		e.Try = []string{strings.TrimSpace("swarmd run " + config)}
		if given("admin") == "" && given("ops") == "" && runsAsService(a.configFile(given("config"))) {
			e.Try = []string{"systemctl start swarmd", "journalctl -u swarmd"}
		}
		if cmd.Name() == recoverName {
			e.Try = append(e.Try, strings.TrimSpace("swarmd "+recoverName+" "+config)+"   # while it runs")
		}
		return e
	}
}

// getenv returns a variable of the environment that main was given.
func (a *app) getenv(name string) string {
	for _, kv := range a.environ {
		if v, ok := strings.CutPrefix(kv, name+"="); ok {
			return v
		}
	}
	return ""
}

// configFlag adds --config.
func configFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "config", "",
		"configuration `FILE` (default $SWARMD_CONFIG, then the first that exists of ./swarmd.yaml, "+
			"./swarmd-node/swarmd.yaml and /etc/swarmd/swarmd.yaml)")
}

// layerFlags adds a flag per key of the configuration and returns what was typed.
func layerFlags(cmd *cobra.Command) func() map[string]string {
	for _, k := range node.Keys() {
		cmd.Flags().String(k.Name, "", k.Doc)
	}
	return func() map[string]string {
		typed := make(map[string]string)
		for _, k := range node.Keys() {
			if f := cmd.Flags().Lookup(k.Name); f.Changed {
				typed[k.Name] = f.Value.String()
			}
		}
		return typed
	}
}

// configFile is the configuration file that is meant: the one given, that of the environment, or
// one where create and join write it; "" if none.
func (a *app) configFile(given string) string {
	if given != "" {
		return given
	}
	if file := a.getenv(node.EnvConfig); file != "" {
		return file
	}
	for _, dir := range []string{".", defaultOut, node.PackagedDir} {
		file := filepath.Join(dir, node.ConfigFile)
		// Only root and the service may look into the package's directory.
		if _, err := os.Stat(file); err == nil || dir == node.PackagedDir &&
			errors.Is(err, fs.ErrPermission) {
			return file
		}
	}
	return ""
}

// load reads the configuration from all layers and turns its problems into an error with a line each.
func (a *app) load(file string, flags map[string]string) (*node.Loaded, error) {
	file = a.configFile(file)
	loaded, err := node.Load(node.Layers{File: file, Env: a.environ, Flags: flags})
	if err == nil {
		return loaded, nil
	}
	if problems, ok := errors.AsType[node.Problems](err); ok {
		e := &cli.Error{What: "configuration has " + count(len(problems), "problem"), Code: "CFG-100",
			Exit: cli.ExitFailed, List: problems}
		if file == "" {
			e.Try = []string{"swarmd init --cluster home --nodes 5 --out home",
				"swarmd run --config home/node-1/swarmd.yaml"}
		} else {
			e.Try = []string{"swarmd config explain --config " + file}
		}
		return loaded, e
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, &cli.Error{Cause: err, Code: "CFG-102", Exit: cli.ExitFailed,
			List: []string{"run the command with sudo"}}
	}
	if errors.Is(err, fault.NotFound) {
		return nil, &cli.Error{Cause: err, Code: "CFG-101", Exit: cli.ExitFailed,
			Try: []string{"swarmd init --cluster home --nodes 5 --out home"}}
	}
	return nil, &cli.Error{Cause: err, Code: "CFG-102", Exit: cli.ExitFailed}
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
