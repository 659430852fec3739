package refs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/username"
)

// BadUsername returns the usage error for a name that breaks the rules.
func BadUsername(what string, cause error) *cli.Error {
	return &cli.Error{What: what, Cause: cause, Code: "USE-102", Exit: cli.ExitUsage}
}

// usernameError describes why the username s was not resolved.
func (f Finder) usernameError(s string, err error) *cli.Error {
	what := "find " + render.Shorten(strings.TrimSpace(render.Printable(s)), 2*username.MaxLength)
	if _, invalid := username.Parse(s); invalid != nil {
		return BadUsername(what, invalid)
	}
	e := cli.Fail(what, err)
	if moved, ok := errors.AsType[*client.UsernameChangedError](err); ok {
		e.Try = []string{
			f.Self + " contact add " + moved.Pinned.String() + "   # the earlier holder; write to this ID",
			f.Self + " name lookup " + moved.Name + " --pin " + moved.Holder.String() + "   # accept the new one",
		}
	}
	return e
}

// pinned returns the account to which s is pinned, if s is a username and not a nickname. It keeps reads
// local.
func (f Finder) pinned(ctx context.Context, s string) (ident.AccountID, bool) {
	if !username.HasMark(s) || len(f.Only) > 0 {
		return ident.AccountID{}, false
	}
	contacts, _ := f.Client.Contacts(ctx) // the caller's next step reports a failed store
	if slices.ContainsFunc(contacts, func(p client.Contact) bool { return naming.Key(p.Nick) == naming.Key(s) }) {
		return ident.AccountID{}, false
	}
	return f.Client.Username(s).Pinned()
}
