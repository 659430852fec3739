package model

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
)

const emoji = "👍"

func (m *model) messageWithID(id client.MessageID) *message {
	return find(m.messages, func(x *message) bool { return x.id == id })
}

// compose returns the ledger's entry for a message that the call is about to send.
func (m *model) compose(ctx context.Context, c *call) *message {
	x := &message{label: c.name, from: c.device, to: c.peer, queued: time.Now(), cleared: map[*account]bool{}, readBy: map[*account]bool{}}
	x.underWay = c.device.stop != nil
	if row, err := c.device.Conversation(c.peer.idIn(c.device.account)).Get(ctx); err == nil {
		x.timer = row.Timer
	} else { // a conversation that was deleted is not listed
		x.unseenTimer = c.device.account.timers[c.peer.account]
	}
	if g := c.peer.group; g != nil {
		x.unseenTimer = g.timer
	}
	x.agreedTimer = m.agreedTimer(c.device, c.peer)
	x.unseenTimer = cmp.Or(x.unseenTimer, x.agreedTimer)
	if to := c.peer.account; to != nil {
		unaware := filter(to.current(), func(d *device) bool { return !m.hasBlocked(d, c.device.account) })
		x.blocked = len(unaware) == 0 && to.blockedSince(c.device.account, x.queued) && to.blockHasBegun(c.device.account)
	}
	return x
}

func (m *model) send(ctx context.Context, x *message, out client.Outgoing) error {
	if out.Poll == nil {
		out.Text = x.label
	}
	sent, err := x.from.Send(ctx, x.to.idIn(x.from.account), out)
	if err != nil {
		return err
	}
	x.id = sent.ID
	m.messages = append(m.messages, x)
	return nil
}

func sendText(ctx context.Context, m *model, c *call) error {
	return m.send(ctx, m.compose(ctx, c), client.Outgoing{})
}

func sendToAll(ctx context.Context, m *model, c *call) error {
	x := m.compose(ctx, c)
	x.toAll = c.peer.group != nil && m.groupOn(c.device, c.peer.group).Moderates()
	return m.send(ctx, x, client.Outgoing{MentionAll: true})
}

func sendFile(ctx context.Context, m *model, c *call) error {
	x := m.compose(ctx, c)
	x.file = "the file of " + x.label
	return m.send(ctx, x, client.Outgoing{Files: []client.File{{Name: "file.txt", Data: strings.NewReader(x.file)}}})
}

// freeFiles removes the files that can be downloaded again, so that the oracle must still be able to open them.
func freeFiles(ctx context.Context, _ *model, c *call) error {
	freed, err := c.device.Conversation(c.peer.idIn(c.device.account)).FreeFiles(ctx, client.Freeing{})
	if err == nil && freed.Files == 0 {
		return client.ErrNotFound
	}
	return err
}

func sendReply(ctx context.Context, m *model, c *call) error {
	c.peer = c.message.conversation(c.device.account)
	x := m.compose(ctx, c)
	x.replyTo = c.message.label
	return m.send(ctx, x, client.Outgoing{ReplyTo: &c.message.id, ReplyToAuthor: &c.message.from.account.id})
}

func forward(ctx context.Context, m *model, c *call) error {
	found, err := c.device.Messages(ctx, client.Filter{ID: &c.message.id})
	if err != nil {
		return err
	}
	if len(found) == 0 || len(found[0].Attachments) == 0 {
		return client.ErrNotFound
	}
	// The download comes first, so that the message's time is that of its queueing.
	in, err := c.device.SeekAttachment(ctx, found[0].Attachments[0])
	if err != nil {
		return err
	}
	defer in.Close()
	x := m.compose(ctx, c)
	x.file = c.message.file
	return m.send(ctx, x, client.Outgoing{Forward: found[0].Attachments})
}

func schedule(ctx context.Context, m *model, c *call) error {
	x := m.compose(ctx, c)
	x.queued = x.queued.Add(c.duration)
	x.scheduled = true
	x.agreedTimer = 0 // it gets the timer of a later time
	planned, err := c.device.Schedule(ctx, c.peer.idIn(c.device.account), client.Outgoing{Text: x.label}, x.queued)
	if err != nil {
		return err
	}
	x.id = planned.ID
	m.messages = append(m.messages, x)
	return nil
}

func unschedule(ctx context.Context, _ *model, c *call) error {
	if err := c.device.Unschedule(ctx, c.message.id); err != nil {
		return err
	}
	c.message.withdrawn = true
	return nil
}

func resend(ctx context.Context, _ *model, c *call) error {
	// An edited message is resent with the conversation's present timer.
	if x := c.message; x.to.account != nil {
		x.unseenTimer = c.device.account.timers[x.to.account]
	}
	c.message.resent, c.message.resentBy = time.Now(), c.device
	_, err := c.handle().Resend(ctx)
	return err
}

func (c *call) handle() client.MessageHandle { return c.device.Message(c.message.ref()) }

// changed records a change of the call's message, unless it failed.
func (c *call) changed(field, value string, err error) error {
	if err == nil {
		c.message.changes = append(c.message.changes, write{c.device, time.Now(), field, value})
	}
	return err
}

func edit(ctx context.Context, _ *model, c *call) error {
	_, err := c.handle().Edit(ctx, c.text)
	return c.changed(fieldText, c.text, err)
}

