package refs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/username"
)

// A Finder resolves references. Its errors carry suggestions: NotFound for an unknown reference, and a usage
// error (exit code 2) for an ambiguous or malformed one.
type Finder struct {
	Client *client.Client
	Self   string // the command prefix for hints: "sessionctl -p alice"

	// Only, if not empty, lists the IDs of the conversations in which peers and messages can be found. Peers
	// must then be given by full ID, and errors reveal nothing about other conversations.
	Only []string

	// Deadline, if not nil, limits the lookup of a username.
	Deadline func(context.Context) (context.Context, context.CancelFunc)
}

// resolve calls a resolver of the client, with the deadline if s needs the network.
func resolve[P ident.Peer](ctx context.Context, f Finder, s string,
	resolver func(context.Context, string) (P, error)) (P, error) {
	_, pinned := f.Client.Username(s).Pinned()
	if f.Deadline == nil || !username.HasMark(s) && !pinned {
		return resolver(ctx, s)
	}
	limited, cancel := f.Deadline(ctx)
	defer cancel()
	peer, err := resolver(limited, s)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fault.New(fault.Unavailable, "", "the cluster did not answer in time")
	}
	return peer, err
}

// maxReference is the size in bytes of the longest name, link or list of names. It holds the IDs of the largest group.
const maxReference = 80 << 10

// checkSize returns a usage error for a reference that is too long to compare with all names.
func checkSize(s string) error {
	if len(s) > maxReference {
		return cli.Usage("a name has %d bytes, want at most %d", len(s), maxReference)
	}
	return nil
}

// checkAllowed is checkSize, and returns Denied if the Finder is limited to conversations other than s.
func (f Finder) checkAllowed(s string) error {
	if err := checkSize(s); err != nil {
		return err
	}
	if len(f.Only) == 0 || slices.Contains(f.Only, s) {
		return nil
	}
	return fault.New(fault.Denied, "", "%q is not the full ID of one of the token's conversations", s)
}

// Peer resolves a conversation that can be written to: "me", a contact, a joined group, an ID or a link.
func (f Finder) Peer(ctx context.Context, s string) (ident.Peer, error) {
	if err := f.checkAllowed(s); err != nil {
		return nil, err
	}
	if strings.HasPrefix(s, "#") {
		return f.GroupID(ctx, s)
	}
	p, err := resolve(ctx, f, s, f.Client.ResolveConversation)
	if err == nil {
		return p, nil
	}
	return nil, f.noPeer(ctx, s, err, f.Client.Peers)
}

// Account is like Peer, but rejects groups.
func (f Finder) Account(ctx context.Context, s string) (ident.AccountID, error) {
	if err := cmp.Or(f.checkAllowed(s), f.noGroup(s)); err != nil {
		return ident.AccountID{}, err
	}
	id, err := resolve(ctx, f, s, f.Client.ResolvePeer)
	if err == nil {
		return id, nil
	}
	return id, f.noPeer(ctx, s, err, f.Client.People)
}

// AnyPeer is like Peer, but falls back to requests, invitations and blocked accounts. It is for operations
// that send nothing to the peer.
func (f Finder) AnyPeer(ctx context.Context, s string) (ident.Peer, error) {
	if err := checkSize(s); err != nil {
		return nil, err
	}
	if id, ok := f.pinned(ctx, s); ok {
		return id, nil
	}
	p, err := f.Peer(ctx, s)
	if errors.Is(err, fault.NotFound) {
		if other, unclear := f.stranger(ctx, s); other != nil || unclear != nil {
			return other, unclear
		}
	}
	return p, err
}

// AnyAccount is like AnyPeer, but rejects groups.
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

// Requester is like Account, but prefers the senders of requests.
func (f Finder) Requester(ctx context.Context, s string) (ident.AccountID, error) {
	if err := cmp.Or(f.checkAllowed(s), f.noGroup(s)); err != nil {
		return ident.AccountID{}, err
	}
	other, unclear := f.stranger(ctx, s)
	if id, ok := other.(ident.AccountID); ok || unclear != nil {
		return id, unclear
	}
	id, err := resolve(ctx, f, s, f.Client.ResolvePeer)
	if err == nil {
		return id, nil
	}
	e := f.noPeer(ctx, s, err, f.Client.Strangers)
	if username.HasMark(s) {
		return id, e
	}
	e.Try = append(e.Try[:max(0, len(e.Try)-1)], f.Self+" request list")
	return id, e
}

// stranger returns the non-contact or the inviting group with the name s, or nil. It fails if s is ambiguous.
func (f Finder) stranger(ctx context.Context, s string) (ident.Peer, error) {
	if username.HasMark(s) { // anybody can call themselves "@alice"
		return nil, nil
	}
	p, err := f.Client.ResolveStranger(ctx, s)
	switch {
	case err == nil:
		return p, nil
	case errors.Is(err, fault.NotFound):
		return nil, nil
	}
	return nil, f.noPeer(ctx, s, err, f.Client.Strangers)
}

// noGroup returns an error if s names a group.
func (f Finder) noGroup(s string) error {
	if !strings.HasPrefix(s, "#") && !isGroupID(s) {
		return nil
	}
	e := cli.Usage("%s is a group: this command needs a person", render.Printable(s))
	e.Try = []string{f.Self + " group --help"}
	return e
}

func isGroupID(s string) bool {
	_, err := ident.ParseGroupID(pasted.ID(s))
	return err == nil
}

// noPeer returns the error for an unknown or ambiguous peer.
func (f Finder) noPeer(ctx context.Context, s string, err error,
	among func(context.Context) ([]client.NamedPeer, error)) *cli.Error {
	if _, moved := errors.AsType[*client.UsernameChangedError](err); moved || username.HasMark(s) {
		return f.usernameError(s, err)
	}
	e := cli.Fail("no such peer "+strings.TrimSpace(render.Printable(s)), err)
	var unclear *client.UnclearError
	switch {
	case IsGroupLink(s):
		e.Try = []string{f.Self + " group join " + render.Printable(s)}
	case errors.Is(err, fault.NotFound):
		e.Cause = fault.New(fault.NotFound, "", "not among your contacts or groups").Because(reason.NoPeer)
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
		if name, err := username.Parse(s); err == nil && len(e.Meant) == 0 {
			e.List = []string{"if that is a username, write @" + string(name)}
		}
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
