package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

type sendFlags struct {
	id     string
	reply  string
	wait   string
	expire string
	files  []string
	name   string
	at     string
	keep   string

	original bool // pictures as they are
	voice    bool // the files are voice messages
	record   bool // one that is recorded now
}

func (a *app) sendCommand() *cobra.Command {
	var f sendFlags
	c := &cobra.Command{
		Use:   "send PEER... TEXT|- [-f FILE...]",
		Short: "Send a message and wait until the cluster has it on disk",
		Long: `send writes a message into the durable outbox and waits until a majority of the replicas has it on
disk.

PEER is a name from "contact list" or "group list" or a unique beginning of it, an ID (05..., of a group
03...), a share link, or "me". What you call somebody comes before what others call themselves. In a group,
@name in TEXT mentions a member. TEXT "-" is stdin. Without a connection the message stays queued (exit code
3) and leaves with the next command: that is said after a few seconds, or with --timeout only when that is
over. The same --id never sends twice.

With -f the message has files, up to the cluster's limit of each, and needs no TEXT (for several peers TEXT is
"" then). They are read at once and kept, encrypted, in the profile until the cluster has them: an upload that
is interrupted goes on with "resend", and nothing that is written meanwhile waits for it.`,
		Example: `  sessionctl send bob "lunch?"
  uname -a | sessionctl send bob carol -
  sessionctl send bob "lunch?" --wait delivered --timeout 1m
  sessionctl send bob "yes" --reply last:bob
  sessionctl send bob "happy birthday" --at 08:00
  sessionctl send team "@bob lunch?"
  sessionctl send bob "from the beach" -f one.jpg -f two.jpg
  tar cz notes | sessionctl send me -f - --name notes.tar.gz`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return exactly("PEER", "TEXT")(cmd, args)
			}
			return nil
		},
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.record && (len(f.files) > 0 || f.name != "") {
				return cli.Usage("send --record: it is the file of the message; want neither --file nor --name")
			}
			files := f.files
			if f.record {
				files = []string{"recorded"}
			}
			peers, text, err := a.sendArgs(args, files...)
			if err != nil {
				return err
			}
			return a.send(cmd, peers, text, f)
		},
	}
	f.add(c)
	keepFlag(c, &f.keep)
	c.Flags().BoolVar(&f.original, "original", false,
		"send pictures with all that they say: place, time, camera")
	c.Flags().BoolVar(&f.voice, "voice", false, "the file is a voice message: Ogg with Opus")
	c.Flags().BoolVar(&f.record, "record", false, "record a voice message: see \"settings set recorder\"")
	c.Flags().StringVar(&f.at, "at", "", "let it leave at `TIME`: 18:30, 2d, or 2026-12-24 18:30")
	c.Flags().StringVar(&f.reply, "reply", "", "`MESSAGE` that this answers: ID, ID@AUTHOR, last, or last:PEER")
	return c
}

// add adds the flags of every verb that sends.
func (f *sendFlags) add(c *cobra.Command) {
	c.Flags().StringArrayVarP(&f.files, "file", "f", nil, "send `FILE` with it, - is stdin; may be given again")
	c.Flags().StringVar(&f.name, "name", "", "what the readers see as the `NAME` of the file")
	c.Flags().StringVar(&f.id, "id", "",
		"`UUID` of the message, chosen by you: sending it again does nothing")
	c.Flags().StringVar(&f.expire, "expire", "",
		"the message disappears after `D`, such as 1h or 1h:read; off: it stays")
	c.Flags().StringVar(&f.wait, "wait", "stored", "wait until `STATE`: queued, stored, delivered or read")
	_ = c.RegisterFlagCompletionFunc("wait",
		cobra.FixedCompletions([]string{"queued", "stored", "delivered", "read"}, cobra.ShellCompDirectiveNoFileComp))
}

// sendArgs splits the arguments into peers and text. One argument alone is a peer whose text comes through a
// pipe, unless there are files.
func (a *app) sendArgs(args []string, files ...string) (peers []string, text string, err error) {
	peers, text = args[:len(args)-1], args[len(args)-1]
	if len(args) == 1 && len(files) > 0 {
		return args, "", nil
	}
	if len(args) == 1 {
		if render.IsTerminal(a.In) {
			e := cli.Usage("send %s: no text", args[0])
			e.Needs = []string{"hello"}
			return nil, "", e
		}
		peers, text = args, "-"
	}
	if text == "-" && slices.Contains(files, "-") {
		return nil, "", cli.Usage("send: stdin is either the text or a file")
	}
	if text == "-" {
		b, err := a.readInput(client.MaxText + 2)
		if err != nil {
			return nil, "", cli.Fail("read stdin", err)
		}
		text = strings.TrimSuffix(string(b), "\n")
	}
	switch {
	case plain.Blank(text) && len(files) == 0:
		return nil, "", cli.Usage("send: the text is empty")
	case len(text) > client.MaxText:
		e := cli.Fail("send", fault.New(fault.Invalid, "message", "longer than %d bytes", client.MaxText))
		return nil, "", e
	}
	return peers, text, nil
}

