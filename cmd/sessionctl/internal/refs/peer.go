package refs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Finder finds what a person typed. Errors, with the nearest names and with what to type instead: NotFound
// for what is not there; wrong usage (exit code 2) for what fits several, or is no reference at all; those of
// the client.
type Finder struct {
	Client *client.Client
	Self   string // how the profile is called on the command line: "sessionctl -p alice"

	// Only, if not empty, lists the IDs of the conversations in which peers and messages can be found. Peers
	// must then be given by full ID, and errors reveal nothing about other conversations.
	Only []string
}

// checkAllowed returns Denied if the Finder is limited to conversations other than s.
func (f Finder) checkAllowed(s string) error {
	if len(f.Only) == 0 || slices.Contains(f.Only, s) {
		return nil
	}
	return fault.New(fault.Denied, "", "%q is not the full ID of one of the token's conversations", s)
}

// Peer reads what a person typed for a conversation to write to: me, the name of a contact or of a group that
// this account is in, an ID, a link. Who is not found is answered with the nearest names.
func (f Finder) Peer(ctx context.Context, s string) (ident.Peer, error) {
	if err := f.checkAllowed(s); err != nil {
		return nil, err
	}
	if strings.HasPrefix(s, "#") {
		g, err := f.Group(ctx, s)
		return g.ID, err
	}
	p, err := f.Client.ResolveConversation(ctx, s)
	if err == nil {
		return p, nil
	}
	return nil, f.noPeer(ctx, s, err, f.Client.Peers)
}

// Account is Peer for verbs that are about people.
func (f Finder) Account(ctx context.Context, s string) (ident.AccountID, error) {
	if err := cmp.Or(f.checkAllowed(s), f.noGroup(s)); err != nil {
		return ident.AccountID{}, err
	}
	id, err := f.Client.ResolvePeer(ctx, s)
	if err == nil {
		return id, nil
	}
	return id, f.noPeer(ctx, s, err, f.Client.People)
}

// AnyPeer is Peer for verbs that tell nobody anything: if no contact and no group is called so, the names of
// requests, invitations and blocked people count as well.
func (f Finder) AnyPeer(ctx context.Context, s string) (ident.Peer, error) {
	p, err := f.Peer(ctx, s)
	if errors.Is(err, fault.NotFound) {
		if other, unclear := f.stranger(ctx, s); other != nil || unclear != nil {
			return other, unclear
		}
	}
	return p, err
}

// AnyAccount is AnyPeer for verbs that are about people.
func (f Finder) AnyAccount(ctx context.Context, s string) (ident.AccountID, error) {
	id, err := f.Account(ctx, s)
	if errors.Is(err, fault.NotFound) {
		other, unclear := f.stranger(ctx, s)
		if id, ok := other.(ident.AccountID); ok || unclear != nil {
			return id, unclear
		}
	}
	return id, err
}

// Requester reads what a person typed for somebody who wrote and is no contact: first as the list of requests
// has it.
func (f Finder) Requester(ctx context.Context, s string) (ident.AccountID, error) {
	if err := cmp.Or(f.checkAllowed(s), f.noGroup(s)); err != nil {
		return ident.AccountID{}, err
	}
	other, unclear := f.stranger(ctx, s)
	if id, ok := other.(ident.AccountID); ok || unclear != nil {
		return id, unclear
	}
	id, err := f.Client.ResolvePeer(ctx, s)
	if err == nil {
		return id, nil
	}
	e := f.noPeer(ctx, s, err, f.Client.Strangers)
	e.Try = append(e.Try[:max(0, len(e.Try)-1)], f.Self+" request list")
	return id, e
}

// stranger returns who is called so and is no contact, or a group that invites this account; nil if there is
// none. The error is for several.
func (f Finder) stranger(ctx context.Context, s string) (ident.Peer, error) {
	p, err := f.Client.ResolveStranger(ctx, s)
	switch {
	case err == nil:
		return p, nil
	case errors.Is(err, fault.NotFound):
		return nil, nil
	}
	return nil, f.noPeer(ctx, s, err, f.Client.Strangers)
}

// noGroup refuses what names a group.
func (f Finder) noGroup(s string) error {
	if !strings.HasPrefix(s, "#") && !isGroupID(s) {
		return nil
	}
	e := cli.Usage("%s is a group: this command needs a person", render.Printable(s))
	e.Try = []string{f.Self + " group --help"}
	return e
}

func isGroupID(s string) bool {
	_, err := ident.ParseGroupID(ident.PastedID(s))
	return err == nil
}

// noPeer is the error of a peer that was not found, or of a name that several can be meant by.
func (f Finder) noPeer(ctx context.Context, s string, err error,
	among func(context.Context) ([]client.NamedPeer, error)) *cli.Error {
	e := cli.Fail("no such peer "+strings.TrimSpace(render.Printable(s)), err)
	var unclear *client.UnclearError
	switch {
	case IsGroupLink(s):
		e.Try = []string{f.Self + " group join " + render.Printable(s)}
	case errors.Is(err, fault.NotFound):
		e.Cause = fault.New(fault.NotFound, "", "not among your contacts or groups")
		if len(f.Only) > 0 {
			return e
		}
		switch p, _ := f.Client.ResolveStranger(ctx, s); p.(type) {
		case ident.AccountID:
			e.Cause = fault.New(fault.NotFound, "", "that name belongs to someone who is not a contact")
			e.Try = []string{f.Self + " request accept " + p.String()}
			return e
		case ident.GroupID:
			e.Cause = fault.New(fault.NotFound, "", "you have not joined that group")
			e.Try = []string{f.Self + " group join " + p.String()}
			return e
		}
		known, _ := among(ctx)
		e.Typed, e.Meant = s, cli.Words(Nearest(s, labels(known))...)
		e.Try = []string{f.Self + " contact list"}
	case errors.As(err, &unclear):
		e = cli.Usage("%s is ambiguous: %d names match; use an ID", render.Printable(s), len(unclear.Fits))
		e.Typed = s
		for _, p := range unclear.Fits {
			e.Meant = append(e.Meant, cli.Meant{Word: p.ID.String(), Why: p.Label()})
		}
	case errors.Is(err, fault.Invalid):
		e.What, e.Exit, e.Code = "peer "+strings.TrimSpace(render.Printable(s)), cli.ExitUsage, "USE-102"
	}
	return e
}

func labels(all []client.NamedPeer) []string {
	out := []string{"me"}
	for _, p := range all {
		if label := p.Label(); label != "" {
			out = append(out, label)
		}
	}
	return out
}
