package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"image"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	tea "charm.land/bubbletea/v2"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/chat"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/media"
)

func (a *app) chatCommand() *cobra.Command {
	var plain bool
	c := &cobra.Command{
		Use:   "chat [PEER]",
		Short: "Open the full-screen messenger",
		Long: `chat shows your conversations and lets you read and write in them. F1 lists all keys,
Ctrl-K jumps to a conversation and Esc goes back.

It works offline: messages are queued and sent when the connection returns. Other
commands, a daemon and other chats can use the profile at the same time.

A line that begins with / runs a sessionctl command, in which a dot stands for the open
conversation: "/log . --since 2d", "/group add . carol". Begin with // to send a text that
starts with a slash.

To change keys and colours, write chat.yaml in the --home directory:
  keys: {jump: [ctrl+g], send: [ctrl+s]}
  colours: {name: red bold, unread: "#ff8800"}
The error for an unknown name lists the valid ones.

With --plain, or in a pipe, chat prints messages line by line and sends each line that you
type. This suits screen readers and slow connections.`,
		Example: `  sessionctl chat
  sessionctl chat bob
  sessionctl chat bob --plain`,
		GroupID:           "start",
		Args:              between(0, "PEER"),
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.chat(cmd, args, plain)
		},
	}
	c.Flags().BoolVar(&plain, "plain", false, "print and read lines instead of filling the terminal")
	return c
}

func (a *app) chat(cmd *cobra.Command, args []string, plain bool) error {
	if a.JSON {
		e := cli.Usage("chat is interactive and has no JSON output")
		e.Try = []string{a.Self() + " listen --json"}
		return e
	}
	ctx := cmd.Context()
	if !a.Forwarded { // otherwise the caller gets the signal
		hearing, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
		ctx = hearing
	}
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	conversation := ""
	if len(args) == 1 {
		peer, err := a.svc.FindPeer(ctx, args[0])
		if err != nil {
			return err
		}
		conversation = peer.String()
	}
	defer c.StartDownloads(service.MessengerDownloadSize())()
	screen, ok := a.chatScreen()
	if plain || !ok {
		return a.plainChat(ctx, c, conversation)
	}
	env := tea.EnvMsg(screen.Env)
	asSlashCommands := strings.NewReplacer(a.Self()+" ", "/", cmp.Or(a.Program, "sessionctl")+" ", "/")
	devices, err := c.Devices(ctx)
	if err != nil {
		return err
	}
	a.note = cmp.Or(chat.ReviewNote(devices), a.note)
	o := chat.Options{
		Conversation: conversation, Dir: a.Dir, Note: a.note, ASCII: chat.ASCII(env.Getenv), Now: a.now,
		Alert: func(e client.Event) string {
			if e.Kind == client.EventOffline && !session.LostSince(c).IsZero() {
				return "the cluster has not answered for over a week: /net status says what you can do"
			}
			return asSlashCommands.Replace(a.alerts.Text(context.WithoutCancel(ctx), c, e))
		},
		Execute: func(ctx context.Context, args []string) (string, int) {
			var printed bytes.Buffer
			out := cli.NewOutput(&printed) // serializes writes
			exit := a.execute(ctx, args, out, out)
			if exit != cli.ExitOK {
				return asSlashCommands.Replace(printed.String()), exit
			}
			return printed.String(), exit
		},
	}
	o.Picture, screen.Pictures = a.previews(env)
	if o.Keys, o.Theme, err = a.chatConfig(); err != nil {
		return err
	}
	a.LongRunning, a.OnEvent = true, nil // chat shows alerts itself
	var failures notes                   // they would disturb the screen, so they are printed when it has closed
	o.Failures, a.OnFailure = a.Failures(), failures.add
	defer func() {
		for _, text := range failures.drain() {
			a.Warn("%s", text)
		}
	}()
	a.Start(ctx, c)
	stop, err := a.host()
	defer stop()
	if err != nil {
		o.Note = "other commands cannot use the profile meanwhile: " + err.Error()
	}
	return chat.Run(ctx, a.svc, screen, o)
}

// chatScreen returns the terminal that chat can fill: this process's, or that of the forwarding caller.
func (a *app) chatScreen() (s chat.Screen, ok bool) {
	if a.remote == nil {
		in, out := a.Screen()
		return chat.Screen{In: in, Out: out, Env: os.Environ()}, in != nil
	}
	there := a.remote.Screen
	if there == nil {
		return s, false
	}
	return chat.Screen{In: a.remote, Out: a.remote.Out, Env: there.Env, Width: there.Width, Height: there.Height,
		OnResize: func(resized func(int, int)) { a.remote.Resized = resized }}, true
}

// chatConfig reads chat.yaml. It returns nil values if there is none.
func (a *app) chatConfig() (chat.Keys, chat.Theme, error) {
	path := filepath.Join(a.Home, "chat.yaml")
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, cli.Fail("read "+path, err)
	}
	defer f.Close()
	keys, theme, err := chat.ReadConfig(f)
	if err != nil {
		return nil, nil, cli.Fail("read "+path, err)
	}
	return keys, theme, nil
}

// protocols maps the values of the setting "pictures". For any other value the terminal is queried.
var protocols = map[picture.Way]tea.ImageProtocol{picture.Blocks: tea.ImageProtocolHalfBlocks,
	picture.Sixel: tea.ImageProtocolSixel, picture.Kitty: tea.ImageProtocolKitty}

// previewPixels limits the longer side of a decoded preview. Messages carry 192 pixels, and 32 cells have
// about 320.
const previewPixels = 320

// previews returns the function that decodes previews for chat, or nil if they are off, and their protocol.
func (a *app) previews(env tea.EnvMsg) (func([]byte) image.Image, tea.ImageProtocol) {
	way := a.pictureSetting()
	if way == picture.Off || env.Getenv("NO_COLOR") != "" {
		return nil, 0
	}
	return func(preview []byte) image.Image {
		if img, err := media.Shown(preview, previewPixels, picture.MaxSmall); err == nil {
			return img
		}
		return nil
	}, protocols[way]
}
