package client

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/usernames"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/username"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// UsernameRecord says which account holds a username.
type UsernameRecord struct {
	Name    string // as it was claimed, without the @; it can differ from a confusable spelling
	Account ident.AccountID
	Until   time.Time // when it expires unless it is renewed
}

// UsernameState is the relation of this account to a username.
type UsernameState string

// The states of a username in Usernames.
const (
	UsernameHeld         UsernameState = "held"
	UsernameTransferring UsernameState = "transferring" // still held, and offered to Peer
	UsernameOffered      UsernameState = "offered"      // by Peer; Claim accepts it
	UsernameLost         UsernameState = "lost"         // it leads to Peer, or to nobody if that is zero
)

// OwnUsername is a username that this account holds, has lost or is offered.
type OwnUsername struct {
	Name  string // without the @
	State UsernameState
	Shown bool // other accounts see it
	Peer  ident.AccountID
	Until time.Time // zero for an offer
}

// UsernameChangedError is the cause of the Denied error for a username whose holder is not the pinned
// account. Its fields are Name, without the @, and the account IDs Pinned and Holder.
type UsernameChangedError = usernames.ChangedError

// Usernames returns the account's usernames, then those offered to it. It does no network I/O; see
// CheckUsernames.
func (c *Client) Usernames(ctx context.Context) (out []OwnUsername, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	states := map[usernames.State]UsernameState{usernames.Held: UsernameHeld,
		usernames.Offered: UsernameTransferring, usernames.Lost: UsernameLost}
	err = c.core.View(func(tx *store.Tx) error {
		own, shown := c.names.Own(tx)
		for _, h := range own {
			out = append(out, OwnUsername{Name: string(h.Name), State: states[h.State],
				Shown: h.Name == shown,
				Peer:  h.Peer, Until: h.Until.Time()})
		}
		for _, o := range c.names.Offers(tx) {
			if !slices.ContainsFunc(own, func(h usernames.Holding) bool { return string(h.Name) == o.Name }) {
				out = append(out, OwnUsername{Name: o.Name, State: UsernameOffered, Peer: o.Sender})
			}
		}
		return tx.Err()
	})
	return out, err
}

// mainUsername returns the username that the account shows, or else any that it holds.
func (c *Client) mainUsername(tx *store.Tx) (name string) {
	own, shown := c.names.Own(tx)
	for _, h := range own {
		if h.State != usernames.Lost && (name == "" || h.Name == shown) {
			name = string(h.Name)
		}
	}
	return name
}

// CheckUsernames looks up the account's usernames now, renews them if that is due, and emits an EventNotice
// for each that leads to another account. Run does so a few times a day. It needs Run. Errors: Unavailable.
func (c *Client) CheckUsernames(ctx context.Context) error {
	return c.names.Maintain(ctx)
}

// HideUsername stops showing a username to other accounts, from the next message to each. The account's
// usernames can still be looked up.
func (c *Client) HideUsername(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.names.Show("")
}

// UsernameHandle operates on one username. All its methods return Invalid if the name breaks the rules: 3 to
// 32 of a-z, 0-9, _ and -. Those that contact the cluster need Run, and return Unavailable if it is
// unreachable and Denied if its operator has turned usernames off.
type UsernameHandle struct {
	c    *Client
	name username.Name
	err  error
}

// Username returns the handle of a username. Case, a leading @ and surrounding spaces are ignored.
func (c *Client) Username(name string) UsernameHandle {
	parsed, err := username.Parse(name)
	return UsernameHandle{c, parsed, err}
}

// String returns the name in lower case without the @, or "" if it is invalid.
func (h UsernameHandle) String() string { return string(h.name) }

// Lookup returns the name's current record, verified against its account's signature. It ignores the pin: use
// Resolve to address somebody. Errors: NotFound.
func (h UsernameHandle) Lookup(ctx context.Context) (UsernameRecord, error) {
	if h.err != nil {
		return UsernameRecord{}, h.err
	}
	r, err := h.c.names.Lookup(ctx, h.name)
	if err == nil {
		err = h.c.names.NoteHolder(r)
	}
	if err != nil {
		return UsernameRecord{}, err
	}
	return UsernameRecord{Name: string(r.Name), Account: r.Account, Until: r.Until.Time()}, nil
}

