package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// NamedPeer is an account or a group with its local name.
type NamedPeer struct {
	ID ident.Peer
	naming.Called
}

// UnclearError lists the peers that an ambiguous name matches. It is the cause of an ErrInvalid error.
type UnclearError struct {
	Typed string
	Fits  []NamedPeer // at least two
}

func (e *UnclearError) Error() string {
	fits := make([]string, len(e.Fits))
	for i, p := range e.Fits {
		fits[i] = fmt.Sprintf("%q %s", p.Label(), p.ID)
	}
	return fmt.Sprintf("%q is ambiguous, with %d matches: %s", e.Typed, len(fits), strings.Join(fits, ", "))
}

// pick returns the peer in all that s names. what describes the candidates in errors.
func pick(s string, all []NamedPeer, what string) (ident.Peer, error) {
	called := make([]naming.Called, len(all))
	for i := range all {
		called[i] = all[i].Called
	}
	found := naming.Find(s, called)
	switch len(found) {
	case 0:
		return nil, fault.New(fault.NotFound, "find peer", "no %s is called %q", what, s)
	case 1:
		return all[found[0]].ID, nil
	}
	unclear := &UnclearError{Typed: s}
	for _, i := range found {
		unclear.Fits = append(unclear.Fits, all[i])
	}
	return nil, fault.Wrap(fault.Invalid, "find peer", unclear)
}

// pickOrPinned is like pick but falls back to a username that is pinned to one of the peers.
func (c *Client) pickOrPinned(ctx context.Context, s string, all []NamedPeer, what string) (ident.Peer, error) {
	p, err := pick(s, all, what)
	id, _ := c.Username(s).Pinned()
	if errors.Is(err, fault.NotFound) && slices.ContainsFunc(all, func(p NamedPeer) bool { return p.ID == id }) {
		return c.Username(s).Resolve(ctx)
	}
	return p, err
}

// chosen reports whether the user has approved the contact or given it a nickname.
func (c *Contact) chosen() bool { return c.Approved || c.Nick != "" }

// People returns the contacts that can be addressed by name. That excludes accounts that only sent a request
// or are only blocked.
func (c *Client) People(ctx context.Context) (out []NamedPeer, err error) {
	contacts, err := c.Contacts(ctx)
	for i := range contacts {
		if p := &contacts[i]; p.chosen() {
			out = append(out, NamedPeer{p.ID, naming.Called{Nick: p.Nick, Name: p.Name, Known: p.Known}})
		}
	}
	return out, err
}

