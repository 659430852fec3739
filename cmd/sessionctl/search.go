package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) searchCommand() *cobra.Command {
	var in, from, since, has string
	var q client.Search
	c := &cobra.Command{
		Use:   "search WORD... [--in PEER] [--from PEER] [--has link]",
		Short: "Find messages by what they say, the newest ones",
		Long: `search finds the messages on this device that have all words, each anywhere in the text, also inside of
a word. Case and accents do not count, unless with --exact. The newest messages are printed, oldest first, each
with the command that shows what was said around it.`,
		Example: `  sessionctl search lunch
  sessionctl search lunch friday --in team --from bob -n 5
  sessionctl search --has link --since 30d
  sessionctl search --exact "Lunch, on Friday?" --json`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(strings.Join(args, "")) == "" && has == "" {
				return exactly("WORD")(cmd, nil)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Limit < 1 {
				return cli.Usage("-n %d: want 1 or more", q.Limit)
			}
			q.Text, q.Has = strings.Join(args, " "), client.Content(has)
			if since != "" {
				d, err := parseAge(since)
				if err != nil {
					return err
				}
				q.Since = time.Now().Add(-d)
			}
			return a.search(cmd.Context(), q, in, from)
		},
	}
	f := c.Flags()
	f.IntVarP(&q.Limit, "number", "n", 50, "print the newest `N` of them")
	f.StringVar(&in, "in", "", "only what was said to `PEER`, or in that group")
	f.StringVar(&from, "from", "", "only what `PEER` wrote; me: what you wrote")
	f.StringVar(&since, "since", "", "only what came in the last `D`: 90m, 12h, 2d")
	f.StringVar(&has, "has", "", "only messages with a `KIND` of thing: file, image, voice or link")
	f.BoolVar(&q.Exact, "exact", false, "the text as it is: case, accents and spaces count")
	_ = c.RegisterFlagCompletionFunc("in", a.completePeers)
	_ = c.RegisterFlagCompletionFunc("from", a.completeAccounts)
	_ = c.RegisterFlagCompletionFunc("has",
		cobra.FixedCompletions([]string{"file", "image", "voice", "link"}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

// search prints what q finds; in and from are as the user typed them.
func (a *app) search(ctx context.Context, q client.Search, in, from string) error {
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	if in != "" {
		peer, err := a.find(c).AnyPeer(ctx, in)
		if err != nil {
			return err
		}
		q.Conversation = peer.String()
	}
	if from != "" {
		id, err := a.find(c).AnyAccount(ctx, from)
		if err != nil {
			return err
		}
		q.From = &id
	}
	found, err := c.Search(ctx, q)
	if errors.Is(err, fault.Invalid) {
		return cli.Usage("--has %s: want file, image, voice or link", q.Has)
	}
	if err != nil {
		return cli.Fail("search", err)
	}
	slices.Reverse(found)
	for _, m := range found {
		err := a.Answer("message", sessionapi.MessageOf(m), func(w io.Writer, st render.Style) {
			view.WriteMessage(w, st, m, a.placeOf(m), time.Now())
			fmt.Fprintln(w, "  "+st.Dim("· "+a.Self()+" log --around "+sessionapi.ShortRef(m)))
		})
		if err != nil {
			return err
		}
	}
	if len(found) == 0 {
		a.Warn("no message on this device has that")
	}
	return nil
}

func (a *app) replyCommand() *cobra.Command {
	var f sendFlags
	c := &cobra.Command{
		Use:   "reply MESSAGE TEXT|-",
		Short: "Answer a message, where it was written",
		Example: `  sessionctl reply last:bob "yes"
  sessionctl reply 3f9a2c1b "see you there"`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && len(f.files) > 0 {
				return nil
			}
			return exactly("MESSAGE", "TEXT")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			_, text, err := a.sendArgs(args, f.files...)
			if err != nil {
				return err
			}
			f.reply = args[0]
			return a.send(cmd, nil, text, f)
		},
	}
	f.add(c)
	return c
}

func (a *app) messageCommand() *cobra.Command {
	c := &cobra.Command{Use: "message", Short: "What this device knows of a message", GroupID: "talk",
		Example: "  sessionctl message show last:bob"}
	c.AddCommand(&cobra.Command{
		Use:     "show MESSAGE",
		Short:   "Print all that this device knows of a message",
		Example: "  sessionctl message show 3f9a2c1b",
		Args:    exactly("MESSAGE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			m, err := a.find(c).Message(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var r client.Receipt
			if m.Mine {
				if r, err = c.Receipt(cmd.Context(), m.ID); err != nil {
					return cli.Fail("message show", err)
				}
			}
			return a.Answer("message", sessionapi.MessageOf(m), func(w io.Writer, st render.Style) {
				view.WriteMessage(w, st, m, a.placeOf(m), time.Now())
				view.WriteAttachments(w, st, m, a.drawPreviews(m))
				view.WriteReactions(w, st, m, a.called)
				fmt.Fprintln(w)
				view.WriteDetails(w, m, r)
			})
		},
	})
	return c
}
