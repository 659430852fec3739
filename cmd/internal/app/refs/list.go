package refs

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/username"
)

// listed returns the names in arguments that may each list several, separated by commas or semicolons. people are those who
// have names besides the account's peers. Errors: a usage error for an argument that is unclear.
//
// People choose their own names, which may have commas or begin like a list. So a list counts only if all its names are
// complete, and somebody's whole name is never mistaken for it.
func (f Finder) listed(ctx context.Context, args []string, people ...Named) (names []string, err error) {
	for _, arg := range args {
		if err := checkSize(arg); err != nil {
			return nil, err
		}
	}
	// A token that is limited to some conversations must not learn other names.
	if len(f.Only) > 0 || !slices.ContainsFunc(args, func(arg string) bool { return strings.ContainsFunc(arg, separatesNames) }) {
		return args, nil
	}
	peers, err := f.Client.Peers(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range people {
		peers = append(peers, client.NamedPeer{ID: p.ID, Called: p.Called})
	}
	for _, arg := range args {
		listed, err := splitNames(arg, peers)
		if err != nil {
			return nil, err
		}
		names = append(names, listed...)
	}
	return names, nil
}

func splitNames(arg string, peers []client.NamedPeer) ([]string, error) {
	var whole, unknown []string
	for name := range strings.FieldsFuncSeq(arg, separatesNames) {
		name = strings.TrimSpace(name)
		switch {
		case name == "" || slices.Contains(whole, name):
		case isAddress(name) || isCalled(name, peers):
			whole = append(whole, name)
		default:
			unknown = append(unknown, name)
		}
	}
	trimmed := strings.TrimFunc(arg, func(r rune) bool { return separatesNames(r) || unicode.IsSpace(r) })
	isName := isCalled(arg, peers)
	switch {
	case !strings.ContainsFunc(trimmed, separatesNames) && len(whole) > 0:
		return whole, nil
	case isName && len(whole) > 0 && len(unknown) == 0:
		return nil, cli.Usage("%.80q is both a name and a list of names: give each name as an argument of its own, or give an ID", arg)
	case isName || trimmed == "":
		return []string{arg}, nil
	case len(whole) == 0:
		return []string{trimmed}, nil
	case len(unknown) > 0:
		return nil, cli.Usage("nobody is called %.80q; a list needs whole names", unknown[0])
	}
	return whole, nil
}

func separatesNames(r rune) bool { return strings.ContainsRune(",;\n，、،", r) }

// isAddress reports whether s names a peer by something that others cannot choose as their name.
func isAddress(s string) bool {
	_, notAccount := ident.ParseAccountID(pasted.ID(s))
	_, notGroup := ident.ParseGroupID(pasted.ID(s))
	_, isLink := ContactLink(s)
	isWord := !strings.ContainsFunc(s, unicode.IsSpace)
	return isWord && (notAccount == nil || notGroup == nil || isLink || username.HasMark(s) || strings.EqualFold(s, "me"))
}

// isCalled reports whether s is all of a peer's name.
func isCalled(s string, peers []client.NamedPeer) bool {
	key := naming.Fold(naming.Key(strings.TrimSpace(s)))
	return key != "" && slices.ContainsFunc(peers, func(p client.NamedPeer) bool {
		return naming.Fold(naming.Key(p.Nick)) == key || naming.Fold(naming.Key(p.Name)) == key
	})
}

// List resolves arguments that may each be a list of names with find. Errors: those of find; a usage error for an unclear list.
func List[T any](ctx context.Context, f Finder, args []string, find func(context.Context, string) (T, error), people ...Named) ([]T, error) {
	names, err := f.listed(ctx, args, people...)
	if err != nil {
		return nil, err
	}
	all := make([]T, len(names))
	for i, name := range names {
		if all[i], err = find(ctx, name); err != nil {
			return nil, err
		}
	}
	return all, nil
}
