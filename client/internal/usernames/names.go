package usernames

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/username"
)

// Names is the usernames of one profile.
type Names struct {
	Hooks Hooks
	Shown notify.Broadcast // another account shows a new name

	core   *core.Core
	people *people.People
	in     *inbox.Inbox
	docs   *docsync.Syncer

	busy      chan struct{} // held while own names change; not a mutex, because that waits for the network
	checkFrom atomic.Int64  // see DeferCheck; in Unix milliseconds
	nextBatch atomic.Int64  // the earliest time for further checks of others' names; likewise

	recheckOffset time.Duration // random, so that a recheck does not follow the weekly rhythm of the mail that caused the first check

	mu   sync.Mutex
	keys map[username.Name]*username.Keys // cache
}

// New returns a Names.
func New(k *core.Core, p *people.People, in *inbox.Inbox, docs *docsync.Syncer) *Names {
	return &Names{core: k, people: p, in: in, docs: docs, busy: make(chan struct{}, 1),
		keys: map[username.Name]*username.Keys{}, recheckOffset: retry.Jitter(10*time.Minute, time.Hour)}
}
