package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) attachmentCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "attachment",
		Short:   "List, download and open the files of messages",
		GroupID: "talk",
		Example: `  sessionctl attachment list bob
  sessionctl attachment list bob --pictures
  sessionctl attachment get 3f9a2c1b --out Downloads`,
	}
	var open sessionapi.AttachmentRequest
	c.AddCommand(a.attachmentListCommand(), a.attachmentGetCommand(), a.attachmentSaveAllCommand(),
		bind(a, &cobra.Command{
			Use: "open ID",
			Long: `open opens a copy of the file, which is erased with its message or after a day. ID is as
for "attachment get", which saves a copy that stays.

Without a desktop, for example over ssh, a picture is drawn in the terminal (see the
setting pictures). A voice message is played with the command in the setting player, if
there is one. A program, a script or a launcher is opened only after you confirm it, or
with --yes.`,
			Example: "  sessionctl attachment open last:bob",
			Args:    exactly("ID"),
		}, (*service.Service).OpenAttachment, withArgs(&open, &open.ID), writeSaved))
	return c
}

func (a *app) attachmentListCommand() *cobra.Command {
	var r sessionapi.AttachmentListRequest
	c := bind(a, &cobra.Command{
		Use: "list PEER", Aliases: []string{"ls"}, Example: "  sessionctl attachment list bob",
		Args: exactly("PEER"), ValidArgsFunction: a.completePeers,
	}, (*service.Service).ListAttachments, withArgs(&r, &r.Peer),
		func(w io.Writer, st render.Style, messages []client.Message) {
			view.WriteAttachmentTable(w, messages, a.now())
			for _, m := range messages {
				if r.Pictures {
					view.WriteAttachments(w, st, m, a.now(), a.drawPreviews(m))
				}
			}
		})
	c.Flags().BoolVar(&r.Pictures, "pictures", false, "draw previews of pictures, on a terminal")
	return c
}

func (a *app) attachmentGetCommand() *cobra.Command {
	var r sessionapi.AttachmentGetRequest
	c := bind(a, &cobra.Command{
		Use: "get ID [--out DIR]",
		Long: `get saves files in a directory. ID names one file, such as 3f9a2c1b.2, or all files of a
message, such as 3f9a2c1b or last:bob.

A file gets its name only when it is complete and verified. An existing file is not
overwritten; the new one gets a number. If the download is interrupted, the same command
resumes it.`,
		Example: `  sessionctl attachment get 3f9a2c1b
  sessionctl attachment get last:bob --out Downloads`,
		Args: exactly("ID"),
	}, (*service.Service).GetAttachment, withArgs(&r, &r.ID), writeSaved)
	outFlag(c, &r.Out)
	return c
}

func (a *app) attachmentSaveAllCommand() *cobra.Command {
	var r sessionapi.AttachmentSaveAllRequest
	c := bind(a, &cobra.Command{
		Use: "save-all PEER [--out DIR]", Example: "  sessionctl attachment save-all bob --out holiday",
		Args: exactly("PEER"), ValidArgsFunction: a.completePeers,
	}, (*service.Service).SaveAllAttachments, withArgs(&r, &r.Peer), writeSaved)
	outFlag(c, &r.Out)
	return c
}

func outFlag(c *cobra.Command, out *string) {
	c.Flags().StringVarP(out, "out", "o", ".", "save in `DIR`, which is created if needed")
	_ = c.MarkFlagDirname("out")
}

func writeSaved(w io.Writer, st render.Style, files []service.Saved) {
	for _, f := range files {
		fmt.Fprintf(w, "%s %s  %s\n", st.Green("✓"), render.Printable(f.Path), render.Size(int64(f.Size)))
	}
}
