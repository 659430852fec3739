package devices

import (
	"sync"

	"github.com/starling-swarm/starling/client/internal/backups"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/profile"
)

// Manager acts for one device.
type Manager struct {
	Hooks Hooks

	core      *core.Core
	profile   *profile.Profile
	people    *people.People
	in        *inbox.Inbox
	groups    *groupchat.Groups
	histories *histories.Histories
	backups   *backups.Backups
	docs      *docsync.Syncer

	publishing chan struct{} // held by PublishDayKeys
	auditing   chan struct{} // held during a removal and its audit
	linking    chan struct{} // see lockLinks
	recovering sync.Mutex    // held by finishRecovery
}

// New returns a Manager.
func New(c *core.Core, dir *profile.Profile, p *people.People, in *inbox.Inbox, g *groupchat.Groups,
	h *histories.Histories, b *backups.Backups, docs *docsync.Syncer) *Manager {
	return &Manager{core: c, profile: dir, people: p, in: in, groups: g, histories: h, backups: b, docs: docs,
		publishing: make(chan struct{}, 1), auditing: make(chan struct{}, 1), linking: make(chan struct{}, 1)}
}
