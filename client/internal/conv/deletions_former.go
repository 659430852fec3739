package conv

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A former member cannot repeat its deletions in the group, and no moderator may have seen them. It therefore sends a
// recovered contact a Removal. That names no group, and its recipient does not repeat it to the members.

// deletedInFormerGroups returns the newest own messages that were deleted in groups of which the account is no longer a member.
func (c *Conversations) deletedInFormerGroups(tx *store.Tx) (refs []*bodyv1.MessageRef) {
	var all []store.Change
	for _, group := range c.core.Docs(tx).Subjects(devicesync.Groups) {
		if !c.isMember(tx, group) {
			all = append(all, tx.DeletionsForEveryone(hex.EncodeToString([]byte(group)), &c.core.Me, content.MaxReceiptIDs)...)
		}
	}
	slices.SortFunc(all, func(a, b store.Change) int { return cmp.Compare(b.At, a.At) })
	for _, ch := range all[:min(len(all), content.MaxReceiptIDs)] {
		refs = append(refs, Refs(Ref{ch.Author, ch.Message})...)
	}
	return refs
}

// isMember reports whether the documents show the account as a member of a group or, after a take-over, of its last successor.
func (c *Conversations) isMember(tx *store.Tx, group string) bool {
	seen := map[string]bool{}
	for !seen[group] {
		seen[group] = true
		if next, _ := c.core.Docs(tx).Get(devicesync.GroupSuccessor, group); len(next) > 0 {
			group = string(next)
		}
	}
	value, _ := c.core.Docs(tx).Get(devicesync.GroupStanding, group)
	standing, _ := devicesync.UnpackStanding(value)
	return standing.Status == devicesync.GroupJoined
}

// retraction applies another account's Removal, and keeps it for the messages that the backup has yet to restore.
func (c *Conversations) retraction(tx *store.Tx, fx *core.Effects, s Origin, r *bodyv1.Removal) {
	if s.InGroup || c.recoveredAt() == 0 || !c.core.IsTrue(tx, devicesync.ContactApproved, SubjectOfPeer(s.By)) {
		return
	}
	var ids []byte
	for _, m := range r.GetMessages() {
		ids = append(ids, m.GetMessageId()...)
	}
	metaRetracted.For(s.By.String()).Set(tx, ids)
	c.removeRetracted(tx, fx, s.By, ids)
}

// ApplyRetractions applies the contacts' Removals that arrived before the backup was restored.
func (c *Conversations) ApplyRetractions(tx *store.Tx, fx *core.Effects) {
	for text, ids := range store.ValuesUnder(tx, metaRetracted) {
		if author, err := ident.ParseAccountID(text); err == nil {
			c.removeRetracted(tx, fx, author, ids)
		}
		metaRetracted.For(text).Drop(tx)
	}
}

// removeRetracted removes those of an author's messages that were written to a group before this account's recovery.
func (c *Conversations) removeRetracted(tx *store.Tx, fx *core.Effects, author ident.AccountID, ids []byte) {
	const size = len(ident.MessageID{})
	recovered := c.recoveredAt()
	for ; len(ids) >= size; ids = ids[size:] {
		m, ok := tx.MessageOf(author, ident.MessageID(ids))
		if !ok || m.Deleted || m.Notice || m.Conversation == author.String() || m.StoredAt >= recovered {
			continue
		}
		s := Origin{Conversation: m.Conversation, Stamp: store.Stamp{At: recovered}} // the same on all devices
		c.change(tx, fx, s, store.ChangeRemoval, Ref{author, m.ID}, nil)
	}
}

func (c *Conversations) recoveredAt() (at unixms.Time) {
	c.core.Keys.Read(func(s *account.State) { at = s.RecoveredAt() })
	return at
}
