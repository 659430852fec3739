package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/chat"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// plainChat is chat without a screen. It prints messages as they arrive, and sends or runs each typed line
// until the input ends.
func (a *app) plainChat(ctx context.Context, c *client.Client, conversation string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	after, err := c.LastSeq(ctx)
	if err != nil {
		return err
	}
	defer a.stayOnline(ctx)()
	input := &lineChat{app: a, ctx: ctx, to: conversation}
	if conversation == "" {
		a.Say("%s", plainChatHelp)
	} else {
		input.handle("/log . -n 10")
	}
	ended := make(chan error, 1)
	go func() {
		defer stop()
		lines := bufio.NewScanner(a.In)
		lines.Buffer(nil, client.MaxText+1)
		for lines.Scan() && ctx.Err() == nil && input.handle(lines.Text()) {
		}
		ended <- lines.Err()
	}()
	err = a.svc.Follow(ctx, client.Filter{After: after}, func(m client.Message) error {
		if _, typed := input.sent.Load(m.ID); typed && m.Mine { // send has printed its status
			return nil
		}
		return a.printMessage(m)
	}, a.printChange)
	select {
	case readErr := <-ended:
		a.Linger(context.WithoutCancel(ctx), c)
		if errors.Is(readErr, bufio.ErrTooLong) {
			return cli.Fail("chat", fault.New(fault.Invalid, "", "a line is longer than %d bytes", client.MaxText))
		}
	default: // interrupted while reading a line
	}
	return err
}

const plainChatHelp = `/to PEER selects a conversation, /conv list lists them, and /quit exits. Any other line
that begins with / is a sessionctl command, in which . is the conversation; /help COMMAND explains one.`

// lineChat handles the lines that are typed in plainChat.
type lineChat struct {
	app *app
	ctx context.Context
	to  string // the selected conversation; "": none

	sent sync.Map // IDs of the messages that were typed here
}

// handle sends a line or runs it as a command. It returns false if chat should end.
func (l *lineChat) handle(line string) bool {
	if strings.TrimSpace(line) == "" {
		return true
	}
	a := l.app
	args, text := chat.CommandIn(line, l.to)
	switch {
	case args == nil && l.to == "":
		a.Warn("not sent: select a conversation with /to PEER")
		return true
	case args == nil:
		l.send(text)
	case chat.IsQuit(args):
		return false
	case len(args) == 1 && args[0] == "help":
		fmt.Fprintln(a.Out, plainChatHelp)
		return true
	case args[0] == "to" && len(args) > 1:
		peer, err := a.svc.FindPeer(l.ctx, strings.Join(args[1:], " "))
		if err != nil {
			cli.Report(a.Err, false, err)
			return true
		}
		l.to = peer.String()
		a.execute(l.ctx, []string{"log", l.to, "-n", "10"}, a.Out, a.Err)
	default:
		a.execute(l.ctx, args, a.Out, a.Err)
	}
	if l.to != "" && l.ctx.Err() == nil { // writing implies having read
		_, _ = a.svc.Interactive(a.Terminal).MarkRead(l.ctx, sessionapi.PeerRequest{Peer: l.to})
	}
	return true
}

func (l *lineChat) send(text string) {
	var id ident.MessageID
	_, _ = rand.Read(id[:])
	l.sent.Store(id, true)
	a := l.app
	sent, err := a.svc.Interactive(a.Terminal).Send(l.ctx, sessionapi.SendRequest{To: []string{l.to},
		SendOptions: sessionapi.SendOptions{Text: text, ID: id.String(), Wait: "stored"}})
	for _, s := range sent {
		view.WriteSent(a.Out, render.StyleFor(a.Out), s.Receipt, s.To, s.ToStranger)
	}
	cli.Report(a.Err, false, err)
}
