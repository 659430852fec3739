package model

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the actions on the documents that an account's devices share: contacts, settings and
// usernames.

func (c *call) contact() client.ContactHandle { return c.device.Contact(c.account.id) }

// forgetNick stops the oracle from predicting a nickname after an action that may reset it.
func (c *call) forgetNick() {
	a := c.device.account
	a.writes = slices.DeleteFunc(a.writes, func(w write) bool { return w.key == factNick+c.account.name })
}

func makeContacts(ctx context.Context, m *model, c *call) error {
	c.device.account.trusts[c.other.account] = true
	c.other.account.trusts[c.device.account] = true
	return errors.Join(
		addContact(ctx, m, &call{device: c.device, account: c.other.account}),
		addContact(ctx, m, &call{device: c.other, account: c.device.account}))
}

func addContact(ctx context.Context, _ *model, c *call) error {
	c.forgetNick()
	_, err := c.device.AddContact(ctx, c.account.id, "")
	return err
}

func setNick(ctx context.Context, _ *model, c *call) error {
	if err := c.contact().SetNick(ctx, c.text); err != nil {
		return err
	}
	c.device.wrote(factNick+c.account.name, c.text)
	return nil
}

func removeContact(ctx context.Context, m *model, c *call) error {
	delete(c.device.account.trusts, c.account)
	c.device.wrote(factNick+c.account.name, "") // a removal also drops a sibling's concurrent change
	return m.clearing(ctx, c.device, peer{account: c.account}, c.contact().Remove)
}

func acceptRequest(ctx context.Context, _ *model, c *call) error {
	_, err := c.contact().Accept(ctx)
	return err
}

func declineRequest(ctx context.Context, m *model, c *call) error {
	delete(c.device.account.trusts, c.account)
	c.forgetNick()
	return m.clearing(ctx, c.device, peer{account: c.account}, c.contact().Decline)
}

func (m *model) hasBlocked(d *device, a *account) bool {
	contact, err := d.Contact(a.id).Get(m.t.Context())
	return err == nil && contact.Blocked
}

func block(ctx context.Context, _ *model, c *call) error {
	delete(c.device.account.trusts, c.account)
	if err := c.contact().Block(ctx); err != nil {
		return err
	}
	blocks := c.device.account.blocks
	if blocks[c.account] == nil {
		blocks[c.account] = new(spans)
	}
	blocks[c.account].set(true)
	own := c.device.account
	own.blockings = append(own.blockings, write{by: c.device, at: time.Now(), key: c.account.name})
	return nil
}

// blockHasBegun reports whether the device that last blocked other has reached the cluster since, or had just before.
func (a *account) blockHasBegun(other *account) bool {
	const connecting = 5 * time.Second
	for _, w := range slices.Backward(a.blockings) {
		if w.key == other.name {
			return w.by.online.heldFor(connecting, w.at.Add(-connecting)).Before(time.Now())
		}
	}
	return false
}

// unblock leaves the block's span open: it ends in noteUnblocking, once all devices know.
func unblock(ctx context.Context, m *model, c *call) error {
	if err := c.contact().Unblock(ctx); err != nil {
		return err
	}
	for _, x := range m.messages {
		if x.from.account == c.account && x.to.account == c.device.account {
			x.blocked = false // it may not have been fetched yet
		}
	}
	return nil
}

func (m *model) noteUnblocking() {
	for _, a := range m.accounts {
		for other, periods := range a.blocks {
			// A block returns if the device that ended it is removed before it has stored that.
			periods.set(slices.ContainsFunc(a.current(), func(d *device) bool { return m.hasBlocked(d, other) }))
		}
	}
}

func setDraft(ctx context.Context, _ *model, c *call) error {
	a := c.device.account
	a.drafts = append(a.drafts, write{by: c.device, at: time.Now(), value: c.text})
	c.device.PrepareSend() // as the app does at a keystroke
	return c.conversation().SetDraft(ctx, c.text)
}

var marks = map[string]func(client.ConversationHandle, context.Context) error{
	"archived":   client.ConversationHandle.Archive,
	"unarchived": client.ConversationHandle.Unarchive,
	"pinned":     client.ConversationHandle.Pin,
	"unpinned":   client.ConversationHandle.Unpin,
	"hidden":     client.ConversationHandle.Hide,
	"unread":     client.ConversationHandle.MarkUnread,
	"muted": func(h client.ConversationHandle, ctx context.Context) error {
		return h.Mute(ctx, client.Forever())
	},
	"silenced": func(h client.ConversationHandle, ctx context.Context) error {
		return h.MuteWithMentions(ctx, client.Forever())
	},
}

func markConversation(ctx context.Context, _ *model, c *call) error {
	return marks[c.choice](c.conversation(), ctx)
}

func rename(ctx context.Context, _ *model, c *call) error {
	if err := c.device.Rename(ctx, c.text); err != nil {
		return err
	}
	c.device.wrote(factName, c.text)
	return nil
}

func changeSetting(ctx context.Context, _ *model, c *call) error {
	if err := c.device.SetSetting(ctx, c.choice, c.on); err != nil {
		return err
	}
	c.device.wrote(factSetting+c.choice, flag(c.on))
	return nil
}

// randomSettings omits quiet mode, whose delays exceed the minute that the oracle gives a device to send its copies.
func randomSettings() []string {
	return slices.DeleteFunc(client.SettingNames(), func(name string) bool { return name == "quiet" })
}

func setQuiet(ctx context.Context, m *model, c *call) error {
	c.choice = "quiet"
	return changeSetting(ctx, m, c)
}

func claimUsername(ctx context.Context, m *model, c *call) error {
	if !slices.Contains(m.claimed, c.choice) {
		m.claimed = append(m.claimed, c.choice)
	}
	return c.device.Username(c.choice).Claim(ctx, nil)
}

func releaseUsername(ctx context.Context, _ *model, c *call) error {
	return c.device.Username(c.choice).Release(ctx)
}

func transferUsername(ctx context.Context, _ *model, c *call) error {
	return c.device.Username(c.choice).Transfer(ctx, c.account.id)
}
