package service

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// fileTimeout is the default timeout of operations that transfer files.
const fileTimeout = 24 * time.Hour

// Sent is the outcome of a message for one recipient.
type Sent struct {
	To        string            // the recipient's display name
	Receipt   client.Receipt    // zero if the message is scheduled
	Scheduled *client.Scheduled // nil unless the message is scheduled
	// ToStranger reports that the recipient was no contact before this message.
	ToStranger bool
	// Existed reports that the message was sent or scheduled before under its ID, and not again.
	Existed bool
}

// A RecipientError reports which recipient of a message could not be resolved.
type RecipientError struct {
	Index int
	Err   error
}

func (e *RecipientError) Error() string { return e.Err.Error() }
func (e *RecipientError) Unwrap() error { return e.Err }

// recipient is a resolved peer with its display name.
type recipient struct {
	id   ident.Peer
	name string

	mentions *refs.Mentions // nil: the text is sent as it is, and mentions nobody
	all      bool           // the message mentions every member
}

// Reply sends a message to the conversation of the message that it quotes.
func (s *Service) Reply(ctx context.Context, r sessionapi.ReplyRequest) ([]Sent, error) {
	return s.Send(ctx, sessionapi.SendRequest{Reply: r.Message, SendOptions: r.SendOptions})
}

// Send queues or schedules a message for each recipient, and waits for the requested state. The result lists
// every message that was queued, even if there is an error; such a message must not be sent again.
func (s *Service) Send(ctx context.Context, r sessionapi.SendRequest) ([]Sent, error) {
	if r.Location != "" {
		at, ok := refs.Coordinates(r.Location)
		if !ok && refs.IsAddress(r.Location) {
			return nil, s.usage("{location} %q: the address does not give the coordinates of one place; "+
				"copy them from the map, such as 52.52,13.405", r.Location)
		}
		if !ok {
			return nil, s.usage("{location} %q: want a latitude from -90 to 90 and a longitude from -180 to 180, "+
				"such as 52.52,13.405", r.Location)
		}
		if r.Text != "" {
			r.Text += "\n"
		}
		r.Text += "geo:" + at
	}
	return s.send(ctx, r, nil)
}

// send is Send for a text or, if it is not nil, a poll.
func (s *Service) send(ctx context.Context, r sessionapi.SendRequest, poll *client.OutgoingPoll) ([]Sent, error) {
	out, state, err := s.parseSend(r, poll)
	if err != nil {
		return nil, err
	}
	if r.At != "" { // a mistake is reported before any wait
		if _, err := s.readTime(s.param("at"), r.At, input.Future); err != nil {
			return nil, err
		}
	}
	set, err := s.openFiles(ctx, r)
	defer set.close()
	if err != nil {
		return nil, err
	}
	out.Files = set.files
	c, err := s.sess.OnlineToSend(ctx)
	if err != nil {
		return nil, err
	}
	if r.ID != "" {
		if err := s.fetchUsedIDs(ctx, c); err != nil {
			return nil, err
		}
	}
	if r.Reply != "" {
		m, err := s.find(c).MessageIn(ctx, r.Reply, r.To)
		if err != nil {
			return nil, err
		}
		out.ReplyTo, out.ReplyToAuthor = &m.ID, &m.From
		if len(r.To) == 0 {
			r.To = []string{m.Conversation}
		}
	}
	to, err := s.findRecipients(ctx, c, r.To)
	if err != nil {
		return nil, err
	}
	if r.ID != "" && len(to) > 1 {
		return nil, s.usage("{id} names one message, but there are %d peers", len(to))
	}
	for _, p := range to {
		if err := checkWait(p.id, s.param("wait"), state); err != nil {
			return nil, err
		}
	}
	if err := set.consent(ctx); err != nil {
		return nil, err
	}
	for i := range to {
		if to[i].mentions, err = s.resolveMentions(ctx, c, to[i].id, out.Text, r.Mention); err != nil {
			return nil, err
		}
		if to[i].all, err = s.mentionsAll(ctx, c, to[i], r.SendOptions); err != nil {
			return nil, err
		}
		if poll != nil {
			if err := pollWithoutNicknames(ctx, c, to[i].id, poll); err != nil {
				return nil, err
			}
		}
	}
	out.Link = s.previewLink(ctx, r.Text)
	if r.At != "" {
		return s.schedule(ctx, c, to, out, r.At)
	}
	ctx, cancel := s.sendDeadline(ctx, len(out.Files))
	defer cancel()
	return s.deliver(ctx, c, to, out, state)
}

