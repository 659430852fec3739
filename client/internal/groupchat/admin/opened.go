package admin

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
)

// An openedAsk is the decrypted form of a request to join, of its withdrawal, or of the name that accompanies it.
type openedAsk struct {
	change    groups.Change      // grants a request to join
	err       error              // why it is no such request
	signature *member.VouchCheck // of the credential in change

	withdraws bool
	named     bool
	name      string
	sign      [32]byte // of the request that is withdrawn or named
}

// openedAsks caches openedAsk by the encrypted body. The keys are those of the group's invitations, so the entries are valid
// for one head of its log.
type openedAsks struct {
	head   [32]byte
	byBody map[string]openedAsk
}

// open returns the content of an ask of the kind AskRequest or AskName.
func (o *openedAsks) open(s *groups.State, ask store.GroupAsk) openedAsk {
	if _, head := s.Head(); head != o.head || o.byBody == nil {
		o.head = head
		o.byBody = map[string]openedAsk{}
	}
	opened, known := o.byBody[string(ask.Body)]
	if known {
		return opened
	}
	if ask.Kind == member.AskName {
		opened.name, opened.sign, opened.named = s.OpenRequestName(ask.Body)
	} else {
		opened.change, opened.err = s.OpenRequest(ask.Body)
		opened.signature = new(member.VouchCheck)
	}
	if opened.err != nil {
		opened.sign, opened.withdraws = s.OpenWithdrawal(ask.Body)
	}
	o.byBody[string(ask.Body)] = opened
	return opened
}

// keepOnly drops the entries of other asks, because anyone with a link can store any number of them.
func (o *openedAsks) keepOnly(asks []store.GroupAsk) {
	kept := map[string]openedAsk{}
	for _, ask := range asks {
		if opened, known := o.byBody[string(ask.Body)]; known {
			kept[string(ask.Body)] = opened
		}
	}
	o.byBody = kept
}

// openAsks decrypts the waiting requests and verifies their signatures, each in a transaction of its own. A crowd's would take
// a phone seconds, for which the transaction that answers them would hold the store.
func (w *Worker) openAsks(ctx context.Context) error {
	asks := core.Load(w.c.Core, func(tx *store.Tx) []store.GroupAsk { return tx.GroupAsks(w.Group) })
	w.opened.keepOnly(asks)
	for _, ask := range asks {
		if ask.Kind != member.AskRequest && ask.Kind != member.AskName {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		err := w.c.Core.View(func(tx *store.Tx) error {
			g, err := w.c.Get(tx, w.Group)
			if err != nil || !g.Admin() {
				return err
			}
			opened := w.opened.open(g.State, ask)
			if ask.Kind == member.AskRequest && !ask.Held && opened.err == nil {
				_ = w.c.CheckNewcomer(tx, g.ID, opened.change.Adds[0].Member, opened.signature) // newcomers decides
			}
			return nil
		})
		if err != nil {
			return core.WrapStoreError(err)
		}
		w.c.Core.Tunables.Yield()
	}
	return nil
}