// Resolve returns the account that the name stands for. The first call pins the name to its holder on all of
// this account's devices. Later calls return the pinned account, also if the lookup fails, and never another.
// Errors: NotFound; Denied with a *UsernameChangedError if another account holds the name now.
func (h UsernameHandle) Resolve(ctx context.Context) (ident.AccountID, error) {
	if h.err != nil {
		return ident.AccountID{}, h.err
	}
	return h.c.names.Resolve(ctx, h.name)
}

// Pinned returns the account to which the name is pinned. It does no network I/O.
func (h UsernameHandle) Pinned() (id ident.AccountID, ok bool) {
	if h.err == nil {
		id = h.c.names.Pinned(h.name)
	}
	return id, id != ident.AccountID{}
}

// Pin pins the name to holder, which accepts a change of holder. Errors: NotFound; Denied if holder does not
// hold the name.
func (h UsernameHandle) Pin(ctx context.Context, holder ident.AccountID) error {
	if h.err != nil {
		return h.err
	}
	r, err := h.c.names.Lookup(ctx, h.name)
	if err != nil {
		return err
	}
	if r.Account != holder {
		return fault.New(fault.Denied, "", "@%s belongs to %s, not to %s", r.Name, r.Account, holder)
	}
	return h.c.names.Pin(r)
}

// Claim makes this account the holder of a free name, or of one that was offered to it. For a name that the
// account holds, it cancels a pending transfer. A free name takes a proof of work, by default about 5 s;
// progress, if not nil, is called as it advances. The name is not shown to others until Show. Errors: Exists
// (it is taken).
func (h UsernameHandle) Claim(ctx context.Context, progress func(done, total int)) error {
	if h.err != nil {
		return h.err
	}
	return h.c.names.Claim(ctx, h.name, progress)
}

// Show makes this the username that other accounts see, from the next message to each. Errors: NotFound (the
// account does not hold it).
func (h UsernameHandle) Show(ctx context.Context) error {
	if h.err != nil {
		return h.err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.names.Show(h.name)
}

// Release gives the name up, so that anybody can claim it, or declines an offer of it. Errors: NotFound (the
// account does not hold it).
func (h UsernameHandle) Release(ctx context.Context) error {
	if h.err != nil {
		return h.err
	}
	return h.c.names.Release(ctx, h.name)
}

// Transfer offers the name to another account, which accepts with Claim. Until then this account holds it.
// Errors: NotFound (the account does not hold it, or to does not exist), Invalid (to is this account), Denied
// (to is blocked or contested).
func (h UsernameHandle) Transfer(ctx context.Context, to ident.AccountID) error {
	const op = "transfer username"
	c := h.c
	if h.err != nil {
		return h.err
	}
	if to == c.core.Me {
		return fault.New(fault.Invalid, op, "the recipient is your own account").Because(reason.OwnAccount)
	}
	if err := c.checkWrite(op, to); err != nil {
		return err
	}
	if err := c.people.Fetch(ctx, to, 0); err != nil {
		return err
	}
	return c.names.Offer(ctx, h.name, to)
}

// queueOffer queues the offer of a username.
func (c *Client) queueOffer(tx *store.Tx, fx *core.Effects, to ident.AccountID, offer *bodyv1.Body) error {
	fx.Kick(to)
	return c.queueQuiet(tx, to, offer, fx.Now)
}

// resolveUsername resolves s if it begins with @. A contact with exactly that nickname takes precedence.
func (c *Client) resolveUsername(ctx context.Context, s string) (id ident.AccountID, ok bool, err error) {
	if !username.HasMark(s) {
		return id, false, nil
	}
	contacts, err := c.Contacts(ctx)
	if err != nil {
		return id, true, err
	}
	nicknamed := func(p Contact) bool { return naming.Key(p.Nick) == naming.Key(s) }
	if i := slices.IndexFunc(contacts, nicknamed); i >= 0 {
		return contacts[i].ID, true, nil
	}
	id, err = c.Username(s).Resolve(ctx)
	return id, true, err
}