// fetchUsedIDs fetches what the account's other devices have sent, unless the client keeps running and so has it.
func (s *Service) fetchUsedIDs(ctx context.Context, c *client.Client) error {
	if s.sess.Forwarded || s.sess.LongRunning {
		return nil
	}
	all, err := c.Devices(ctx)
	if err != nil || len(all.Devices) == 1 {
		return err
	}
	return s.sess.Sync(ctx, c)
}

// parseSend validates a request and returns the message without its files, and the state to wait for.
func (s *Service) parseSend(r sessionapi.SendRequest, poll *client.OutgoingPoll) (out client.Outgoing,
	state client.State, err error) {
	out = client.Outgoing{Text: r.Text, Automatic: r.Automatic, Poll: poll}
	state, err = client.ParseState(cmp.Or(r.Wait, "queued"))
	switch {
	case err != nil || state < client.StateQueued || state > client.StateRead:
		return out, 0, s.usage("{wait} %s: want queued, stored, delivered or read", r.Wait)
	case len(r.To) == 0 && r.Reply == "":
		return out, 0, cli.Usage("send: missing PEER")
	case r.Record && (len(r.Files) > 0 || r.Name != ""):
		return out, 0, s.usage("{record} cannot be combined with {files} or {name}")
	case plain.Blank(r.Text) && len(r.Files) == 0 && !r.Record && poll == nil:
		return out, 0, cli.Usage("send: the text is empty")
	case len(r.Text) > client.MaxText:
		return out, 0, cli.Fail("send", fault.New(fault.Invalid, "", "the text is longer than %d bytes",
			client.MaxText).Because(reason.TextTooLong))
	case len(r.Files) > client.MaxFiles:
		return out, 0, cli.Fail("send", fault.New(fault.Invalid, "", "%d files, want at most %d in one message",
			len(r.Files), client.MaxFiles))
	case r.ID != "" && len(r.To) > 1:
		return out, 0, s.usage("{id} names one message, but there are %d peers", len(r.To))
	}
	if r.Expire != "" {
		t, err := parseTimer(r.Expire)
		if err != nil {
			return out, 0, err
		}
		out.Expire = &t
	}
	if r.ID != "" {
		if out.ID, err = ident.ParseMessageID(pasted.ID(r.ID)); err != nil {
			return out, 0, s.usage("{id} %s: want a UUID or 32 hexadecimal digits", r.ID)
		}
	}
	out.Keep, err = s.parseKeep(r.Keep, len(r.Files))
	return out, state, err
}

// parseKeep parses how long nodes store a message's files. It returns 0 for "".
func (s *Service) parseKeep(keep string, files int) (time.Duration, error) {
	switch {
	case keep == "":
		return 0, nil
	case files == 0:
		return 0, s.usage("{keep} %s: there are no files; use {expire} for messages", keep)
	}
	return parseSpan(s.param("keep"), keep)
}

func (s *Service) sendDeadline(ctx context.Context, files int) (context.Context, context.CancelFunc) {
	if files > 0 {
		return s.sess.Deadline(ctx, fileTimeout)
	}
	return s.deadline(ctx)
}

// findRecipients resolves names. It syncs once if a name is unknown, since another device may have added it.
func (s *Service) findRecipients(ctx context.Context, c *client.Client, names []string) ([]recipient, error) {
	var to []recipient
	synced := false
	find := s.find(c)
	for i := range names {
		peers, err := refs.List(ctx, find, names[i:i+1], find.Peer)
		if errors.Is(err, fault.NotFound) && !synced {
			if err := s.sess.SyncWithGroups(ctx, c); err != nil {
				return nil, err
			}
			synced = true
			peers, err = refs.List(ctx, find, names[i:i+1], find.Peer)
		}
		if err != nil {
			return nil, &RecipientError{i, err}
		}
		for _, id := range peers {
			to = append(to, recipient{id: id, name: refs.PeerLabel(ctx, c, id)})
		}
	}
	return to, nil
}

// checkWait rejects states that a group message never reaches.
func checkWait(peer ident.Peer, flag string, state client.State) error {
	if _, group := peer.(ident.GroupID); group && state > client.StateStored {
		return cli.Usage("%s %s: group members send no receipts; want stored", flag, state)
	}
	return nil
}

// deliver queues out for all recipients before it waits for any of them.
func (s *Service) deliver(ctx context.Context, c *client.Client, to []recipient, out client.Outgoing,
	state client.State) (results []Sent, err error) {
	var queued []client.Sent
	var refused error
	strangers := make([]bool, len(to))
	for i, p := range to {
		strangers[i] = !isContact(ctx, c, p.id) // sending makes it one
		sent, err := s.queue(ctx, c, p, &out)
		refused = err
		if err != nil {
			break
		}
		queued = append(queued, sent)
	}
	var failed []error
	for i, sent := range queued {
		r, err := s.awaitSent(ctx, c, to[i], sent.ID, state)
		if err != nil {
			failed = append(failed, err)
		}
		if r.State != client.StateReceived {
			results = append(results, Sent{To: to[i].name, Receipt: r, ToStranger: strangers[i], Existed: sent.Existed})
		}
	}
	if len(failed) < len(queued) {
		s.lingerLater(c)
	}
	if refused != nil {
		return results, combine(append(failed, refused), len(queued)+1)
	}
	return results, combine(failed, len(queued))
}

