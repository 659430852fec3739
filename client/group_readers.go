package client

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MaxReceiptMembers is the size of the largest group in which all may post and members send read receipts.
const MaxReceiptMembers = 32

// Readers holds the read receipts for one of the account's messages in a group.
type Readers struct {
	Read []Reader // the earliest first
	// Unread counts the other members who send this account receipts, unless they have turned those off.
	Unread int
	// Unknown counts the rest, who are not known to have this account as a contact.
	Unknown int
}

// Reader is a member who has sent a read receipt.
type Reader struct {
	Account ident.AccountID
	At      time.Time
}

// Readers returns a message's readers. The result is nil unless the message is the account's own, in a group that has at most
// MaxReceiptMembers or in which only admins can post, or somebody has sent a receipt for it.
func (h MessageHandle) Readers(ctx context.Context) (out *Readers, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c := h.c
	err = c.core.View(func(tx *store.Tx) error {
		m, _ := tx.MessageOf(h.ref.Author, h.ref.ID)
		group, notGroup := ident.ParseGroupID(m.Conversation)
		if !m.Mine || m.Deleted || notGroup != nil {
			return tx.Err()
		}
		members, receipts := c.receiptAudience(tx, group)
		marks := conv.Marks(tx, &m, content.MarkRead)
		if !receipts && len(marks) == 0 {
			return tx.Err()
		}
		out = new(Readers)
		for _, id := range members {
			i := slices.IndexFunc(marks, func(r store.Reaction) bool { return r.Sender == id })
			switch {
			case id == c.core.Me:
			case i >= 0:
				out.Read = append(out.Read, Reader{id, marks[i].At.Time()})
			case receipts && c.getsGroupReceipts(tx, id, len(members)):
				out.Unread++
			default:
				out.Unknown++
			}
		}
		slices.SortStableFunc(out.Read, func(a, b Reader) int { return a.At.Compare(b.At) })
		return tx.Err()
	})
	return out, err
}

// receiptAudience returns the members of a group's conversation, and whether they send read receipts.
func (c *Client) receiptAudience(tx *store.Tx, conversation ident.GroupID) (members []ident.AccountID, receipts bool) {
	id := c.groups.Newest(tx, conversation)
	members = c.groups.Members(tx, id)
	return members, len(members) > 0 && (len(members) <= MaxReceiptMembers || c.groups.AdminsOnly(tx, id))
}

// getsGroupReceipts mirrors sendGroupReceipts for the author. A member has approved this account if it has sent its access key or,
// as a new device learns from its history, a direct message.
func (c *Client) getsGroupReceipts(tx *store.Tx, member ident.AccountID, members int) bool {
	p := tx.Peer(member)
	approves := !p.Access.IsZero() || tx.HasReceived(member.String())
	return approves && !c.people.Blocked(tx, member) && (members <= MaxReceiptMembers || p.Approved)
}

// sendGroupReceipts queues the receipts for a group's messages that the user has just read.
func (c *Client) sendGroupReceipts(tx *store.Tx, fx *core.Effects, group ident.GroupID, read []store.Unread, now unixms.Time) error {
	members, receipts := c.receiptAudience(tx, group)
	if !receipts {
		return tx.Err()
	}
	byAuthor := map[ident.AccountID][]ident.MessageID{}
	for _, m := range read {
		if !m.Hidden {
			byAuthor[m.Sender] = append(byAuthor[m.Sender], m.ID)
		}
	}
	for _, author := range members {
		if len(byAuthor[author]) == 0 || !c.sendsReceiptsTo(tx, author) {
			continue
		}
		// An inbox has little room for strangers, so a large group's receipts would push out message requests.
		if len(members) > MaxReceiptMembers && tx.Peer(author).Access.IsZero() {
			continue
		}
		fx.Kick(author)
		if err := c.convs.QueueGroupReceipts(tx, author, c.groups.Newest(tx, group), byAuthor[author], now); err != nil {
			return err
		}
	}
	return tx.Err()
}

// sendsReceiptsTo reports whether an account may learn what the user has read.
func (c *Client) sendsReceiptsTo(tx *store.Tx, id ident.AccountID) bool {
	if !c.core.Setting(tx, devicesync.SettingReceipts) || c.core.Quiet(tx) {
		return false
	}
	p, err := c.people.Get(tx, id)
	return err == nil && p.Approved && !c.people.Blocked(tx, id) && !c.people.Contested(tx, &p.Peer)
}
