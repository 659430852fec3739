package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Person returns an account as the conversation shows it. Unlike [ContactHandle.Get], it knows the names that count only in
// this group, compares the name with those of the members, and succeeds for any account.
func (h ConversationHandle) Person(ctx context.Context, id ident.AccountID) (Contact, error) {
	return h.person(ctx, id, h.c.people.Shown)
}

// PersonInNotice is Person for a line that the user has not asked for. Where only admins can post, other members see each
// other there only under the names that they have accepted, because a name could carry a message.
func (h ConversationHandle) PersonInNotice(ctx context.Context, id ident.AccountID) (Contact, error) {
	return h.person(ctx, id, h.c.people.Announced)
}

func (h ConversationHandle) person(ctx context.Context, id ident.AccountID,
	show func(*store.Tx, ident.GroupID, ident.AccountID) people.Shown) (out Contact, err error) {
	out.ID = id
	if err := ctx.Err(); err != nil {
		return out, err
	}
	group, _ := h.peer.(ident.GroupID) // zero for a direct conversation
	err = h.c.core.View(func(tx *store.Tx) error {
		out = h.c.contact(tx, id)
		shown := show(tx, group, id)
		out.NameUnconfirmed, out.Namesake = shown.Unconfirmed, shown.Namesake
		if out.Nick == "" {
			out.Name = shown.Name
		}
		if shown.Withheld {
			out.Username = ""
		}
		return tx.Err()
	})
	return out, err
}

// sender returns the name of a message's author. That of a folded message stands in the place of its text.
func (c *Client) sender(tx *store.Tx, r *store.Message) people.Shown {
	if r.Folded {
		return c.people.Announced(tx, people.GroupOf(r.Conversation), r.Sender)
	}
	return c.people.Shown(tx, people.GroupOf(r.Conversation), r.Sender)
}
