package webui

import (
	"cmp"
	"context"
	"regexp"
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

// namesakes lists accounts by the look of their names.
type namesakes map[string][]ident.AccountID

// remark matches a name's parenthesis, which could imitate the mark of a namesake.
var remark = regexp.MustCompile(`\s*[(（\[].*`)

// lookOf returns a text that is equal for names that are easily mistaken for each other. Beyond naming.Key it
// ignores accents, and takes 0 for o and I for l.
func lookOf(name string) string {
	key := naming.Key(naming.Fold(cmp.Or(remark.ReplaceAllString(name, ""), name)))
	return strings.ReplaceAll(strings.ToLower(key), "i", "l")
}

func (n namesakes) add(name string, id ident.AccountID) {
	look := lookOf(name)
	n[look] = append(n[look], id)
}

func (n namesakes) hasOther(look string, id ident.AccountID) bool {
	return slices.ContainsFunc(n[look], func(other ident.AccountID) bool { return other != id })
}

// namesakesIn returns the names of a group's members or, for any other conversation, those of the contacts.
func (a *account) namesakesIn(ctx context.Context, conversation string) namesakes {
	group, notGroup := ident.ParseGroupID(conversation)
	if notGroup != nil {
		conversation = ""
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if cached, ok := a.names[conversation]; ok {
		return cached
	}
	n := namesakes{}
	if notGroup == nil {
		g, _ := a.c.Group(group).Get(ctx) // a group that is gone has no members
		for _, m := range g.Members {
			n.add(m.Name, m.Account)
		}
	} else {
		n.add(a.c.Account().Name, a.me)
		people, _ := a.c.People(ctx) // a failed store ends the process
		for _, p := range people {
			n.add(p.Label(), ident.AccountID(p.ID.Key()))
		}
	}
	if ctx.Err() == nil {
		a.names[conversation] = n
	}
	return n
}

// ownLabels holds, for each language in use, the looks of the labels under which the page shows the user.
var ownLabels sync.Map

func (k *call) isOwnLabel(look string) bool {
	labels, ok := ownLabels.Load(k.language())
	if !ok {
		labels = []string{lookOf(k.T("You")), lookOf(k.T("Note to self"))}
		ownLabels.Store(k.language(), labels)
	}
	return slices.Contains(labels.([]string), look)
}

// markedCells is the width to which a marked name is cut, so that its mark stays visible.
const markedCells = 16

// nameIn returns what to call an account in a conversation. If its name looks like that of a contact or of
// another member, it is followed by its former name and its username or ID. The user's nicknames need no mark.
func (k *call) nameIn(ctx context.Context, conversation string, id ident.AccountID) string {
	if id == k.me {
		return k.T("You")
	}
	contact, _ := k.c.Contact(id).Get(ctx) // a group's member may be unknown
	contact.ID = id
	name := plain.Line(refs.ContactName(contact))
	look := lookOf(name)
	ambiguous := k.isOwnLabel(look) || k.namesakesIn(ctx, "").hasOther(look, id) ||
		k.namesakesIn(ctx, conversation).hasOther(look, id)
	if contact.Nick != "" || !ambiguous {
		return name
	}
	mark := refs.ShortAccount(id)
	if contact.Username != "" {
		mark = "@" + contact.Username
	}
	name = render.Shorten(strings.NewReplacer("(", "[", ")", "]").Replace(name), markedCells)
	if contact.Known != "" && lookOf(contact.Known) != look {
		return k.T("{name} (was {earlier}, {mark})", "name", name,
			"earlier", render.Shorten(plain.Line(contact.Known), markedCells), "mark", mark)
	}
	return k.language().Isolate(name) + " (" + k.language().Isolate(mark) + ")"
}

// Name returns what to call an account in the open conversation.
func (p *page) Name(id ident.AccountID) string {
	name, known := p.called[id]
	if !known {
		name = p.nameIn(p.ctx, p.Conversation, id)
		p.called[id] = name
	}
	return name
}

// ownName returns the name that an account has given itself, for texts that others read.
func (k *call) ownName(id ident.AccountID) string {
	who := refs.Named{ID: id}
	contact, _ := k.c.Contact(id).Get(k.ctx) // a group's member may be unknown
	who.Name = contact.Name
	if id == k.me {
		who.Name = k.c.Account().Name
	}
	return who.OwnName()
}

// known returns the contact or group that a name without @ stands for, or nil if it resembles none. A name that
// the user knows is never looked up as a username, which a stranger may hold.
func (k *call) known(typed string) (ident.Peer, error) {
	peers, err := k.c.Peers(k.ctx)
	if err != nil {
		return nil, err
	}
	contacts, err := k.c.Contacts(k.ctx)
	if err != nil {
		return nil, err
	}
	usernames := map[ident.Peer]string{}
	for _, c := range contacts {
		usernames[c.ID] = c.Username
	}
	switch found := resembling(typed, peers, usernames); len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, problem("Several of your contacts and groups match “{name}”; choose one from the list", "name", typed)
}

// resembling returns the peers that typed may mean. A whole name takes precedence over parts of others, unless its
// owner has adopted it since the user accepted them.
func resembling(typed string, peers []client.NamedPeer, usernames map[ident.Peer]string) []ident.Peer {
	var whole, all []ident.Peer
	settled := false
	for _, p := range peers {
		if lookOf(p.Label()) == lookOf(typed) {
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
		peer, err := k.known(name)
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
