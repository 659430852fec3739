package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// reuseFor is how old a message may be for its files to be forwarded as they lie on the nodes: the new
// readers have a week then to fetch them.
const reuseFor = 7 * 24 * time.Hour

func (a *app) forwardCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "forward MESSAGE PEER...",
		Short: "Send the text and the files of a message to somebody else",
		Long: `forward sends what a message says as a message of yours; who wrote it first is not said. Its files are
not sent again while the nodes keep them for long enough.`,
		Example: "  sessionctl forward last:bob carol",
		GroupID: "talk",
		Args:    atLeast("MESSAGE", "PEER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			m, err := a.find(c).Message(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if m.Deleted || m.Notice != nil {
				return cli.Fail("forward", fault.New(fault.Invalid, "message "+m.ID.Short(),
					"was deleted, or nobody wrote it"))
			}
			ctx, cancel := a.Deadline(cmd.Context(), timeoutFor(len(m.Attachments)))
			defer cancel()
			out := client.Outgoing{Text: m.Text}
			for _, f := range m.Attachments {
				if time.Since(m.SentAt) < reuseFor && m.ExpiresAt.IsZero() {
					out.Forward = append(out.Forward, f)
					continue
				}
				in, err := c.OpenAttachment(ctx, f)
				if err != nil {
					return a.WrapError("forward", err)
				}
				defer in.Close()
				out.Files = append(out.Files, client.File{Name: f.Name, Type: f.Type, Size: int64(f.Size),
					Data: in, Media: f.Media})
			}
			ids, names := make([]ident.Peer, len(args)-1), make([]string, len(args)-1)
			for i, p := range args[1:] {
				if ids[i], err = a.find(c).Peer(ctx, p); err != nil {
					return err
				}
				names[i] = refs.PeerLabel(ctx, c, ids[i])
			}
			return a.deliver(ctx, cmd, c, names, ids, out, client.StateStored)
		},
	}
}
