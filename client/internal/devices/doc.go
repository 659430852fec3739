// Package devices manages the devices of an account and their keys. It creates and restores accounts, links,
// approves and revokes devices, contests recoveries, rotates generations, and publishes and erases day keys.
// Package account defines the formats and the cryptography.
package devices

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/backups"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/notify"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Manager acts for one device.
type Manager struct {
	Untold notify.Broadcast // fires when AnnounceRecovery should be called

	core      *core.Core
	people    *people.People
	in        *inbox.Inbox
	groups    *groupchat.Groups
	histories *histories.Histories
	backups   *backups.Backups
	docs      *docsync.Syncer

	wakeUpkeep func()
	syncAll    func(context.Context) error
	publishing chan struct{} // held by PublishDayKeys
	auditing   chan struct{} // held during a removal and its audit
}

// New returns a Manager. It calls wakeUpkeep when one of its periodic jobs has work, and syncAll to apply
// everything that waits in the mailboxes of the account and its groups.
func New(c *core.Core, p *people.People, in *inbox.Inbox, g *groupchat.Groups, h *histories.Histories,
	b *backups.Backups, docs *docsync.Syncer, wakeUpkeep func(), syncAll func(context.Context) error) *Manager {
	m := &Manager{core: c, people: p, in: in, groups: g, histories: h, backups: b, docs: docs, wakeUpkeep: wakeUpkeep,
		syncAll: syncAll, publishing: make(chan struct{}, 1), auditing: make(chan struct{}, 1)}
	c.OnAdopted(m.NoteSlotKey)
	in.OnFilling(wakeUpkeep)
	h.OnMissed(g.ShareRecords)
	g.OnGap(b.RestoredUntil)
	in.OnLink(m.HandleLinkRequest)
	in.OnCopy(account.CopyFetched, m.ApplyFetched)
	in.OnUnverifiedMail((*bodyv1.Body_Contest)(nil), m.HandleContest)
	return m
}
