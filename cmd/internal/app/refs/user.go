package refs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// minUserPrefix is the least number of digits that stand for a user's ID.
const minUserPrefix = 4

// ClusterUser returns the index of the user whom s names: by a peer, a label or an ID. People choose their own names, and the
// labels of their invitees, so only a whole ID outranks another match.
func (f Finder) ClusterUser(ctx context.Context, users []client.ClusterUser, s string) (int, error) {
	s = strings.TrimSpace(s)
	digits := strings.ToLower(s)
	if at := slices.IndexFunc(users, func(u client.ClusterUser) bool { return u.ID == digits }); at >= 0 {
		return at, nil
	}
	peer, noPeer := f.AnyAccount(ctx, s)
	if e, ok := errors.AsType[*cli.Error](noPeer); ok && e.Exit == cli.ExitUsage && len(e.Meant) > 1 {
		return 0, e // several peers have that name
	}
	if noPeer != nil {
		peer = ident.AccountID{}
	}
	var found []int
	var choices []string
	for i, u := range users {
		isPeer := u.Account != ident.AccountID{} && u.Account == peer
		if isPeer || strings.EqualFold(u.Label, s) || len(s) >= minUserPrefix && strings.HasPrefix(u.ID, digits) {
			found = append(found, i)
			choices = append(choices, u.ID+"  "+Cell(u.Label))
		}
	}
	op, list := fmt.Sprintf("find user %.80q", s), f.Self+" steward users"
	switch {
	case len(found) == 1 && noPeer == nil && users[found[0]].Account != peer:
		e := cli.Usage("%.80q is a peer, and also matches a user who may be somebody else: give the ID", s)
		e.List = choices
		return 0, e
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		e := cli.Usage("%.80q names %d users: give the ID", s, len(found))
		e.List = choices
		return 0, e
	case noPeer == nil:
		return 0, cli.Fail(op, fault.New(fault.NotFound, "", "that account has not told you its pseudonym: "+
			"give its label, which it sees in \"sessionctl invite status\" or under Settings > Network"), list)
	}
	return 0, cli.Fail(op, fault.New(fault.NotFound, "", "none has this name, label or ID"), list)
}
