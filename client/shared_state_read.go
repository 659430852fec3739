package client

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The parts of a SharedState that are no documents.
const (
	partDevices  = "devices"
	partDrafts   = "drafts"
	partMessages = "messages"
)

// SharedState reads the local state that the account's devices must agree on. Call Flush on the other devices and
// SyncToHeads on this one first.
//
// A document's version covers all of its contents. The values that users see are described too, so that a Difference
// names them.
func (c *Client) SharedState(ctx context.Context) (SharedState, error) {
	s, since, err := c.stateWithoutMessages(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.describeMessages(ctx, s, since); err != nil {
		return nil, err
	}
	return s, nil
}

// sharedDigests returns the Digests of the SharedState, without reading all of its messages.
func (c *Client) sharedDigests(ctx context.Context) (map[string]string, error) {
	s, since, err := c.stateWithoutMessages(ctx)
	if err != nil {
		return nil, err
	}
	messages, err := c.sumMessages(ctx, since)
	if err != nil {
		return nil, err
	}
	digests := s.Digests()
	digests[partMessages] = formatDigest(sumOf(s[partMessages]) + messages)
	return digests, nil
}

// stateWithoutMessages returns a SharedState that has only the pins of its messages, and the time from which messages count.
func (c *Client) stateWithoutMessages(ctx context.Context) (s SharedState, since unixms.Time, err error) {
	s = SharedState{partDevices: {}, partDrafts: {}, partMessages: {}}
	var devices []account.Device
	c.core.Keys.Read(func(a *account.State) { devices = a.Devices() })
	var limit unixms.Time // the latest history limit of any device
	err = c.core.View(func(tx *store.Tx) error {
		for _, d := range devices {
			s.add(partDevices, d.ID.String(), "label %q", d.Label)
			own, _ := c.core.HistoryLimit(tx, d.ID)
			s.addIf(own > 0, partDevices, d.ID.String(), "history from %s", own.Time().UTC().Format(time.RFC3339))
			limit = max(limit, own)
		}
		since = max(limit, history.WindowStart(c.core.NowMS()))
		describePins(tx, s, since)
		c.describeDocuments(tx, s)
		c.describeConversations(tx, s)
		for _, conversation := range tx.DraftConversations() {
			text, at := tx.Draft(conversation)
			s.addIf(at >= limit, partDrafts, conversation, "%q", text)
		}
		return tx.Err()
	})
	if err != nil {
		return nil, 0, err
	}
	if err := c.describeAccount(ctx, s); err != nil {
		return nil, 0, err
	}
	if err := c.describeContacts(ctx, s); err != nil {
		return nil, 0, err
	}
	if err := c.describeGroups(ctx, s); err != nil {
		return nil, 0, err
	}
	return s, since, nil
}

// sharedDocuments are the documents that are parts of a SharedState. Histories is not one of them: each device notes its
// abilities there at some time after its link, which would show as a difference between devices that agree.
var sharedDocuments = []devicesync.Doc{devicesync.Profile, devicesync.Contacts, devicesync.Conversations,
	devicesync.Groups, devicesync.Settings, devicesync.Names, devicesync.Scheduled, devicesync.Push, devicesync.Deletions,
	devicesync.Invitations}

// describeDocuments adds a part for each document.
func (c *Client) describeDocuments(tx *store.Tx, s SharedState) {
	const subject = "document"
	for _, doc := range sharedDocuments {
		part := doc.String()
		s[part] = map[string]string{}
		version := c.core.Docs(tx).LastingVersion(doc)
		s.addIf(version != "", part, subject, "version %s", version)
		// The version covers only stored changes, and no other device has the rest.
		pending := c.core.Docs(tx).Pending(doc)
		s.addIf(pending > 0, part, subject, "%d unsent changes on device %s", pending, c.core.Keys.Device())
	}
}

func (c *Client) describeAccount(ctx context.Context, s SharedState) error {
	me := c.Account()
	s.add(devicesync.Profile.String(), "account", "%s, name %q", me.ID, me.Name)
	settings, err := c.Settings(ctx)
	if err != nil {
		return err
	}
	for _, setting := range settings {
		s.add(devicesync.Settings.String(), setting.Name, "%t", setting.On)
	}
	names, err := c.Usernames(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		s.add(devicesync.Names.String(), "@"+name.Name, "%s", name.State)
	}
	scheduled, err := c.Scheduled(ctx)
	if err != nil {
		return err
	}
	for _, m := range scheduled {
		s.add(devicesync.Scheduled.String(), m.ID.String(), "%q at %s", m.Text, m.At.UTC().Format(time.RFC3339))
	}
	return nil
}

func (c *Client) describeContacts(ctx context.Context, s SharedState) error {
	contacts, err := c.Contacts(ctx)
	part := devicesync.Contacts.String()
	for _, p := range contacts {
		id := p.ID.String()
		s.add(part, id, "name %q", p.Name)
		s.addIf(p.Nick != "", part, id, "nickname %q", p.Nick)
		s.addIf(p.Approved, part, id, "approved")
		s.addIf(p.Blocked, part, id, "blocked")
	}
	return err
}

func (c *Client) describeGroups(ctx context.Context, s SharedState) error {
	groups, err := c.Groups(ctx)
	part := devicesync.Groups.String()
	for _, g := range groups {
		id := g.ID.String()
		s.add(part, id, "%s", g.Status)
		if g.Status != GroupJoined { // each device has stopped reading the log at its own position
			continue
		}
		s.add(part, id, "name %q, %d commits", g.Name, g.Commits)
		for _, m := range g.Members {
			s.add(part, id+" member "+m.Account.String(), "%s, %s", m.Role, m.Status)
		}
	}
	return err
}

// describeConversations adds the marks of conversations. The list of conversations would not do: its unread counts and
// requests also follow from old messages, which devices need not share.
func (c *Client) describeConversations(tx *store.Tx, s SharedState) {
	part := devicesync.Conversations.String()
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Conversations) {
		id := hex.EncodeToString([]byte(subject))
		read := c.core.Docs(tx).Number(devicesync.ConvReadUpTo, subject)
		s.addIf(read > 0, part, id, "read up to position %d", read)
		s.addIf(c.core.IsTrue(tx, devicesync.ConvUnread, subject), part, id, "marked unread")
		s.addIf(c.core.IsTrue(tx, devicesync.ConvPinned, subject), part, id, "pinned")
		s.addIf(c.core.IsTrue(tx, devicesync.ConvArchived, subject), part, id, "archived")
	}
}
