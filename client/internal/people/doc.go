// Package people stores the state of other accounts: their certificates, day keys and names, and whether they
// are approved, blocked or contested.
//
// It fetches and verifies an account's public records, and caches decoded persons under its own lock; a
// failed transaction clears the cache. It owns the rows of peers, their events and pending certificate
// refreshes. A Person must not be used after its transaction.
package people

import (
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// People caches the state of other accounts: verifying a chain again for every message would cost more than
// opening the message.
type People struct {
	core *core.Core
	// wakeUpkeep signals that a certificate refresh is pending.
	wakeUpkeep func()

	onGeneration func(*store.Tx, *core.Effects, *account.Cert)
	onLate       func(*store.Tx, *core.Effects, ident.AccountID, unixms.Time) error
	onReplaced   []func(*store.Tx, *core.Effects, ident.AccountID, account.Event)
	approved     func(*store.Tx, ident.AccountID, unixms.Time) error // see OnApproved

	mu       sync.Mutex
	known    map[ident.AccountID]Person
	arrivals []Arrival
}

// New returns a People. heard is called, possibly inside a transaction, when RefreshCerts has work to do.
func New(c *core.Core, heard func()) *People {
	p := &People{core: c, wakeUpkeep: heard, known: map[ident.AccountID]Person{}}
	c.OnRollback(p.ClearCache)
	return p
}

// OnApproved registers f for the transaction in which this device approves an account, while its messages are
// still requests.
func (c *People) OnApproved(f func(*store.Tx, ident.AccountID, unixms.Time) error) { c.approved = f }
