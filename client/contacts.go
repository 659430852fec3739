package client

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// Contact is another account that this one knows.
type Contact struct {
	ID       ident.AccountID
	Name     string // from their profile
	Nick     string // the nickname that the user gave them
	Known    string // their name when they became a contact, or before they first changed it
	Username string // without the @; set only after it was checked against the name's record
	Approved bool
	Blocked  bool
	Verified bool
	// Contested reports that one of the account's devices has disputed a recovery. Nothing is sent to the
	// account until it is verified again.
	Contested bool
	Deleted   bool // its owner has deleted the account
	Events    []PeerEvent
	// NameUnconfirmed reports that Name is only the word of a group's admin.
	NameUnconfirmed bool
	// Namesake reports that Name looks like that of the user, of another contact or, in a group, of another member. Show it
	// with the account's ID.
	Namesake bool
}

// PeerEvent is a security-relevant change of a contact's account.
type PeerEvent struct {
	Kind string // "recovered", "moved", "contested", "deleted"
	At   time.Time
}

// linkPrefix begins a share link: the prefix and the account ID.
const linkPrefix = "starling:"

// LinkOf returns the share link of an account.
func LinkOf(id ident.AccountID) string { return linkPrefix + id.String() }

// Contacts returns the account's contacts, sorted by name.
func (c *Client) Contacts(ctx context.Context) (out []Contact, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	labels := map[ident.AccountID]string{}
	err = c.core.View(func(tx *store.Tx) error {
		for _, subject := range c.core.Docs(tx).Subjects(devicesync.Contacts) {
			if len(subject) != len(ident.AccountID{}) {
				continue
			}
			p := c.contact(tx, ident.AccountID([]byte(subject)))
			if p.chosen() || p.Blocked { // skip the leftover entry of a formerly blocked account
				out, labels[p.ID] = append(out, p), p.label()
			}
		}
		return nil
	})
	slices.SortFunc(out, func(a, b Contact) int {
		return cmp.Or(strings.Compare(labels[a.ID], labels[b.ID]), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return out, err
}

func (c Contact) label() string {
	for _, s := range []string{c.Nick, c.Name, c.Username} {
		if s != "" {
			return strings.ToLower(s)
		}
	}
	return c.ID.String()
}

// contact builds a Contact from the contacts document and the local store.
func (c *Client) contact(tx *store.Tx, id ident.AccountID) Contact {
	subject := string(id[:])
	text := func(f devicesync.Field) string {
		b, _ := c.core.Docs(tx).Get(f, subject)
		return naming.Clean(string(b))
	}
	out := Contact{ID: id, Name: text(devicesync.ContactName), Nick: text(devicesync.ContactNick),
		Approved: c.core.IsTrue(tx, devicesync.ContactApproved, subject), Blocked: c.people.Blocked(tx, id)}
	if b, ok := c.core.Docs(tx).Get(devicesync.ContactVerified, subject); ok {
		out.Verified = devicesync.AsUint(b) != 0
	}
	out.Known = out.Name
	if u := tx.Username(id); u.Valid {
		out.Username = u.Name
	}
	p := tx.Peer(id)
	if p.Name != "" {
		out.Name = p.Name
	}
	out.NameUnconfirmed, out.Namesake = people.HasPassedName(p), c.people.Direct(tx, id).Namesake
	out.Contested = c.people.Contested(tx, &p)
	for _, e := range tx.PeerEvents(id) {
		out.Events = append(out.Events, PeerEvent{Kind: e.Kind, At: e.At.Time()})
		out.Deleted = out.Deleted || e.Kind == "deleted"
	}
	return out
}

// AddContact approves an account and gives it a nickname, which may be empty. With Run it checks that the
// account exists. Errors: NotFound (no such account), Invalid (the own account, or a nickname that is invalid
// or resembles another), Denied (the account is blocked), Unavailable (the lookup failed; nothing was
// changed).
func (c *Client) AddContact(ctx context.Context, id ident.AccountID, nick string) (Contact, error) {
	if err := ctx.Err(); err != nil {
		return Contact{}, err
	}
	nick, err := c.checkNick(ctx, id, nick)
	if err != nil {
		return Contact{}, err
	}
	if err := c.checkWrite("add contact", id); err != nil {
		return Contact{}, err
	}
	if err := c.people.Fetch(ctx, id, 0); err != nil {
		return Contact{}, err
	}
	var out Contact
	err = c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		ms := c.core.NowMS()
		if _, err := c.people.Approve(tx, &p, ms); err != nil {
			return err
		}
		c.people.Save(tx, p)
		if nick != "" {
			if err := c.core.Docs(tx).Set(ms, devicesync.ContactNick, string(id[:]),
				devicesync.Text(nick)); err != nil {
				return err
			}
		}
		out = c.contact(tx, id)
		return c.core.SaveDocuments(tx)
	})
	if err != nil {
		return Contact{}, err
	}
	c.core.Announce(core.Event{Kind: core.EventContact, Contact: &id})
	c.in.Verify()
	return out, nil
}

// checkNick validates a nickname for an account and returns it normalized.
func (c *Client) checkNick(ctx context.Context, id ident.AccountID, nick string) (string, error) {
	const op = "name contact"
	if err := account.CheckID(id); err != nil {
		return "", err
	}
	if id == c.core.Me {
		return "", fault.New(fault.Invalid, op, "the ID is your own account").Because(reason.OwnAccount)
	}
	if nick == "" {
		return "", nil
	}
	nick, err := naming.Check(op, nick)
	if err != nil {
		return "", err
	}
	contacts, err := c.Contacts(ctx)
	if err != nil {
		return "", err
	}
	for _, o := range contacts {
		if o.Nick != "" && o.ID != id && naming.Alike(o.Nick, nick) {
			return "", fault.New(fault.Invalid, op, "%q is, or looks like, the petname %q of %s", nick,
				o.Nick, o.ID).Because(reason.NicknameTaken)
		}
	}
	return nick, nil
}
