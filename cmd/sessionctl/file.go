package main

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// me is how people type the conversation with themselves.
const me = "me"

func (a *app) fileCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "file",
		Short: "Files that you keep for yourself, on all your devices",
		Long: `file keeps files in the conversation with yourself ("log me"). FILE behind get and rm is the name, of which
the newest file counts, or the ID that "file list" shows.`,
		GroupID: "talk",
		Example: `  sessionctl file put notes.pdf
  sessionctl file list
  sessionctl file get notes.pdf --out Downloads
  sessionctl file rm notes.pdf`,
	}
	c.AddCommand(a.filePutCommand(), a.fileGetCommand(), &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the files, oldest first",
		Example: "  sessionctl file list",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, found, err := a.filesOf(cmd.Context(), me)
			if err != nil {
				return err
			}
			doc := sessionapi.Attachments{Attachments: []sessionapi.AttachmentOfMessage{}}
			for _, m := range found {
				doc.Attachments = append(doc.Attachments, sessionapi.AttachmentsOf(m)...)
			}
			return a.Answer("attachment.list", doc,
				func(w io.Writer, _ render.Style) { view.WriteAttachmentTable(w, found, time.Now()) })
		},
	}, &cobra.Command{
		Use:   "rm FILE",
		Short: "Remove a file from all your devices and from the nodes",
		Long: `rm deletes the message that brought the file, wherever it is. One that has several files goes with "delete",
which takes all of them.`,
		Example: "  sessionctl file rm notes.pdf",
		Args:    exactly("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, m, f, err := a.ownFile(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if n := len(m.Attachments); n > 1 {
				return cli.Fail("remove "+render.Quote(f.Name), fault.New(fault.Invalid, "message "+m.ID.Short(),
					"has %d files", n), a.Self()+" delete "+m.ID.Short()+" --for-everyone")
			}
			if m, err = c.Message(m.Ref()).DeleteForEveryone(cmd.Context()); err != nil {
				return cli.Fail("remove "+render.Quote(f.Name), err)
			}
			a.Linger(cmd.Context(), c)
			return a.Answer("message", sessionapi.MessageOf(m), func(w io.Writer, st render.Style) {
				_, _ = io.WriteString(w, st.Green("✓")+" removed "+render.Printable(f.Name)+"\n")
			})
		},
	})
	return c
}

func (a *app) filePutCommand() *cobra.Command {
	f := sendFlags{original: true}
	c := &cobra.Command{
		Use:   "put FILE... [--keep D]",
		Short: "Keep files for yourself",
		Long: `put sends each file to yourself, as it is: your other devices can fetch it as long as the nodes keep it, and
this one keeps it until you remove it. FILE "-" is stdin.`,
		Example: `  sessionctl file put notes.pdf --keep 30d
  tar cz notes | sessionctl file put - --name notes.tar.gz`,
		Args: atLeast("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.files = args
			keep, err := f.keepFor()
			if err != nil {
				return err
			}
			files, done, err := a.openFiles(cmd.Context(), []string{me}, f)
			if err != nil {
				return err
			}
			defer done()
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			ctx, cancel := a.Deadline(cmd.Context(), fileTimeout)
			defer cancel()
			for _, one := range files { // each in a message of its own, with which it can go
				out := client.Outgoing{Files: []client.File{one}, Keep: keep}
				if err := a.deliver(ctx, cmd, c, []string{me}, []ident.Peer{c.Account().ID}, out,
					client.StateStored); err != nil {
					return err
				}
			}
			return nil
		},
	}
	c.Flags().StringVar(&f.name, "name", "", "what the file is called from now on: `NAME`")
	keepFlag(c, &f.keep)
	return c
}

func keepFlag(c *cobra.Command, keep *string) {
	c.Flags().StringVar(keep, "keep", "", "the nodes keep the files for `D`, such as 30d, instead of 14 days")
}

// keepFor reads --keep; 0: it is not given.
func (f *sendFlags) keepFor() (time.Duration, error) {
	if f.keep == "" {
		return 0, nil
	}
	if len(f.files) == 0 {
		return 0, cli.Usage("--keep %s: there are no files; --expire is for messages", f.keep)
	}
	return parseSpan("--keep", f.keep)
}

func (a *app) fileGetCommand() *cobra.Command {
	out := "."
	c := &cobra.Command{
		Use:     "get FILE [--out DIR]",
		Short:   "Fetch a file into a directory",
		Long:    `get does what "attachment get" does, which also has the files of other conversations.`,
		Example: "  sessionctl file get notes.pdf --out Downloads",
		Args:    exactly("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, _, f, err := a.ownFile(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			_, err = a.saveFiles(cmd, c, []client.Attachment{f}, out, "file get "+render.Quote(args[0]))
			return err
		},
	}
	outFlag(c, &out)
	return c
}

// ownFile returns the file that the user keeps under a name or an ID, and its message.
func (a *app) ownFile(ctx context.Context, name string) (c *client.Client, m client.Message, f client.Attachment,
	err error) {
	c, found, err := a.filesOf(ctx, me)
	if err != nil {
		return c, m, f, err
	}
	for _, m := range slices.Backward(found) {
		for _, f := range m.Attachments {
			if f.Name == name {
				return c, m, f, nil
			}
		}
	}
	if _, files, err := a.filesNamed(ctx, name); err == nil {
		for _, m := range found {
			if m.Ref() == files[0].Ref() {
				return c, m, files[0], nil
			}
		}
	}
	return c, m, f, cli.Fail("no such file", fault.New(fault.NotFound, "", "you keep none called %q", name),
		a.Self()+" file list")
}
