package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) attachmentOpenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "open ID",
		Short: "Fetch a file of a message, and open it with the program that this machine has for it",
		Long: `open writes the file into a new directory for temporary files, where it stays, and opens it. ID is as in
"attachment get".

Where there is no desktop, as over ssh, a picture is drawn in the terminal, as "settings set pictures" says. A
voice message is played by the program of "settings set player", if one is set.`,
		Example: "  sessionctl attachment open last:bob",
		Args:    exactly("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, files, err := a.filesNamed(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			dir, err := os.MkdirTemp("", "starling-")
			if err != nil {
				return cli.Fail("attachment open", err)
			}
			paths, err := a.saveFiles(cmd, c, files, dir, "attachment get "+render.Quote(args[0]))
			for i, path := range paths {
				if err == nil {
					err = a.openFile(cmd.Context(), c, files[i], path)
				}
			}
			return err
		},
	}
}

// openFile shows a file that lies at path, and returns when the program that does so has ended.
func (a *app) openFile(ctx context.Context, c *client.Client, f client.Attachment, path string) error {
	opener := exec.CommandContext(ctx, "xdg-open", path)
	if runtime.GOOS == "darwin" {
		opener = exec.CommandContext(ctx, "open", path)
	}
	player, err := c.Preference(ctx, "player")
	switch {
	case err != nil:
		return err
	case len(f.Waveform) > 0 && player != "":
		// The user's own words, as a shell takes them; the path is an argument and no part of them.
		opener = exec.CommandContext(ctx, "sh", "-c", player+` "$1"`, "sh", path)
		if !a.Forwarded { // keys of the player, such as pause
			opener.Stdin, opener.Stdout, opener.Stderr = os.Stdin, os.Stderr, os.Stderr
		}
	case strings.HasPrefix(f.Type, "image/") && !hasDesktop() && a.drawFile(a.Out, path):
		return nil
	}
	if err := opener.Run(); err != nil {
		return cli.Fail("open "+render.Printable(path), err, "ls "+render.Quote(path)+"   # it is there")
	}
	return a.markPlayed(ctx, c, f)
}

// markPlayed tells the other devices of the account that a voice message was heard.
func (a *app) markPlayed(ctx context.Context, c *client.Client, f client.Attachment) error {
	ref := f.Ref()
	found, err := c.Messages(ctx, client.Filter{ID: &ref.ID, From: &ref.Author})
	if err != nil || len(found) == 0 || found[0].Mine || found[0].Played || len(f.Waveform) == 0 {
		return err
	}
	if _, err := c.Message(found[0].Ref()).MarkPlayed(ctx); err != nil {
		return cli.Fail("mark as played", err)
	}
	a.Linger(ctx, c)
	return nil
}

// hasDesktop reports whether a window could appear.
func hasDesktop() bool {
	return runtime.GOOS != "linux" || os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != ""
}
