package push

import (
	"crypto/sha256"
	"fmt"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// A card has the keys of previews from yesterday to so many days ahead. A contact's removed device can use its chain until this
// device learns of the removal, so those keys end early. The nodes keep a removed device from writing to a group.
const (
	directDaysAhead = 3
	groupDaysAhead  = 15
)

// A Card is the part of the legend with which the browser reads the notes of one mailbox. It has no key that opens a message,
// and none from which another can be derived.
type Card struct {
	Keys    map[string][]DayKey // by conversation
	Writers []Writer            // of a group
}

// DayKey is the key of a day's previews.
type DayKey struct {
	Day uint32
	Key pushwire.Key
}

// Writer is a member of a group.
type Writer struct {
	Account ident.AccountID
	Key     pushwire.Key
	Signing [32]byte
}

// versionOf returns a text that changes whenever the card of a mailbox may. blocked lists all blocked accounts.
func (r *Registrar) versionOf(tx *store.Tx, peer ident.PeerKey, previews bool, blocked []ident.AccountID) string {
	var change uint64
	if peer == r.core.Me.Key() {
		_, change = r.people.OwnChains(tx)
	} else {
		m, _ := r.groups.Membership(tx, ident.GroupID(peer))
		change = m.Head
	}
	sum := sha256.Sum256(fmt.Append(nil, r.core.NowMS().Day(), previews, change, blocked))
	return fmt.Sprintf("%x", sum[:8])
}

// Card returns the card of the mailbox of the account or of a group.
func (r *Registrar) Card(peer ident.PeerKey) (card Card, err error) {
	card.Keys = map[string][]DayKey{}
	err = r.core.View(func(tx *store.Tx) error {
		previews := r.showsPreviews(tx)
		if peer == r.core.Me.Key() {
			if previews {
				r.addContactKeys(tx, card.Keys)
			}
			return tx.Err()
		}
		id := ident.GroupID(peer)
		for _, m := range r.groups.Writers(tx, id) {
			card.Writers = append(card.Writers, Writer{m.Account, pushwire.WriterKey(id, m.Sign), m.Sign})
		}
		if previews {
			card.Keys[r.groups.ConversationOf(tx, id).String()] = r.dayKeys(groupDaysAhead,
				func(day uint32) (pushwire.Key, bool) { return r.groups.NoteKey(tx, id, day) })
		}
		return tx.Err()
	})
	return card, err
}

func (r *Registrar) addContactKeys(tx *store.Tx, keys map[string][]DayKey) {
	for _, id := range r.contacts(tx) {
		chain, ok := r.people.OwnChain(tx, id)
		if !ok {
			continue
		}
		keys[id.String()] = r.dayKeys(directDaysAhead, func(day uint32) (pushwire.Key, bool) {
			at, ok := chain.At(day)
			return at.NoteKey(), ok
		})
	}
}

func (r *Registrar) dayKeys(ahead uint32, keyOf func(day uint32) (pushwire.Key, bool)) (keys []DayKey) {
	today := r.core.NowMS().Day()
	for day := today - 1; day <= today+ahead; day++ {
		if key, ok := keyOf(day); ok {
			keys = append(keys, DayKey{day, key})
		}
	}
	return keys
}
