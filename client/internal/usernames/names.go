package usernames

import (
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/username"
)

// Names is the usernames of one profile.
type Names struct {
	Hooks Hooks

	core   *core.Core
	people *people.People
	in     *inbox.Inbox
	docs   *docsync.Syncer

	busy  chan struct{} // held while own names change; not a mutex, because that waits for the network
	woken chan struct{}

	mu   sync.Mutex
	keys map[username.Name]*username.Keys // cache
}

// New returns a Names.
func New(k *core.Core, p *people.People, in *inbox.Inbox, docs *docsync.Syncer) *Names {
	return &Names{core: k, people: p, in: in, docs: docs, busy: make(chan struct{}, 1), woken: make(chan struct{}, 1),
		keys: map[username.Name]*username.Keys{}}
}

// Wake makes Run look for work now.
func (n *Names) Wake() { notify.Wake(n.woken) }