func isContact(ctx context.Context, c *client.Client, peer ident.Peer) bool {
	id, ok := peer.(ident.AccountID)
	if !ok {
		return false
	}
	contact, err := c.Contact(id).Get(ctx)
	return err == nil && contact.Approved
}

// queue adds a message to the outbox. It replaces out's files with the stored attachments, which can be read
// again for further recipients.
func (s *Service) queue(ctx context.Context, c *client.Client, to recipient,
	out *client.Outgoing) (client.Sent, error) {
	sent, err := c.Send(ctx, to.id, to.withMentions(*out))
	if try := s.membershipHints(to, err); try != nil {
		return sent, cli.Fail("send to "+to.name, err, try...)
	}
	if err != nil {
		return sent, s.sess.WrapError("send to "+to.name, err)
	}
	if len(out.Files) > 0 {
		out.Files, out.Forward = nil, ownAttachments(ctx, c, sent.ID)
	}
	return sent, nil
}

// ownAttachments returns the attachments of one of the account's messages.
func ownAttachments(ctx context.Context, c *client.Client, id ident.MessageID) []client.Attachment {
	me := c.Account().ID
	found, err := c.Messages(context.WithoutCancel(ctx), client.Filter{ID: &id, From: &me})
	if err != nil || len(found) == 0 {
		return nil
	}
	return found[0].Attachments
}

// awaitSent waits until a message reaches state. It returns the latest receipt even if there is an error.
func (s *Service) awaitSent(ctx context.Context, c *client.Client, to recipient, id ident.MessageID,
	state client.State) (r client.Receipt, err error) {
	if err = s.checkAdmitted(ctx, c, to.id); err == nil {
		stop := s.transferProgress(c, "sending", id, true)
		r, err = s.waitOrDiagnose(ctx, c, to.id, id, state)
		stop()
	}
	if err == nil {
		return r, nil
	}
	err = s.sendError(to, state, r, err)
	if r.State == client.StateQueued && len(ownAttachments(ctx, c, id)) > 0 {
		e := cli.Describe(err)
		e.Try = []string{s.hint("resend " + id.Short() + "   # resumes the upload")}
		err = e
	}
	if latest, readErr := c.Receipt(context.WithoutCancel(ctx), id); readErr == nil {
		r = latest
	}
	return r, err
}

func (s *Service) sendError(to recipient, state client.State, r client.Receipt, err error) error {
	what, short := "send to "+to.name, r.ID.Short()
	_, described := errors.AsType[*cli.Error](err)
	switch {
	case described:
		return err
	case errors.Is(err, context.DeadlineExceeded) && r.State >= client.StateStored:
		return cli.Fail(what+": stored, but not "+state.String()+" in time", err,
			s.hint("wait message "+short+" --for "+state.String()))
	case errors.Is(err, context.Canceled):
		return cli.Fail(what+": queued, not sent yet", err, s.sess.NetworkHints()...)
	case errors.Is(err, client.ErrMailboxUnavailable):
		return session.NetworkError(what+": queued, not sent yet", err,
			s.hint("wait message "+short+" --timeout 10m   # sends it when the mailbox is back"))
	case errors.Is(err, fault.Unavailable), errors.Is(err, context.DeadlineExceeded):
		return session.NetworkError(what+": queued, not sent yet", err, s.sess.NetworkHints()...)
	case errors.Is(err, fault.NotFound):
		return cli.Fail(what, errNoAccount)
	case errors.Is(err, fault.Limited):
		return cli.Fail(what+": queued, over a limit for now", err,
			s.hint("resend "+short+"   # it is also retried automatically"), s.hint("cancel "+short))
	case r.State == client.StateFailed && s.membershipHints(to, err) == nil:
		return cli.Fail(what, err, s.hint("resend "+short+"   # after fixing the cause"))
	}
	return cli.Fail(what, err, append(s.sess.RemovedHints(), s.membershipHints(to, err)...)...)
}

// membershipHints returns a hint if err is a group's refusal of this account, and otherwise nil.
func (s *Service) membershipHints(to recipient, err error) []string {
	_, group := to.id.(ident.GroupID)
	if !group || !errors.Is(err, fault.Denied) || s.sess.RemovedHints() != nil {
		return nil
	}
	return []string{s.hint("group show " + to.id.String() + "   # your status in " + to.name)}
}
