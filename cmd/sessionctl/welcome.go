package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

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
	if moves, err := a.askIfMoving(cmd.Context(), &ask); err != nil || moves {
		return err
	}
	created, err := a.makeAccount(cmd, &ask)
	if err == nil && created {
		err = a.offerUsername(cmd.Context(), &ask)
	}
	if err != nil {
		return err
	}
	a.Close() // chat opens it again
	return a.chat(cmd, nil, false)
}

// asker prompts for lines of input.
type asker struct {
	*app
	lines      *bufio.Reader
	invitation string // that the user has pasted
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

// yes prompts until the answer is yes or no. Errors: those of line.
func (a *asker) yes(ctx context.Context, question string) (bool, error) {
	for {
		answer, err := a.line(ctx, question+" (yes or no)?")
		if err != nil {
			return false, err
		}
		switch strings.ToLower(answer) {
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
	}
}

// chooseCluster selects the current cluster if it responds, and otherwise prompts for one.
func (a *app) chooseCluster(ctx context.Context, ask *asker) error {
	if cf, err := a.ClusterFile(ctx); err == nil {
		soon, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if a.isServing(soon, cf) {
			a.Say("Your account will live in the cluster %s.", render.Printable(cf.Name))
			ask.noteInvitation(a.Cluster)
			return nil
		}
	}
	a.Say("An account lives in a cluster: a few servers that friends, a club or a company run.")
	for {
		typed, err := ask.line(ctx, "Paste your invitation, the cluster's link or the path of its file, or "+
			"press Enter to start one here")
		if err != nil {
			return err
		}
		if link, several := pasted.Link(typed); several == nil {
			typed = link
		}
		if typed == "" {
			err = a.startLocalCluster(ctx)
		} else {
			ask.noteInvitation(typed)
			err = a.useCluster(ctx, typed)
		}
		if err == nil || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
		cli.Report(a.Err, false, err)
	}
}

// noteInvitation remembers what the user typed if it is an invitation, and forgets any earlier one.
func (a *asker) noteInvitation(typed string) {
	a.invitation = ""
	if admission.IsLink(typed) {
		a.invitation = typed
	}
}

// useCluster makes the cluster of a link, a file or a context the current context.
func (a *app) useCluster(ctx context.Context, typed string) error {
	if err := a.refuseDeviceLink(typed); err != nil {
		return err
	}
	cf, err := a.LoadCluster(ctx, typed)
	if err != nil {
		return cli.Fail("read cluster", err)
	}
	name, err := a.RememberCluster(cf)
	if err != nil {
		return err
	}
	if _, err := clictx.Use(a.Home, name); err != nil {
		return err
	}
	a.Cluster = ""
	return nil
}

// askIfMoving keeps the user of a cluster that continues under a new link from creating a second account.
func (a *app) askIfMoving(ctx context.Context, ask *asker) (moves bool, err error) {
	cf, err := a.ClusterFile(ctx)
	if err != nil || cf.Successor == nil {
		return false, err
	}
	a.Say("The cluster %s has moved, and its accounts move with their devices.", render.Printable(cf.Name))
	if moves, err = ask.yes(ctx, "Already using Starling, with an account that has yet to move"); moves {
		a.Say("Paste the link into that app, under Settings > Network > Use a new server link. Or run this with that profile:\n\n"+
			"  sessionctl net accept %s", render.Printable(cmp.Or(ask.invitation, cf.Link().String())))
	}
	return moves, err
}

// makeAccount creates an account, or adds this device to the one that the user has. It discards a new account
// unless the user confirms the recovery phrase.
func (a *app) makeAccount(cmd *cobra.Command, ask *asker) (created bool, err error) {
	ctx, usual := cmd.Context(), ""
	if me, err := user.Current(); err == nil {
		usual = me.Username
	}
	if l, err := admission.ParseLink(ask.invitation); err == nil && l.Token != nil {
		if l.InviterName != "" && len(l.GroupNames) > 0 {
			a.Say("%s invites you to %s.", l.InviterName, strings.Join(l.GroupNames, ", "))
		} else if l.InviterName != "" {
			a.Say("%s invites you.", l.InviterName)
		}
		a.Say("If you create an account, the person who invited you becomes your contact and sees your name.")
	}
	a.Say("\nIf you already have an account, type /link to use it here too, or /restore to enter its " +
		"recovery phrase.")
	for {
		name, err := ask.line(ctx, "What do others call you? Enter is "+render.Printable(usual))
		if err != nil {
			return false, err
		}
		switch strings.ToLower(name) {
		case "/link":
			return false, a.join(cmd, "")
		case "/restore":
			err = a.guidedRestore(cmd, ask)
		default:
			created, err = true, a.guidedCreate(ctx, ask, cmp.Or(name, usual))
		}
		if a.Client != nil || ctx.Err() != nil || !errors.Is(err, fault.Invalid) &&
			!errors.Is(err, fault.NotFound) {
			return created, err
		}
		created = false
		cli.Report(a.Err, false, err) // a mistyped name or phrase
	}
}

// guidedCreate creates the account, and asks for an invitation if the cluster wants one.
func (a *app) guidedCreate(ctx context.Context, ask *asker, name string) error {
	if strings.HasPrefix(name, "/") || client.IsClusterLink(name) {
		return fault.New(fault.Invalid, "", "type your name, /link or /restore")
	}
	for {
		cfg, err := a.Config(ctx)
		if err != nil {
			return err
		}
		cfg.Invitation = ask.invitation
		tell := false
		if client.AsksPseudonym(cfg.Invitation) {
			a.Warn(pseudonymWarning)
			if tell, err = ask.yes(ctx, pseudonymQuestion); err != nil {
				return err
			}
		}
		phrase, err := a.svc.CreateAccount(ctx, cfg, client.CreateOptions{Name: name, TellPseudonym: tell})
		if err == nil {
			if err := a.confirmPhrase(ctx, ask, phrase); err != nil {
				return a.discardAccount(err)
			}
			a.finishInit(ctx, cfg)
			a.note = cmp.Or(a.note, strings.Join(a.Client.Net().Caveats, "; "))
			return nil
		}
		if !errors.Is(err, client.ErrNotAdmitted) {
			return a.createError(err)
		}
		for cli.Report(a.Err, false, err); ; cli.Report(a.Err, false, err) {
			if ask.invitation, err = ask.line(ctx,
				"Paste an invitation from the operator or a member"); err != nil {
				return err
			}
			_, err = admission.ParseLink(ask.invitation)
			if err = cmp.Or(a.refuseDeviceLink(ask.invitation), err); err == nil {
				break
			}
		}
		if err := a.useCluster(ctx, ask.invitation); err != nil {
			return err
		}
	}
}

// guidedRestore adds this device to the account of a recovery phrase.
func (a *app) guidedRestore(cmd *cobra.Command, ask *asker) error {
	words, err := a.ReadPhrase("")
	if err == nil {
		err = service.CheckPhrase(words)
	}
	if err != nil {
		return err
	}
	cli.NewOutput(a.Err).Clear()
	cfg, err := a.Config(cmd.Context())
	if err != nil {
		return err
	}
	a.Say("Another device of the account can approve this one and pass on its messages. Without one, the " +
		"account is recovered: only a backup brings messages back, and contacts see the recovery.")
	has, err := ask.yes(cmd.Context(), "Do you still have such a device")
	if err != nil {
		return err
	}
	return a.restore(cmd, cfg, words, client.RestoreOptions{NoWait: !has})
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
