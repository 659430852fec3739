package conv

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The deletions that an account may repeat must outlast its devices, so the shared documents have their IDs.

// maxShared limits the shared deletions of own messages, and separately those of others, so that no member of a group can
// displace the former.
const maxShared = 1_000

// A sharedDeletion is an entry of the document devicesync.Deletions.
type sharedDeletion struct {
	devicesync.Deletion
	subject string
}

// sharedDeletions returns the well-formed entries, oldest first.
func (c *Conversations) sharedDeletions(tx *store.Tx) (all []sharedDeletion) {
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Deletions) {
		value, _ := c.core.Docs(tx).Get(devicesync.DeletedMessage, subject)
		if d, ok := devicesync.UnpackDeletion(value); ok {
			all = append(all, sharedDeletion{d, subject})
		}
	}
	slices.SortStableFunc(all, func(a, b sharedDeletion) int { return cmp.Compare(a.At, b.At) })
	return all
}

// shouldShare reports whether a deletion that is about to be applied belongs in the documents.
func (c *Conversations) shouldShare(tx *store.Tx, s Origin, ref Ref) bool {
	if isDeleted(tx, ref) {
		return false
	}
	m, exists := tx.MessageOf(ref.Author, ref.ID)
	switch {
	case !exists && !tx.IsGone(ref.ID, ref.Author, s.Conversation): // the ID may be made up
		return false
	case exists && m.Conversation != s.Conversation:
		return false
	case m.ExpiresAt != 0 || m.ExpireAfter != 0: // no backup has a disappearing message
		return false
	case s.By == c.core.Me:
		return true
	case c.core.Quiet(tx): // no write may follow a received message
		return false
	}
	id, err := ident.ParseGroupID(s.Conversation)
	if err != nil {
		return false
	}
	moderates, _ := c.Hooks.Moderates(tx, id) // false after an error
	return moderates
}

// isDeleted reports whether this device has a deletion for everyone of a message.
func isDeleted(tx *store.Tx, ref Ref) bool {
	return slices.ContainsFunc(tx.Changes(ref.ID, ref.Author), func(ch store.Change) bool { return ch.Kind == store.ChangeDelete })
}

// shareDeletion adds a deletion to the documents, unless a sibling has.
func (c *Conversations) shareDeletion(tx *store.Tx, fx *core.Effects, s Origin, ref Ref) error {
	peer, err := ident.ParsePeer(s.Conversation)
	if err != nil {
		return err
	}
	d := devicesync.Deletion{Conversation: peer.Key(), Author: ref.Author, Message: ref.ID, At: s.Stamp.At, ID: s.Stamp.Change}
	subject, ok := subjectFor(c.sharedDeletions(tx), ref, c.core.Me)
	if !ok {
		return nil
	}
	if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.DeletedMessage, subject, d.Pack()); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// subjectFor returns the subject for a message's deletion, or false if all has it already. At the limit it reuses the
// subject of the oldest entry, because removals would leave any number of tombstones.
func subjectFor(all []sharedDeletion, ref Ref, me ident.AccountID) (string, bool) {
	own := ref.Author == me
	var used []string
	for _, d := range all {
		if d.Author == ref.Author && d.Message == ref.ID {
			return "", false
		}
		if (d.Author == me) == own {
			used = append(used, d.subject)
		}
	}
	if len(used) >= maxShared {
		return used[0], true
	}
	return string(ref.Author[:]) + string(ref.ID[:]), true
}

// RestoreDeletions applies the deletions in the documents, on a device that has recovered the account.
func (c *Conversations) RestoreDeletions(tx *store.Tx, fx *core.Effects) error {
	for _, d := range c.sharedDeletions(tx) {
		s := Origin{Conversation: hex.EncodeToString(d.Conversation[:]),
			Stamp: store.Stamp{At: min(d.At, unixms.Of(fx.Now)), Change: d.ID}}
		c.change(tx, fx, s, store.ChangeDelete, Ref{d.Author, d.Message}, nil)
	}
	return tx.Err()
}
