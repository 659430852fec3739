package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/chat"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// plainChat is the messenger without a screen: messages are printed as they come, lines are sent or are
// commands. The end of what is typed ends it.
func (a *app) plainChat(ctx context.Context, cmd *cobra.Command, c *client.Client,
	conversation string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	after, err := c.LastSeq(ctx)
	if err != nil {
		return err
	}
	events := c.Events()
	defer events.Close()
	a.Start(ctx, c)
	defer a.host()()
	a.NoteOffline(ctx, c)
	typist := &lineChat{app: a, ctx: ctx, cmd: cmd, to: conversation}
	if conversation == "" {
		a.Say("/to PEER says whom you write to, /conv list who is there, /help the rest, /quit leaves.")
	} else {
		typist.do("/log . -n 10")
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer stop()
		typed := bufio.NewScanner(a.In)
		typed.Buffer(nil, client.MaxText+1)
		for ctx.Err() == nil && typed.Scan() && typist.do(typed.Text()) {
		}
	}()
	err = a.follow(ctx, c, events, client.Filter{After: after}, func(m client.Message) error {
		if _, typed := typist.sent.Load(m.ID); typed && m.Mine { // how it went is said below it
			return nil
		}
		return a.printMessage(m)
	})
	if ctx.Err() == nil {
		return err
	}
	select {
	case <-ended:
		a.Linger(context.WithoutCancel(ctx), c)
	default: // Ctrl-C: nobody waits for the end of a line
	}
	return nil
}

// lineChat does what is typed in the messenger without a screen.
type lineChat struct {
	app *app
	ctx context.Context // ends with the messenger
	cmd *cobra.Command
	to  string // the conversation that is written to; "": none yet

	sent sync.Map // IDs of what was typed here
}

// do sends a line or plays it as a command, and reports whether the messenger goes on.
func (l *lineChat) do(line string) (goOn bool) {
	if strings.TrimSpace(line) == "" {
		return true
	}
	args, text := chat.CommandIn(line, l.to)
	switch {
	case args == nil && l.to == "":
		l.app.Warn("whom do you write to? /to PEER says it")
		return true
	case args == nil:
		var id ident.MessageID
		_, _ = rand.Read(id[:])
		l.sent.Store(id, true)
		args = []string{"send", "--id", id.String(), "--", l.to, text}
	case args[0] == "quit":
		return false
	case args[0] == "to" && len(args) > 1:
		peer, err := l.app.find(l.app.Client).AnyPeer(l.ctx, strings.Join(args[1:], " "))
		if err != nil {
			cli.Report(l.app.Err, false, err)
			return true
		}
		l.to = peer.String()
		args = []string{"log", l.to, "-n", "10"}
	}
	l.app.execute(l.ctx, sessionapi.CommandLine{Args: append(sameProfile(l.cmd), args...), Person: true,
		Ends: true, Dir: l.app.Dir}, nil, l.app.Out, l.app.Err)
	if id, err := ident.ParsePeer(l.to); err == nil && l.ctx.Err() == nil {
		_, _ = l.app.Client.Conversation(id).MarkRead(l.ctx) // who answers has read
	}
	return true
}

// sameProfile are the flags that a command needs to be about the profile of another one.
func sameProfile(cmd *cobra.Command) (out []string) {
	for flag, name := range map[string]string{"-p": "profile", "--home": "home", "--cluster": "cluster"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			out = append(out, flag, f.Value.String())
		}
	}
	return out
}

// executeCaptured plays a command for the messenger, and returns what it prints.
func (a *app) executeCaptured(cmd *cobra.Command, args []string) string {
	var out bytes.Buffer
	all := cli.NewOutput(&out) // it lets one write at a time
	a.execute(context.WithoutCancel(cmd.Context()), sessionapi.CommandLine{Args: append(sameProfile(cmd), args...),
		Person: true, Ends: true, Dir: a.Dir}, nil, all, all)
	return out.String()
}
