package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) searchCommand() *cobra.Command {
	var r sessionapi.SearchRequest
	c := &cobra.Command{
		Use: "search WORD... [--in PEER] [--from PEER] [--has link]",
		Long: `search finds the messages on this device that contain all the words, even as parts of
longer words. It ignores case and accents unless --exact is given. It prints the newest
matches, oldest first, each with the command that shows its context.`,
		Example: `  sessionctl search lunch
  sessionctl search lunch friday --in team --from bob -n 5
  sessionctl search --has link --since 30d
  sessionctl search --exact "Lunch, on Friday?" --json`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(strings.Join(args, "")) == "" && r.Has == "" {
				return exactly("WORD")(cmd, nil)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Words = args
			found, err := a.svc.Search(cmd.Context(), r)
			if err == nil && len(found) == 0 {
				a.Warn("no message on this device matches")
			}
			return show(a, cmd, found, err, func(w io.Writer, st render.Style, found []client.Message) {
				for _, m := range found {
					a.tryWriting(w, st, m, func() { view.WriteMessage(w, st, m, a.placeOf(m), a.now()) })
					fmt.Fprintln(w, "  "+st.Dim("· "+a.Self()+" log --around "+sessionapi.ShortRef(m)))
				}
			})
		},
	}
	countFlag(c, &r.Number, "number", "n", 50, "print the newest `N` matches")
	f := c.Flags()
	f.StringVar(&r.In, "in", "", "only the conversation with `PEER`")
	f.StringVar(&r.From, "from", "", "only messages by `PEER`; me for your own")
	f.StringVar(&r.Since, "since", "", "only messages since `TIME`: 12h, 1w, yesterday, 2026-12-01")
	f.StringVar(&r.Has, "has", "", "only messages with a `KIND` of content: file, image, voice or link")
	f.BoolVar(&r.Exact, "exact", false, "match case, accents and spaces")
	_ = c.RegisterFlagCompletionFunc("in", a.completePeers)
	_ = c.RegisterFlagCompletionFunc("from", a.completeAccounts)
	choices(c, "has", "file", "image", "voice", "link")
	return c
}
