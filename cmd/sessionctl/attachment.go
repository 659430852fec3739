package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// fileTimeout bounds how long a command stays with files: as long as they move there is no reason to end.
const fileTimeout = 24 * time.Hour

func (a *app) attachmentCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "attachment",
		Short:   "The files of messages: list, fetch and open them",
		GroupID: "talk",
		Example: `  sessionctl attachment list bob
  sessionctl attachment list bob --pictures
  sessionctl attachment get 3f9a2c1b --out Downloads`,
	}
	show := false
	list := &cobra.Command{
		Use:               "list PEER",
		Aliases:           []string{"ls"},
		Short:             "List the files of a conversation, oldest first",
		Example:           "  sessionctl attachment list bob",
		Args:              exactly("PEER"),
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, found, err := a.filesOf(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			doc := sessionapi.Attachments{Attachments: []sessionapi.AttachmentOfMessage{}}
			for _, m := range found {
				doc.Attachments = append(doc.Attachments, sessionapi.AttachmentsOf(m)...)
			}
			return a.Answer("attachment.list", doc,
				func(w io.Writer, st render.Style) {
					view.WriteAttachmentTable(w, found, time.Now())
					for _, m := range found {
						if show {
							view.WriteAttachments(w, st, m, a.drawPreviews(m))
						}
					}
				})
		},
	}
	list.Flags().BoolVar(&show, "pictures", false, "show previews of the pictures, on a terminal")
	c.AddCommand(list, a.attachmentGetCommand(), a.attachmentOpenCommand(), a.attachmentSaveAllCommand())
	return c
}

// filesOf returns the messages of a conversation that have files.
func (a *app) filesOf(ctx context.Context, peer string) (c *client.Client, found []client.Message, err error) {
	if c, err = a.OpenCached(ctx); err != nil {
		return nil, nil, err
	}
	id, err := a.find(c).AnyPeer(ctx, peer)
	if err != nil {
		return nil, nil, err
	}
	all, err := c.Messages(ctx, client.Filter{Conversation: id.String()})
	for _, m := range all {
		if len(m.Attachments) > 0 {
			found = append(found, m)
		}
	}
	return c, found, err
}

func (a *app) attachmentGetCommand() *cobra.Command {
	out := "."
	c := &cobra.Command{
		Use:   "get ID [--out DIR]",
		Short: "Fetch a file of a message, or all of its files, into a directory",
		Long: `get writes the files of a message into a directory. ID is that of a file, such as 3f9a2c1b.2, or of its
message, such as 3f9a2c1b or last:bob.

A file gets its name once all of it is there and is what was sent. One of that name that is there already
stays, and the new one gets a number. After Ctrl-C or without a network the same command goes on where it was.`,
		Example: `  sessionctl attachment get 3f9a2c1b
  sessionctl attachment get last:bob --out Downloads`,
		Args: exactly("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, files, err := a.filesNamed(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			_, err = a.saveFiles(cmd, c, files, out, "attachment get "+render.Quote(args[0]))
			return err
		},
	}
	outFlag(c, &out)
	return c
}

// filesNamed returns the file that ref names, or all of its message.
func (a *app) filesNamed(ctx context.Context, ref string) (*client.Client, []client.Attachment, error) {
	c, err := a.OpenCached(ctx)
	if err != nil {
		return nil, nil, err
	}
	ref, number, one := strings.Cut(ref, ".")
	m, err := a.find(c).Message(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	files := m.Attachments
	if n, err := strconv.Atoi(number); one && err == nil && n > 0 && n <= len(files) {
		return c, files[n-1 : n], nil
	}
	if one || len(files) == 0 {
		return nil, nil, cli.Fail("no such file", fault.New(fault.NotFound, "", "message %s has %s",
			m.ID.Short(), render.Count(len(files), "file")), a.Self()+" attachment list "+m.Conversation)
	}
	return c, files, nil
}

func (a *app) attachmentSaveAllCommand() *cobra.Command {
	out := "."
	c := &cobra.Command{
		Use:               "save-all PEER [--out DIR]",
		Short:             "Fetch all files of a conversation into a directory",
		Example:           "  sessionctl attachment save-all bob --out holiday",
		Args:              exactly("PEER"),
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, found, err := a.filesOf(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var files []client.Attachment
			for _, m := range found {
				files = append(files, m.Attachments...)
			}
			_, err = a.saveFiles(cmd, c, files, out, "attachment save-all "+render.Quote(args[0]))
			return err
		},
	}
	outFlag(c, &out)
	return c
}

func outFlag(c *cobra.Command, out *string) {
	c.Flags().StringVarP(out, "out", "o", *out, "write into `DIR`, which is made if need be")
	_ = c.MarkFlagDirname("out")
}

// saveFiles fetches files into a directory, tells each that is there, and returns their paths. What cannot be
// had keeps none of the others away.
func (a *app) saveFiles(cmd *cobra.Command, c *client.Client, files []client.Attachment, dir,
	verb string) (paths []string, err error) {
	if err := os.MkdirAll(a.Path(dir), 0o755); err != nil {
		return nil, cli.Fail("make "+render.Printable(dir), err)
	}
	ctx, cancel := a.Deadline(cmd.Context(), fileTimeout)
	defer cancel()
	again := a.Self() + " " + verb + " --out " + render.Quote(dir)
	var failed []error
	for _, f := range files {
		stop := a.moving(c, "fetching", f.Message(), false)
		path, err := c.SaveAttachment(ctx, f, a.Path(dir))
		path = filepath.Join(dir, filepath.Base(path)) // as the user named the directory
		stop()
		what := "fetch " + render.Quote(f.Name)
		switch {
		case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
			return nil, cli.Fail(what+": not all of it is here", err, again+"   # goes on")
		case errors.Is(err, fault.Unavailable):
			return nil, session.NetworkError(what+": not all of it is here", err, again+"   # goes on")
		case err != nil:
			failed = append(failed, cli.Fail(what, err))
			continue
		}
		if err := a.Answer("attachment.saved", sessionapi.SavedOf(f, path), func(w io.Writer, st render.Style) {
			fmt.Fprintf(w, "%s %s  %s\n", st.Green("✓"), render.Printable(path), render.Size(int64(f.Size)))
		}); err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, gather(failed, len(files))
}

// moving shows how far the files of a message have come, in one direction.
func (a *app) moving(c *client.Client, what string, id ident.MessageID, outgoing bool) (stop func()) {
	return a.ProgressOfBytes(what, func() (done, total int64) {
		for _, t := range c.FileTransfers() {
			if t.Message == id && t.Outgoing == outgoing {
				done, total = done+t.Done, total+t.Total
			}
		}
		return done, total
	})
}
