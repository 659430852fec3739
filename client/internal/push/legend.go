package push

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// A Legend tells this device's browser which conversation a push message is about.
type Legend struct {
	Mailboxes []Mailbox
	Senders   map[ident.AccountID]pushwire.Key // contacts
	// Groups maps the conversations of groups that the account is in, or waits for, to the groups that continue them.
	Groups map[ident.GroupID]ident.GroupID
}

// Mailbox is the mailbox of the account or of a group.
type Mailbox struct {
	Peer   ident.PeerKey
	Group  string // the ID of its conversation; "" for the account's own mailbox
	Scope  pushwire.Scope
	Cursor envelope.Seq
	// Version changes whenever its Card may.
	Version string
	Members []ident.AccountID // of a group
}

// Legend returns the legend, which is empty while this device has notifications off.
func (r *Registrar) Legend() (l Legend, err error) {
	cursors, _ := r.cursors()
	if len(cursors) == 0 {
		return l, nil
	}
	for peer, cursor := range cursors {
		mailbox, err := r.core.MailboxOf(peer)
		if err != nil {
			return l, err
		}
		scope := pushwire.ScopeOf(mailbox, r.entry(place{peer, r.core.Keys.Device()}))
		l.Mailboxes = append(l.Mailboxes, Mailbox{Peer: peer, Scope: scope, Cursor: cursor})
	}
	l.Senders, l.Groups = map[ident.AccountID]pushwire.Key{}, map[ident.GroupID]ident.GroupID{}
	err = r.core.View(func(tx *store.Tx) error {
		for _, id := range r.contacts(tx) {
			if key, _, ok := r.people.TagKeyOf(tx, id); ok {
				l.Senders[id] = key
			}
		}
		for _, id := range tx.GroupIDs() {
			if !r.groups.Ended(tx, id) && r.groups.Newest(tx, id) == id {
				l.Groups[r.groups.ConversationOf(tx, id)] = id
			}
		}
		previews, blocked := r.showsPreviews(tx), r.blocked(tx)
		for i, m := range l.Mailboxes {
			l.Mailboxes[i].Version = r.versionOf(tx, m.Peer, previews, blocked)
			if m.Peer != r.core.Me.Key() {
				l.Mailboxes[i].Members = r.groups.Members(tx, ident.GroupID(m.Peer))
				l.Mailboxes[i].Group = r.groups.ConversationOf(tx, ident.GroupID(m.Peer)).String()
			}
		}
		return tx.Err()
	})
	return l, err
}
