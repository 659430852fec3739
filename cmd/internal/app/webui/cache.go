package webui

import (
	"reflect"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// A cache holds the results of a tab's earlier renderings, so that the cost of a message does not depend on the number of
// conversations or members. Only the tab's goroutine uses it. The zero value is empty.
//
// staleness.note says which entries an event outdates. Most actions empty the cache. Once a minute, the clock drops the
// entries that are on the page.
type cache struct {
	account       *account
	conversations []client.Conversation // in list order, with the hidden ones; nil: not read
	outdated      map[string]bool       // conversations that have to be read again

	// These contain names, or depend on groups.
	rows  map[string]listRow // by conversation
	names map[nameKey]string
	group *client.Group        // the one that was read last
	drawn map[string]snapshots // by container
}

// A nameKey is an account in a conversation.
type nameKey struct {
	conversation string
	id           ident.AccountID
}

// snapshots holds the data with which templates were last executed, by the key of their fragment.
type snapshots map[string]any

// comparableData is the data of a fragment whose template is executed again only if the data has changed, or the cache
// was emptied.
type comparableData interface {
	snapshot() any // for reflect.DeepEqual
}

// note stores a fragment's snapshot in s, and reports whether it equals that in earlier.
func (s snapshots) note(f fragment, earlier snapshots) (unchanged bool) {
	data, ok := f.data.(comparableData)
	if !ok {
		return false
	}
	s[f.key] = data.snapshot()
	return reflect.DeepEqual(s[f.key], earlier[f.key])
}

// conversations returns the list of conversations, optionally with the hidden ones.
func (p *page) conversations(hidden bool) []client.Conversation {
	c := &p.tab.cache
	if c.conversations == nil {
		c.conversations, _ = p.svc.ListConversations(p.ctx, sessionapi.ConvListRequest{All: true}) // a failed store ends the process
	} else {
		for id := range c.outdated {
			c.conversations = p.reread(c.conversations, id)
		}
	}
	clear(c.outdated)
	return slices.DeleteFunc(slices.Clone(c.conversations), func(v client.Conversation) bool { return v.Hidden && !hidden })
}

// reread returns all with the current state of one conversation.
func (p *page) reread(all []client.Conversation, id string) []client.Conversation {
	peer, err := ident.ParsePeer(id)
	if err != nil {
		return all
	}
	all = slices.DeleteFunc(all, func(v client.Conversation) bool { return v.ID == peer.String() })
	v, err := p.c.Conversation(peer).Get(p.ctx)
	if err != nil { // it is no longer listed
		return all
	}
	at, _ := slices.BinarySearchFunc(all, v, client.CompareConversations)
	return slices.Insert(all, at, v)
}

// group returns a group, which the caller must not change.
func (p *page) group(id ident.GroupID) (*client.Group, error) {
	c := &p.tab.cache
	// Panels and dialogs show whether members are verified, which changes without an event.
	if c.group == nil || c.group.ID != id || p.Panel != "" || p.Dialog != "" {
		g, err := p.c.Group(id).Get(p.ctx)
		if err != nil {
			return nil, err
		}
		c.group = &g
	}
	return c.group, nil
}
