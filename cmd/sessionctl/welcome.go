package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// localClusterTimeout bounds the start of a cluster on this machine, which "go run" may have to build first.
const localClusterTimeout = 5 * time.Minute

// welcome runs the guided setup: it selects a cluster, creates an account, and opens chat.
func (a *app) welcome(cmd *cobra.Command) error {
	ask := asker{app: a, lines: bufio.NewReader(io.LimitReader(a.In, 1<<20))}
	a.Say("Welcome to Starling: private messages through a cluster of your own. Press Ctrl-C to quit.\n")
	if others := a.ProfileNames(); len(others) > 0 {
		a.Say("This machine has accounts in the profiles %s.", strings.Join(others, ", "))
		name, err := ask.line(cmd.Context(), "Which one? Press Enter to create a new account")
		if err != nil {
			return err
		}
		if slices.Contains(others, name) {
			a.Profile = name
			a.alerts.Self = a.Self()
			return a.chat(cmd, nil, false)
		}
	}
	if err := a.chooseCluster(cmd.Context(), &ask); err != nil {
		return err
	}
	if err := a.makeAccount(cmd.Context(), &ask); err != nil {
		return err
	}
	if err := a.offerUsername(cmd.Context(), &ask); err != nil {
		return err
	}
	a.Close() // chat opens it again
	return a.chat(cmd, nil, false)
}

// asker prompts for lines of input.
type asker struct {
	*app
	lines *bufio.Reader
}

// line prompts for one line. Errors: cancelled (exit code 11) at the end of input; ctx's.
func (a *asker) line(ctx context.Context, question string) (string, error) {
	if !strings.HasSuffix(question, "?") {
		question += ":"
	}
	fmt.Fprint(a.Err, question+" ")
	type answer struct {
		text string
		err  error
	}
	came := make(chan answer, 1)
	go func() {
		text, err := a.lines.ReadString('\n')
		came <- answer{strings.TrimSpace(text), err}
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case got := <-came:
		if got.err != nil {
			return "", &cli.Error{What: "no input to read", Cause: got.err, Code: "USE-101",
				Exit: cli.ExitCancelled}
		}
		return got.text, nil
	}
}

// chooseCluster selects the current cluster if it responds, and otherwise prompts for one.
func (a *app) chooseCluster(ctx context.Context, ask *asker) error {
	if cf, err := a.ClusterFile(ctx); err == nil {
		soon, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if isServing(soon, cf) {
			a.Say("Your account will live in the cluster %s.", render.Printable(cf.Name))
			return nil
		}
	}
	a.Say("An account lives in a cluster: a few servers that friends, a club or a company run.")
	for {
		typed, err := ask.line(ctx, "Paste its link or the path of its file, or press Enter to start one "+
			"here")
		if err != nil {
			return err
		}
		if typed == "" {
			err = a.startLocalCluster(ctx)
		} else {
			err = a.useCluster(ctx, typed)
		}
		if err == nil || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
		cli.Report(a.Err, false, err)
	}
}

// useCluster makes the cluster of a link, a file or a context the current context.
func (a *app) useCluster(ctx context.Context, typed string) error {
	cf, err := session.LoadCluster(ctx, a.Home, typed)
	if err != nil {
		return cli.Fail("read cluster", err)
	}
	body, err := cf.Encode()
	if err != nil {
		return err
	}
	name := "cluster-" + cf.ID.String()[:8]
	if err := clictx.Add(a.Home, name, body); err != nil {
		return err
	}
	if _, err := clictx.Use(a.Home, name); err != nil {
		return err
	}
	a.Cluster = ""
	return nil
}

// localClusterDir returns the data directory of the trial cluster on this machine.
func (a *app) localClusterDir() string { return filepath.Join(a.Home, "here") }

func (a *app) localCluster(ctx context.Context) (*directory.ClusterFile, error) {
	return session.LoadCluster(ctx, a.Home, filepath.Join(a.localClusterDir(), "cluster.json"))
}

// localClusterCommand returns the command that starts the trial cluster.
func (a *app) localClusterCommand() string {
	return cli.Typed("swarmd") + " dev --data-dir " + render.Quote(a.localClusterDir())
}