// Peers returns People and the groups that this account has joined or asked to join.
func (c *Client) Peers(ctx context.Context) ([]NamedPeer, error) {
	out, err := c.People(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.groupsThatAre(ctx, GroupJoined, GroupWaiting, GroupReturning)
	return append(out, all...), err
}

// pastGroups returns the groups of which this account is a former member.
func (c *Client) pastGroups(ctx context.Context) ([]NamedPeer, error) {
	return c.groupsThatAre(ctx, GroupLeft, GroupRemoved, GroupDisbanded)
}

// GroupTitles is like Groups, but sets only ID, Status, Name and Known, so its cost does not depend on the members.
func (c *Client) GroupTitles(ctx context.Context) (out []Group, err error) {
	all, err := c.groups.Titles(ctx)
	for _, v := range all {
		out = append(out, c.groupOf(v))
	}
	return out, err
}

func (c *Client) groupsThatAre(ctx context.Context, status ...GroupStatus) (out []NamedPeer, err error) {
	all, err := c.groups.Titles(ctx)
	for _, g := range all {
		if slices.Contains(status, GroupStatus(g.Status)) {
			out = append(out, NamedPeer{g.ID, naming.Called{Name: g.Name, Known: g.Known}})
		}
	}
	return out, err
}

// Strangers returns the senders of requests, blocked accounts that are not contacts, and groups that have
// invited this account.
func (c *Client) Strangers(ctx context.Context) (out []NamedPeer, err error) {
	seen := map[ident.Peer]bool{}
	add := func(id ident.Peer, nick, name string) {
		called := naming.Called{Nick: nick, Name: name, Known: name} // the name that the user sees in that list
		if !seen[id] {
			seen[id], out = true, append(out, NamedPeer{id, called})
		}
	}
	requests, err := c.Requests(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range requests {
		add(r.Contact.ID, r.Contact.Nick, r.Contact.Name)
	}
	contacts, err := c.Contacts(ctx)
	if err != nil {
		return nil, err
	}
	for i := range contacts {
		if p := &contacts[i]; !p.chosen() {
			add(p.ID, p.Nick, p.Name)
		}
	}
	all, err := c.groupsThatAre(ctx, GroupInvited)
	for _, g := range all {
		add(g.ID, "", g.Name)
	}
	return out, err
}

// ResolvePeer resolves "me", a name or its prefix, @ and a username, an account ID or a share link. Nicknames
// take precedence. A contact's own name matches only if it is unambiguous, and a stranger's never does.
// Errors: NotFound (no match, or an invalid ID), Invalid with an UnclearError, and those of
// UsernameHandle.Resolve.
func (c *Client) ResolvePeer(ctx context.Context, s string) (ident.AccountID, error) {
	s = strings.TrimSpace(s)
	if strings.EqualFold(s, "me") {
		return c.core.Me, nil
	}
	if id, ok, err := c.resolveUsername(ctx, s); ok {
		return id, err
	}
	if id, ok, err := parsePeer(s); ok || err != nil {
		return id, err
	}
	all, err := c.People(ctx)
	if err != nil {
		return ident.AccountID{}, err
	}
	found, err := c.pickOrPinned(ctx, s, all, "contact")
	if err != nil {
		return ident.AccountID{}, err
	}
	return ident.AccountID(found.Key()), nil
}

// ResolveConversation is like ResolvePeer, and also resolves group IDs and the names of current groups, or
// else past ones. Errors: as for ResolvePeer.
func (c *Client) ResolveConversation(ctx context.Context, s string) (ident.Peer, error) {
	if id, ok, err := c.resolveUsername(ctx, s); ok && err != nil {
		return nil, err
	} else if ok {
		return id, nil
	}
	p, err := c.resolve(ctx, s, c.Peers, "contact or group")
	if errors.Is(err, fault.NotFound) {
		if past, err := c.resolve(ctx, s, c.pastGroups, "group"); err == nil {
			return past, nil
		}
	}
	return p, err
}

// ResolveStranger resolves an ID, a link, or the name of one of Strangers. Errors: as for ResolvePeer.
func (c *Client) ResolveStranger(ctx context.Context, s string) (ident.Peer, error) {
	return c.resolve(ctx, s, c.Strangers, "request or invitation")
}

func (c *Client) resolve(ctx context.Context, s string, among func(context.Context) ([]NamedPeer, error),
	what string) (ident.Peer, error) {
	s = strings.TrimSpace(s)
	if strings.EqualFold(s, "me") {
		return c.core.Me, nil
	}
	if typed := pasted.ID(s); len(typed) == 2*len(ident.GroupID{}) && strings.HasPrefix(typed, "03") {
		id, err := ident.ParseGroupID(typed)
		if err != nil {
			return nil, fault.Wrap(fault.NotFound, "find peer", err)
		}
		return id, c.checkPeer(id)
	}
	if id, ok, err := parsePeer(s); ok || err != nil {
		return id, err
	}
	all, err := among(ctx)
	if err != nil {
		return nil, err
	}
	return c.pickOrPinned(ctx, s, all, what)
}

// parsePeer parses an account ID or a share link, tolerating artifacts of copying from a text. It returns
// NotFound for a well-formed ID that no account can have.
func parsePeer(s string) (id ident.AccountID, ok bool, err error) {
	// A link among other words may be part of a text that lacks its quotes, so only an address is searched.
	if strings.Contains(s, "://") && !strings.ContainsFunc(strings.TrimSpace(s), unicode.IsSpace) {
		if s, err = pasted.Link(s); err != nil {
			return id, false, err
		}
	}
	digits, link := strings.CutPrefix(strings.ToLower(pasted.Clean(s)), linkPrefix)
	digits = pasted.ID(digits)
	if !link && (len(digits) != 2*len(id) || !strings.HasPrefix(digits, "05")) {
		return id, false, nil
	}
	id, err = ident.ParseAccountID(digits)
	if err != nil {
		return id, false, fault.Wrap(fault.NotFound, "find peer", err)
	}
	return id, true, account.CheckID(id)
}
