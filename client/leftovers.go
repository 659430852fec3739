package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// A Leftover is something that a removed device changed in its last 30 days, or while this device was excluded. The
// device that removed it lists them in [Devices], for the user to check. Its Kind is one of:
//
//	"profile"       the account's name, picture or shown username
//	"setting"       the setting Name
//	"contact"       the contact ID was added, renamed or removed, or got another timer
//	"block"         the account ID was blocked or unblocked
//	"verification"  the contact ID was marked as verified
//	"username"      the own username Name, or the account that another's stands for
//	"scheduled"     the scheduled message ID, whose text is Name
//	"device"        the device ID was linked, or was sent a history
//	"push"          the address to which notifications for the device ID go
//	"backup"        the backup was turned on
//	"link"          the group ID has an open link, which the removed device may know
//	"phrase"        the device showed the recovery phrase, which it had kept, and erased it
type Leftover struct {
	Kind   string
	ID     string // or ""
	Name   string // for display; it may be the intruder's choice
	Undone bool
	Open   bool // [Client.AnswerLeftovers] decides whether it is undone
}

// accessKinds are the kinds of changes by which somebody can go on reading or writing, and otherKinds are the rest. Both are in
// the order of a review.
var (
	accessKinds = []string{devices.LeftPhrase, devices.LeftDevice, devices.LeftBackup, devices.LeftPush, devices.LeftLink,
		devices.LeftScheduled, devices.LeftUsername, devices.LeftVerification}
	otherKinds = []string{devices.LeftSetting, devices.LeftProfile, devices.LeftBlock, devices.LeftContact}
)

// GivesAccess reports whether somebody can go on reading or writing because of the change. [Devices] lists these first, and
// keeps those of one kind together.
func (l Leftover) GivesAccess() bool { return slices.Contains(accessKinds, l.Kind) }

// DismissLeftovers empties Devices.Leftovers. It undoes nothing.
func (c *Client) DismissLeftovers(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.core.Update(devices.DismissReview)
}

// AnswerLeftovers answers the question of [Devices.AsksAboutIntruder]. If somebody else had the account, the settings get the
// values that this device knew, and the held messages are canceled. Otherwise the changes stand, the held messages are sent
// when they are due, and the list of these leftovers is cleared. Errors: NotFound (there is no question), Denied (this device
// was revoked).
func (c *Client) AnswerLeftovers(ctx context.Context, intruder bool) error {
	const op = "answer review"
	if err := cmp.Or(ctx.Err(), c.core.Keys.CheckActive(op)); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if !c.devices.AsksAboutIntruder(tx) {
			return fault.New(fault.NotFound, op, "no change waits for an answer on this device")
		}
		return c.devices.AnswerReview(tx, fx, intruder)
	})
}

// linksListedFor covers the three days for which a recovered account waits for its groups, and only then sees their links.
const linksListedFor = 7 * core.Day

func (c *Client) leftovers(ctx context.Context, all []Device) (out []Leftover, err error) {
	var review devices.Review
	err = c.core.View(func(tx *store.Tx) error {
		review = devices.LoadReview(tx)
		listed := map[Leftover]bool{}
		for _, stored := range review.Leftovers {
			l := c.leftover(tx, stored, all)
			l.Open = stored.Asked && review.Doubted(stored)
			if !listed[l] {
				listed[l] = true
				out = append(out, l)
			}
		}
		return tx.Err()
	})
	if err == nil && c.core.NowMS().Sub(review.At) <= linksListedFor {
		var links []Leftover
		links, err = c.openLinks(ctx)
		out = append(out, links...)
	}
	order := slices.Concat(accessKinds, otherKinds)
	slices.SortStableFunc(out, func(a, b Leftover) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) })
	return out, err
}

// openLinks returns a Leftover for each group of an admin that has a link which another device made.
func (c *Client) openLinks(ctx context.Context) (out []Leftover, err error) {
	groups, err := c.Groups(ctx)
	for _, g := range groups {
		if g.Role == RoleAdmin && slices.ContainsFunc(g.Links, func(l GroupLink) bool { return l.Link == "" }) {
			out = append(out, Leftover{Kind: devices.LeftLink, ID: g.ID.String(), Name: g.Name})
		}
	}
	return out, err
}

// leftover names the subject of l. Its writer may have given it any length.
func (c *Client) leftover(tx *store.Tx, l devices.Leftover, all []Device) Leftover {
	out := Leftover{Kind: l.Kind, Undone: l.Undone}
	switch l.Kind {
	case devices.LeftProfile:
		out.Name = c.core.ProfileName(tx)
	case devices.LeftSetting:
		for _, s := range settings {
			if s.field == l.Field {
				out.Name = s.name
			}
		}
	case devices.LeftContact, devices.LeftBlock, devices.LeftVerification:
		var id ident.AccountID
		copy(id[:], l.Subject)
		p := c.contact(tx, id)
		out.ID, out.Name = id.String(), cmp.Or(p.Nick, p.Name, core.Short(id))
	case devices.LeftUsername:
		out.Name = naming.Clean(c.names.Spelling(tx, string(l.Subject)))
	case devices.LeftScheduled:
		var id ident.MessageID
		copy(id[:], l.Subject)
		s, _ := decodeScheduled(id, l.Message)
		out.ID, out.Name = id.String(), s.Text
	case devices.LeftDevice, devices.LeftPush:
		for _, d := range all {
			if string(d.ID[:]) == string(l.Subject) {
				out.ID, out.Name = d.ID.String(), d.Label
			}
		}
	}
	return out
}