func (a *app) send(cmd *cobra.Command, peers []string, text string, f sendFlags) error {
	state, err := client.ParseState(f.wait)
	if err != nil || state < client.StateQueued || state > client.StateRead {
		return cli.Usage("--wait %s: want queued, stored, delivered or read", f.wait)
	}
	out := client.Outgoing{Text: text}
	if f.expire != "" {
		t, err := parseTimer(f.expire)
		if err != nil {
			return err
		}
		out.Expire = &t
	}
	if out.Keep, err = f.keepFor(); err != nil {
		return err
	}
	if f.id != "" {
		if out.ID, err = ident.ParseMessageID(ident.PastedID(f.id)); err != nil {
			return cli.Usage("--id %s: want a UUID or 32 hexadecimal digits", f.id)
		}
		if len(peers) > 1 {
			return cli.Usage("--id names one message, but there are %d peers", len(peers))
		}
	}
	if f.record {
		f.voice = true
	}
	files, closeFiles, err := a.openFiles(cmd.Context(), peers, f)
	if err != nil {
		return err
	}
	defer closeFiles()
	out.Files = files
	c, err := a.Online(cmd.Context())
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	if f.reply != "" {
		m, err := a.find(c).MessageIn(ctx, f.reply, peers)
		if err != nil {
			return err
		}
		out.ReplyTo, out.ReplyToAuthor = &m.ID, &m.From
		if len(peers) == 0 { // to where it was written
			peers = []string{m.Conversation}
		}
	}
	ids, names := make([]ident.Peer, len(peers)), make([]string, len(peers))
	fresh := false
	for i, p := range peers {
		ids[i], err = a.find(c).Peer(ctx, p)
		if errors.Is(err, fault.NotFound) && !fresh { // what was fetched last may be older than the name
			if err := a.SyncWithGroups(ctx, c); err != nil {
				return err
			}
			fresh = true
			ids[i], err = a.find(c).Peer(ctx, p)
		}
		if err != nil {
			return a.unquoted(cmd, i, err)
		}
		names[i] = refs.PeerLabel(ctx, c, ids[i]) // who it is, which may be more than was typed
	}
	if err := onlyStored(ids, "--wait", state); err != nil {
		return err
	}
	out.Link = a.previewLink(ctx, c, text)
	if f.at != "" {
		return a.schedule(ctx, cmd, c, names, ids, out, f.at)
	}
	ctx, cancel := a.Deadline(ctx, timeoutFor(len(files)))
	defer cancel()
	return a.deliver(ctx, cmd, c, names, ids, out, state)
}

// unquoted is the error of a peer that is not there. Behind one that is, it is rather the first word of a
// text without quotes.
func (a *app) unquoted(cmd *cobra.Command, peer int, err error) error {
	typed := cmd.Flags().Args()
	if peer == 0 || typed[len(typed)-1] == "-" || !errors.Is(err, fault.NotFound) {
		return err
	}
	e := cli.Describe(err)
	e.What += "; a text of several words goes in quotes"
	words := append([]string{a.Self(), "send"}, typed[:peer]...)
	for i := range typed[:peer] {
		words[2+i] = render.Quote(typed[i])
	}
	e.Try = append([]string{strings.Join(append(words, render.Quote(strings.Join(typed[peer:], " "))), " ")},
		e.Try...)
	return e
}

// onlyStored refuses to wait for more than a group tells: nobody says there what has reached them.
func onlyStored(peers []ident.Peer, flag string, state client.State) error {
	for _, p := range peers {
		if _, ok := p.(ident.GroupID); ok && state > client.StateStored {
			return cli.Usage("%s %s: members of a group do not say what has reached them: want stored", flag,
				state)
		}
	}
	return nil
}

// mentioning returns out with whom its text names in a group.
func (a *app) mentioning(ctx context.Context, c *client.Client, to ident.Peer,
	out client.Outgoing) client.Outgoing {
	id, ok := to.(ident.GroupID)
	if !ok || !strings.Contains(out.Text, "@") {
		return out
	}
	var unclear []string
	out.Mentions, unclear = refs.Mentioned(out.Text, a.groups.Of(ctx, c, id).People)
	for _, name := range unclear {
		a.Warn("%s fits several members: nobody is mentioned by it", render.Printable(name))
	}
	return out
}

