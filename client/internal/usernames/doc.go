// Package usernames looks up usernames and maintains those of the own account.
//
// The shared documents hold the intended state of each own name and the keys that may control its mailbox.
// An operation changes the documents first and then makes the name's record match them. Any device can
// therefore finish an interrupted operation, renew a name, replace the key that a revoked device knows, and
// repeat changes that a restored cluster has lost, all with the same code.
package usernames

import (
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/username"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Names is the usernames of one profile.
type Names struct {
	core   *core.Core
	people *people.People
	in     *inbox.Inbox
	docs   *docsync.Syncer

	announce func(*store.Tx, *core.Effects) error

	busy  chan struct{} // held while own names change; not a mutex, because that waits for the network
	woken chan struct{}

	mu   sync.Mutex
	keys map[username.Name]*username.Keys // cache
}

// New returns a Names and registers its handlers with in. announce sends the account's profile to its contacts,
// when the name that it showed is no longer its own.
func New(k *core.Core, p *people.People, in *inbox.Inbox, docs *docsync.Syncer,
	announce func(*store.Tx, *core.Effects) error) *Names {
	n := &Names{core: k, people: p, in: in, docs: docs, announce: announce, busy: make(chan struct{}, 1),
		woken: make(chan struct{}, 1),
		keys:  map[username.Name]*username.Keys{}}
	in.OnMail((*bodyv1.Body_NameOffer)(nil), n.HandleOffer)
	in.OnSummary((*bodyv1.Body_NameOffer)(nil), SummarizeOffer)
	in.OnProfile(n.HandleProfile)
	return n
}

// Wake makes Run look for work now.
func (n *Names) Wake() { notify.Wake(n.woken) }