// isServing reports whether a cluster responds before ctx ends.
func isServing(ctx context.Context, cf *directory.ClusterFile) bool {
	_, err := session.WaitCluster(ctx, cf)
	return err == nil
}

// startLocalCluster starts a cluster on this machine that outlives this command.
func (a *app) startLocalCluster(ctx context.Context) error {
	log := filepath.Join(a.Home, "here.log")
	if err := os.MkdirAll(a.Home, 0o700); err != nil {
		return err
	}
	start := exec.CommandContext(ctx, "sh", "-c",
		"nohup "+a.localClusterCommand()+" >"+render.Quote(log)+" 2>&1 </dev/null & echo $!")
	started, err := start.Output()
	if err != nil {
		return cli.Fail("start a local cluster", err,
			a.localClusterCommand()+"   # in another terminal, then try again")
	}
	process, err := strconv.Atoi(strings.TrimSpace(string(started)))
	if err != nil {
		return cli.Fail("start a local cluster", err)
	}
	ctx, cancel := context.WithTimeout(ctx, localClusterTimeout)
	defer cancel()
	stopWaiting := a.Waiting("starting five nodes on this machine")
	defer stopWaiting()
	for poll := time.NewTicker(100 * time.Millisecond); ; {
		soon, stop := context.WithTimeout(ctx, time.Second)
		cf, err := a.localCluster(soon)
		ready := err == nil && isServing(soon, cf)
		stop()
		if ready {
			poll.Stop()
			stopWaiting()
			a.Say("It runs in the background. To stop it: kill %d\nTo start it again: %s", process,
				a.localClusterCommand())
			return a.useCluster(ctx, filepath.Join(a.localClusterDir(), "cluster.json"))
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		said, _ := os.ReadFile(log)
		if !isAlive(process) || bytes.Contains(said, []byte("error: ")) {
			why := strings.TrimSpace(string(said[max(0, len(said)-500):]))
			return cli.Fail("start a local cluster", fault.New(fault.Unavailable, "", "%s", why),
				a.localClusterCommand()+"   # in another terminal")
		}
	}
}

func isAlive(process int) bool {
	p, err := os.FindProcess(process)
	return err == nil && p.Signal(syscall.Signal(0)) == nil
}

// makeAccount creates the account. It discards it unless the user confirms the recovery phrase.
func (a *app) makeAccount(ctx context.Context, ask *asker) error {
	usual := ""
	if me, err := user.Current(); err == nil {
		usual = me.Username
	}
	var phrase string
	for a.Client == nil {
		name, err := ask.line(ctx, "\nWhat do others call you? Enter is "+render.Printable(usual))
		if err != nil {
			return err
		}
		cfg, err := a.Config(ctx)
		if err != nil {
			return err
		}
		stop := a.Waiting("creating the account")
		a.Client, phrase, err = client.Create(ctx, cfg, cmp.Or(name, usual))
		stop()
		switch {
		case errors.Is(err, fault.Invalid): // an invalid name: ask again
			cli.Report(a.Err, false, err)
		case err != nil:
			return a.createError(err)
		}
	}
	if err := a.confirmPhrase(ctx, ask, phrase); err != nil {
		return a.discardAccount(err)
	}
	return nil
}

// confirmPhrase shows the recovery phrase and asks for two of its words.
func (a *app) confirmPhrase(ctx context.Context, ask *asker, phrase string) error {
	words := strings.Fields(phrase)
	for {
		a.Say("\nThese 24 words restore your account on any machine. Write them on paper:\n")
		terminal.WritePhrase(a.Err, render.StyleFor(a.Err), phrase)
		if _, err := ask.line(ctx, "\nPress Enter to hide them; they are not shown again"); err != nil {
			return err
		}
		cli.NewOutput(a.Err).Clear()
		right := true
		two := rand.Perm(len(words))[:2]
		slices.Sort(two)
		for _, i := range two {
			word, err := ask.line(ctx, fmt.Sprintf("Which word is number %d?", i+1))
			if err != nil {
				return err
			}
			right = right && strings.EqualFold(word, words[i])
		}
		if right {
			return nil
		}
		a.Say("That is not the right word. Here is the phrase once more.")
	}
}
