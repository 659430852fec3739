package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Setting is a setting of the account, the same on all devices.
type Setting struct {
	Name  string
	About string
	On    bool
}

var settings = []struct {
	name, about string
	field       devicesync.Field
}{
	{"calls", "let calls from approved contacts ring; if off, they only appear as missed",
		devicesync.SettingCalls},
	{"quiet", "hide more timing from the nodes: no typing indicators or read receipts, and delivery receipts " +
		"and copies for your other devices only every 10 minutes", devicesync.SettingQuiet},
	{"receipts", "send read receipts to approved contacts", devicesync.SettingReceipts},
	{"requests", "announce messages from unknown senders; if off, they only appear in the list of requests",
		devicesync.SettingRequests},
	{"typing", "send typing indicators to approved contacts", devicesync.SettingTyping},
}

// Settings returns the settings of the account.
func (c *Client) Settings(ctx context.Context) (out []Setting, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, s := range settings {
			out = append(out, Setting{Name: s.name, About: s.about, On: c.core.Setting(tx, s.field)})
		}
		return nil
	})
	return out, err
}

// SetSetting switches a setting on or off, on all devices. Errors: NotFound (there is no such setting).
func (c *Client) SetSetting(ctx context.Context, name string, on bool) error {
	for _, s := range settings {
		if s.name == name {
			return c.changeDocuments(ctx, "change setting", c.core.Me, func(tx *store.Tx, fx *core.Effects,
				now unixms.Time) error {
				fx.Emit(core.Event{Kind: core.EventAccount, Text: devicesync.Settings.String()})
				return c.core.Docs(tx).Set(now, s.field, "", devicesync.Bool(on))
			})
		}
	}
	return fault.New(fault.NotFound, "change setting", "unknown setting %q, want one of: %s", name,
		strings.Join(SettingNames(), ", "))
}

// SettingNames returns the names of all settings.
func SettingNames() (out []string) {
	for _, s := range settings {
		out = append(out, s.name)
	}
	return slices.Clip(out)
}

// Rename changes the account's name. Contacts receive it with the next message, and groups within ten minutes.
// Errors: Invalid (the name), Denied (this device was revoked).
func (c *Client) Rename(ctx context.Context, name string) error {
	name, err := naming.Check("rename account", name)
	if err != nil {
		return err
	}
	return c.changeDocuments(ctx, "rename account", c.core.Me, func(tx *store.Tx, fx *core.Effects,
		now unixms.Time) error {
		fx.Emit(core.Event{Kind: core.EventAccount, Text: devicesync.Profile.String()})
		c.groups.IntroduceSoon(tx)
		return c.docs.SetName(tx, name, now)
	})
}

// typingFor is how long a typing indicator is valid.
const typingFor = time.Minute

// handleTyping emits an event when a contact starts or stops typing.
func (c *Client) handleTyping(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	id, text := m.Sender, ""
	if m.Body.GetTyping().GetStopped() {
		text = "stopped"
	}
	if fresh := unixms.Of(fx.Now).Sub(m.SentAt) < typingFor; m.From.Approved && fresh {
		fx.Emit(core.Event{Kind: core.EventTyping, Contact: &id, Text: text})
	}
	return tx.Err()
}

// PrepareSend tells the client that the user has begun to write a message, so that sending it takes a round trip less. The
// client checks in the background that no copy of the profile is in use. That involves only the account's own mailbox, and
// is skipped in quiet mode. It needs Run.
func (c *Client) PrepareSend() {
	if !core.Load(c.core, c.core.Quiet) {
		c.core.RenewFenceSoon()
	}
}

// Typing sends a typing indicator to an approved contact, unless the account's settings turn that off. It is
// not queued while offline. In any case it calls [Client.PrepareSend]. Errors: Invalid (a group), Denied (the peer is blocked), Unavailable.
func (h ConversationHandle) Typing(ctx context.Context) error {
	h.c.PrepareSend()
	return h.typing(ctx, &bodyv1.Typing{})
}

// StoppedTyping ends the typing indicator. Errors: as for Typing.
func (h ConversationHandle) StoppedTyping(ctx context.Context) error {
	return h.typing(ctx, &bodyv1.Typing{Stopped: true})
}

func (h ConversationHandle) typing(ctx context.Context, t *bodyv1.Typing) error {
	c := h.c
	peer, direct := h.peer.(ident.AccountID)
	if !direct {
		return fault.New(fault.Invalid, "send typing indicator", "groups have no typing indicators")
	}
	if err := c.checkWrite("send typing indicator", peer); err != nil {
		return err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		p, err := c.people.Get(tx, peer)
		if err != nil || !p.Approved || c.people.Contested(tx, &p.Peer) ||
			!c.core.Setting(tx, devicesync.SettingTyping) || c.core.Quiet(tx) {
			return err
		}
		return c.queueQuiet(tx, peer, &bodyv1.Body{Kind: &bodyv1.Body_Typing{Typing: t}}, c.core.Net.Now())
	})
	if err == nil {
		c.core.Kick(peer)
	}
	return err
}
