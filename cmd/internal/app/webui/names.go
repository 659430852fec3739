package webui

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// ownLabels holds, for each language in use, the looks of the labels under which the page shows the user.
var ownLabels sync.Map

func (k *call) isOwnLabel(look string) bool {
	labels, ok := ownLabels.Load(k.language())
	if !ok {
		labels = []string{naming.Look(k.T("You")), naming.Look(k.T("Note to self"))}
		ownLabels.Store(k.language(), labels)
	}
	return slices.Contains(labels.([]string), look)
}

// personIn returns an account as a conversation shows it; "" stands for any direct one.
func (k *call) personIn(ctx context.Context, conversation string, id ident.AccountID) client.Contact {
	peer, _ := ident.ParsePeer(conversation)             // nil for ""
	contact, _ := k.c.Conversation(peer).Person(ctx, id) // on failure it has only the ID
	return contact
}

// personInNotice is personIn for a line that the user has not asked for.
func (k *call) personInNotice(conversation string, id ident.AccountID) client.Contact {
	peer, _ := ident.ParsePeer(conversation)
	contact, _ := k.c.Conversation(peer).PersonInNotice(k.ctx, id)
	return contact
}

// nameIn returns what to call an account in a conversation.
func (k *call) nameIn(ctx context.Context, conversation string, id ident.AccountID) string {
	if id == k.me {
		return k.T("You")
	}
	name, _ := k.nameOf(k.personIn(ctx, conversation, id))
	return name
}

// nameOf returns the name of another account. That of a namesake, or one that looks like the page's label for the user, is
// marked: its former name and its username or ID follow.
func (k *call) nameOf(contact client.Contact) (name string, marked bool) {
	marked, contact.Namesake = contact.Namesake, false
	name = plain.Line(refs.ContactName(contact))
	look := naming.Look(name)
	if contact.Nick != "" || (!marked && !k.isOwnLabel(look)) {
		return name, false
	}
	mark := refs.ShortAccount(contact.ID)
	if contact.Username != "" {
		mark = "@" + contact.Username
	}
	name = render.Shorten(naming.Bracketed(name), refs.MarkedCells)
	if contact.Known != "" && naming.Look(contact.Known) != look {
		return k.T("{name} (was {earlier}, {mark})", "name", name,
			"earlier", render.Shorten(plain.Line(contact.Known), refs.MarkedCells), "mark", mark), true
	}
	return k.language().Isolate(name) + " (" + k.language().Isolate(mark) + ")", true
}

// Name returns what to call an account in the open conversation.
func (p *page) Name(id ident.AccountID) string {
	key := nameKey{p.Conversation, id}
	name, known := p.tab.cache.names[key]
	if !known {
		name = p.nameIn(p.ctx, p.Conversation, id)
		p.tab.cache.names[key] = name
	}
	return name
}

// ownName returns the name that an account has given itself, for texts that others read.
func (k *call) ownName(conversation string, id ident.AccountID) string {
	who := refs.Named{ID: id}
	who.Name = k.personIn(k.ctx, conversation, id).Name
	if id == k.me {
		who.Name = k.c.Account().Name
	}
	return who.OwnName()
}

// known returns the contact or group that a name without @ stands for, or nil if it resembles none, and whether typed is its
// whole name. A name that the user knows is never looked up as a username, which a stranger may hold.
func (k *call) known(typed string) (peer ident.Peer, whole bool, err error) {
	peers, err := k.c.Peers(k.ctx)
	if err != nil {
		return nil, false, err
	}
	contacts, err := k.c.Contacts(k.ctx)
	if err != nil {
		return nil, false, err
	}
	usernames := map[ident.Peer]string{}
	for _, c := range contacts {
		usernames[c.ID] = c.Username
	}
	switch found := resembling(typed, peers, usernames); len(found) {
	case 0:
		return nil, false, nil
	case 1:
		isWhole := func(p client.NamedPeer) bool { return p.ID == found[0] && naming.Look(p.Label()) == naming.Look(typed) }
		return found[0], slices.ContainsFunc(peers, isWhole), nil
	}
	return nil, false, problem("Several of your contacts and groups match “{name}”; choose one from the list", "name", typed)
}

// resembling returns the peers that typed may mean. A whole name takes precedence over parts of others, unless its
// owner has adopted it since the user accepted them.
func resembling(typed string, peers []client.NamedPeer, usernames map[ident.Peer]string) []ident.Peer {
	var whole, all []ident.Peer
	settled := false
	for _, p := range peers {
		if naming.Look(p.Label()) == naming.Look(typed) {
			whole, all = append(whole, p.ID), append(all, p.ID)
			settled = settled || p.Nick != "" || p.Known == "" || p.Known == p.Name
		} else if slices.ContainsFunc([]string{p.Nick, p.Name, p.Known, usernames[p.ID]},
			func(name string) bool { return matches(name, typed) }) {
			all = append(all, p.ID)
		}
	}
	if settled {
		return whole
	}
	return all
}

// isBareName reports whether typed is neither a username with its @, nor a link, nor an ID.
func isBareName(typed string) bool {
	_, notID := ident.ParsePeer(pasted.ID(typed))
	return notID != nil && !strings.HasPrefix(typed, "@") && !strings.Contains(strings.ToLower(typed), "starling:")
}

// typedMembers returns the people in a list that the user typed: contacts by name, and others by @username or ID.
func (k *call) typedMembers(list string) (members []string, err error) {
	for part := range strings.SplitSeq(list, ",") {
		words := strings.Fields(part)
		if !slices.ContainsFunc(words, isBareName) {
			members = append(members, words...)
			continue
		}
		name := strings.Join(words, " ")
		peer, _, err := k.known(name)
		if err != nil {
			return nil, err
		}
		if _, isPerson := peer.(ident.AccountID); !isPerson {
			return nil, problem("No contact is called “{name}”; write a username with its @", "name", name)
		}
		members = append(members, peer.String())
	}
	return members, nil
}