// deliver queues out for every peer first, so that nothing depends on who answers, and then waits for each.
func (a *app) deliver(ctx context.Context, cmd *cobra.Command, c *client.Client, names []string,
	ids []ident.Peer, out client.Outgoing, state client.State) error {
	var sent []client.Sent
	for i, id := range ids {
		s, err := c.Send(ctx, id, a.mentioning(ctx, c, id, out))
		if try := a.whenNoMember(id, names[i], err); try != nil {
			return cli.Fail("send to "+names[i], err, try...)
		}
		if err != nil {
			return a.WrapError("send", err)
		}
		if len(out.Files) > 0 {
			m, err := c.Messages(ctx, ownMessage(c, s.ID))
			if err != nil || len(m) == 0 {
				return cli.Fail("send", err)
			}
			out.Files, out.Forward = nil, m[0].Attachments // the next peer gets the same
		}
		sent = append(sent, s)
	}
	var failed []error
	var told error
	for i, s := range sent {
		var err error
		if err, told = a.outcome(ctx, c, names[i], ids[i], s, state); err != nil {
			failed = append(failed, err)
		}
	}
	if len(failed) < len(sent) {
		a.Linger(cmd.Context(), c)
	}
	if told != nil && len(failed) == 0 {
		// Whoever sends again because of the exit code would send twice.
		return &cli.Error{What: "sent, but the answer could not be written", Cause: errors.Unwrap(told)}
	}
	return gather(failed, len(sent))
}

// outcome waits until a message has come as far as state, and tells how far it is.
func (a *app) outcome(ctx context.Context, c *client.Client, name string, to ident.Peer, s client.Sent,
	state client.State) (failed, told error) {
	r, err := a.awaitSent(ctx, c, to, s, state)
	if err != nil {
		failed = a.sendError(name, to, state, r, err)
		if r.State == client.StateQueued && a.hasFiles(ctx, c, s.ID) {
			e := cli.Describe(failed)
			e.Try = []string{a.Self() + " resend " + s.ID.Short() + "   # goes on where it was"}
			failed = e
		}
		local, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		if now, err := c.Receipt(local, s.ID); err == nil {
			r = now
		}
		cancel()
	}
	if r.State != client.StateReceived {
		told = a.Answer("message.sent", sessionapi.SentOf(r),
			func(w io.Writer, st render.Style) { view.WriteSent(w, st, r, name) })
	}
	return failed, told
}

// awaitSent waits until a message has come as far as state. While an admin must let this account in, it waits
// for nothing.
func (a *app) awaitSent(ctx context.Context, c *client.Client, to ident.Peer, s client.Sent,
	state client.State) (client.Receipt, error) {
	if id, ok := to.(ident.GroupID); ok {
		g, err := c.Group(id).Get(ctx)
		if _, held := view.JoinCause(g); err == nil && held &&
			(g.Status == client.GroupWaiting || g.Status == client.GroupReturning) {
			return client.Receipt{}, cli.Fail("send to "+refs.SayGroup(g)+
				": queued until an admin lets this account in",
				fault.New(fault.Unavailable, "", "%s", view.StatusText(g.Status)),
				a.Self()+" group join "+render.Quote(refs.GroupArg(g))+" --wait joined --timeout 10m")
		}
	}
	defer a.moving(c, "sending", s.ID, true)()
	return c.Wait(ctx, s.ID, state)
}

func (a *app) sendError(name string, to ident.Peer, state client.State, r client.Receipt, err error) error {
	var e *cli.Error
	switch {
	case errors.As(err, &e):
		return err
	case errors.Is(err, context.DeadlineExceeded) && r.State >= client.StateStored:
		return &cli.Error{What: "send to " + name + ": stored, but not " + state.String() + " in time",
			Cause: err,
			Try:   []string{a.Self() + " wait message " + r.ID.Short() + " --for " + state.String()}}
	case errors.Is(err, context.Canceled):
		return cli.Fail("send to "+name+": queued, not sent yet", err, a.NetworkHints()...)
	case errors.Is(err, fault.Unavailable), errors.Is(err, context.DeadlineExceeded):
		return session.NetworkError("send to "+name+": queued, not sent yet", err, a.NetworkHints()...)
	case errors.Is(err, fault.NotFound):
		return cli.Fail("send to "+name+": no such account in this cluster", err)
	case errors.Is(err, fault.Limited):
		return cli.Fail("send to "+name+": queued, there is no room for it now", err,
			a.Self()+" resend "+r.ID.Short()+"   # it is also tried again by itself",
			a.Self()+" cancel "+r.ID.Short())
	case r.State == client.StateFailed && a.whenNoMember(to, name, err) == nil:
		return cli.Fail("send to "+name, err, a.Self()+" resend "+r.ID.Short()+"   # once that is settled")
	}
	return cli.Fail("send to "+name, err, append(a.RemovedHints(), a.whenNoMember(to, name, err)...)...)
}

// whenNoMember says what to type when a group refuses this account; nothing for any other error.
func (a *app) whenNoMember(to ident.Peer, name string, err error) []string {
	if _, group := to.(ident.GroupID); !group || !errors.Is(err, fault.Denied) || a.RemovedHints() != nil {
		return nil
	}
	return []string{a.Self() + " group show " + to.String() + "   # what this account is to " + name}
}

// gather turns the failures of several items into one error: partly done if some went through.
func gather(failed []error, of int) error {
	switch {
	case len(failed) == 0:
		return nil
	case len(failed) == of && of == 1:
		return failed[0]
	case len(failed) == of:
		return failed[0]
	}
	e := cli.Describe(failed[0])
	return &cli.Error{What: "partly done", Cause: errors.Join(failed...), Code: e.Code, Try: e.Try,
		Exit: cli.ExitPartly}
}