func react(ctx context.Context, _ *model, c *call) error {
	_, err := c.handle().React(ctx, emoji)
	return c.changed(fieldReaction+c.device.account.name, emoji, err)
}

func unreact(ctx context.Context, _ *model, c *call) error {
	_, err := c.handle().Unreact(ctx, emoji)
	return c.changed(fieldReaction+c.device.account.name, "", err)
}

func pin(ctx context.Context, _ *model, c *call) error {
	_, err := c.handle().Pin(ctx)
	return c.changed(fieldPinned, yes, err)
}

func unpin(ctx context.Context, _ *model, c *call) error {
	_, err := c.handle().Unpin(ctx)
	return c.changed(fieldPinned, "", err)
}

func deleteForEveryone(ctx context.Context, m *model, c *call) error {
	_, err := c.handle().DeleteForEveryone(ctx)
	if err == nil {
		m.noteWithdrawal(c.message, c.device.account)
	}
	return c.changed(fieldDeleted, yes, err)
}

func deleteMessage(ctx context.Context, m *model, c *call) error {
	shown := m.messagesOn(c.device, client.Filter{ID: &c.message.id})
	if _, err := c.handle().Delete(ctx); err != nil {
		return err
	}
	m.noteScheduledWithdrawals(shown)
	m.noteDeletion(c.message, c.device, "")
	return nil
}

// noteWithdrawal records that a has removed x, which keeps its own message from being sent if it still waits.
func (m *model) noteWithdrawal(x *message, a *account) {
	if x.from.account == a && (m.journal.acknowledgedAt(x).IsZero() || m.mayRepeat(x)) {
		x.withdrawn = true
	}
}

// noteScheduledWithdrawals records the scheduled messages that a device showed as queued when it removed them.
// Every device sends an overdue message, so it may be a sender that has not seen the message stored.
func (m *model) noteScheduledWithdrawals(removed []client.Message) {
	for _, msg := range removed {
		if x := m.messageWithID(msg.ID); x != nil && x.scheduled && msg.State == client.StateQueued {
			x.withdrawn = true
		}
	}
}

// byClearing is the key of a deletion that was part of a clearing.
const byClearing = "clearing"

func (m *model) noteDeletion(x *message, d *device, key string) {
	x.deletions = append(x.deletions, write{by: d, at: time.Now(), key: key})
	x.cleared[d.account] = true
	m.noteWithdrawal(x, d.account)
}

// clearing runs an operation that clears a conversation. The messages that d shows must be gone afterwards,
// and those that are still on their way may be. It withdraws no other, and removes none that waits on an offline sibling.
func (m *model) clearing(ctx context.Context, d *device, p peer, operation func(context.Context) error) error {
	shown, err := d.Messages(ctx, client.Filter{Conversation: p.idIn(d.account).String()})
	if err != nil {
		return err
	}
	if err := operation(ctx); err != nil {
		return err
	}
	for _, x := range m.messages {
		waits := x.from.account == d.account && !x.scheduled && !x.from.connected.overlaps(span{x.queued, time.Now()})
		if x.involves(d.account) && x.conversation(d.account) == p && !waits {
			x.cleared[d.account] = true
		}
	}
	m.noteScheduledWithdrawals(shown)
	for _, msg := range shown {
		if x := m.messageWithID(msg.ID); x != nil {
			m.noteDeletion(x, d, byClearing)
		}
	}
	return nil
}

func (c *call) conversation() client.ConversationHandle {
	return c.device.Conversation(c.peer.idIn(c.device.account))
}

func clearConversation(ctx context.Context, m *model, c *call) error {
	return m.clearing(ctx, c.device, c.peer, c.conversation().Clear)
}

func markRead(ctx context.Context, m *model, c *call) error {
	reader := c.device.account
	for _, x := range m.messages {
		if x.involves(reader) && x.conversation(reader) == c.peer && !x.queued.After(time.Now()) {
			x.readBy[reader] = true
		}
	}
	_, err := c.conversation().MarkRead(ctx)
	return err
}

func setTimer(ctx context.Context, m *model, c *call) error {
	// A scheduled message gets the timer that its sender knows when it is sent, so note the shortest.
	for _, x := range m.messages {
		unsent := m.journal.storedBy(x).Equal(never)
		if unsent && x.to.group != nil && x.to == c.peer && c.duration > 0 {
			x.unseenTimer = min(cmp.Or(x.unseenTimer, c.duration), c.duration)
		}
		if unsent && x.conversation(c.device.account) == c.peer {
			x.agreedTimer = 0
		}
		waiting := x.scheduled && unsent
		if waiting && x.conversation(c.device.account) == c.peer && c.duration > 0 {
			x.timer.After = min(cmp.Or(x.timer.After, c.duration), c.duration)
		}
	}
	if a, b := c.device.account, c.peer.account; b != nil && c.duration > 0 {
		a.timers[b] = min(cmp.Or(a.timers[b], c.duration), c.duration)
		b.timers[a] = a.timers[b]
	}
	afterRead := c.choice == "read" && c.duration > 0 && c.peer.group == nil
	err := c.conversation().SetTimer(ctx, client.Timer{After: c.duration, AfterRead: afterRead})
	if g := c.peer.group; g != nil && !rejected(err) {
		g.timer = c.duration
	}
	if !rejected(err) {
		m.timerSettings = append(m.timerSettings, timerSetting{c.device, c.peer, time.Now(), c.duration, err != nil})
	}
	return err
}
