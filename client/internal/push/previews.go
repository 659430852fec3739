package push

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

// SetPreviews sets whether this device's notifications show the beginning of each message.
func (r *Registrar) SetPreviews(on bool) error {
	if core.Load(r.core, metaPreviews.Get) == on {
		return nil
	}
	return r.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		metaPreviews.Set(tx, on)
		fx.Then(r.core.Wake)
		return tx.Err()
	})
}

func (r *Registrar) showsPreviews(tx *store.Tx) bool {
	if !metaPreviews.Get(tx) || !r.core.CarriesNotes() {
		return false
	}
	sub, _ := r.Own(tx)
	return sub != nil && !r.core.Quiet(tx)
}

// chainChanges returns the contacts who need a new chain of this device, and the accounts whose chain has to end.
func (r *Registrar) chainChanges(tx *store.Tx) (renewed, ended []ident.AccountID) {
	ended, _ = r.people.OwnChains(tx)
	if !r.showsPreviews(tx) {
		return nil, ended
	}
	named := map[ident.AccountID]bool{}
	for _, id := range r.contacts(tx) {
		// A preview needs its sender's name. This also keeps greetings from accounts that have never answered.
		_, _, named[id] = r.people.TagKeyOf(tx, id)
		if named[id] && r.people.NeedsChain(tx, id) {
			renewed = append(renewed, id)
		}
	}
	return renewed, slices.DeleteFunc(ended, func(id ident.AccountID) bool { return named[id] })
}

// ChainsDue reports whether RenewChains has work.
func (r *Registrar) ChainsDue(tx *store.Tx) bool {
	renewed, ended := r.chainChanges(tx)
	return len(renewed)+len(ended) > 0
}

// RenewChains brings the chains of this device's previews up to date. greet must schedule a message to a contact.
func (r *Registrar) RenewChains(greet func(*store.Tx, *core.Effects, ident.AccountID)) error {
	return r.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		renewed, ended := r.chainChanges(tx)
		for _, id := range renewed {
			r.people.NewChain(tx, id)
			greet(tx, fx, id)
		}
		for _, id := range ended {
			r.people.DropOwnChain(tx, id)
		}
		if len(renewed)+len(ended) > 0 {
			fx.Emit(core.Event{Kind: core.EventAccount, Text: devicesync.Push.String()}) // the legend has changed
		}
		return tx.Err()
	})
}
