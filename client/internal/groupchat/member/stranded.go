package member

import (
	"bytes"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A group is stranded if its log was on a lost cluster that the account's cluster continues. The log cannot be stored
// again, so package takeover gives the group a successor. No device reads or writes a stranded group's mailbox: a part
// of it that came back would split the members.

// ErrStranded is the error of any use of a stranded group's mailbox.
var ErrStranded = fault.New(fault.Unavailable, "use group", reason.TextGroupStranded+"; messages stay queued").
	Because(reason.GroupStranded)

// Continuation is the JSON of TaskContinue.
type Continuation struct {
	Since    unixms.Time       // when this device found the group stranded
	Invited  unixms.Time       `json:",omitempty"` // when an invitation to a successor last arrived
	Excluded []ident.AccountID `json:",omitempty"` // whose removal the successor may lack
	Bans     []ident.AccountID `json:",omitempty"` // whose ban it may lack
	Offer    *Offer            `json:",omitempty"` // awaits the user's answer
	Accepted ident.GroupID     `json:",omitzero"`  // the successor of an Offer
	Declined []ident.AccountID `json:",omitempty"`
	Insists  bool              `json:",omitempty"` // the user has told this device to found a successor
	Linked   bool              `json:",omitempty"` // this device has linked another, which may be too old to take the group's state
	Compared unixms.Time       `json:",omitempty"` // when it compared its state with that of the successor's founder
	Ahead    bool              `json:",omitempty"` // it knows changes that the founder has missed
	Agrees   bool              `json:",omitempty"` // the founder had the same members and bans, or a longer log
	Missed   []ident.AccountID `json:",omitempty"` // whose admission is among the changes that the founder has missed

	// Pinned has the hash of the newest certificate that it knew of each admin on the lost cluster.
	Pinned map[ident.AccountID][]byte `json:",omitempty"`
}

// An Offer is a successor whose founder is no admin, as far as this device knows.
type Offer struct {
	By        ident.AccountID
	Successor ident.GroupID
}

// Stranding describes a stranded group.
type Stranding struct {
	MembersFrom time.Time       // from when any member can continue it
	OfferedBy   ident.AccountID // zero: there is no Offer
}

// CauseLostServer is why a join fails whose group was on a lost cluster.
const CauseLostServer = reason.TextInvitationLost + ": ask an admin for a new one"

// NoteRoot records the present root key for each group that has none. Call it before the device accepts another.
func (c *Engine) NoteRoot(tx *store.Tx, fx *core.Effects) error {
	root := c.Core.ClusterFile().RootKey()
	for g := range c.Stored(tx) {
		if err := c.failEarlierJoin(tx, fx, g); err != nil {
			return err
		}
		if _, noted := c.Core.Docs(tx).Get(devicesync.GroupRoot, string(g.ID[:])); noted {
			continue
		}
		if err := c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupRoot, string(g.ID[:]), root[:]); err != nil {
			return err
		}
	}
	return c.Core.SaveDocuments(tx)
}

// failEarlierJoin fails a join of a group that even the present cluster lacks. The next would have no record of its move.
func (c *Engine) failEarlierJoin(tx *store.Tx, fx *core.Effects, g *Group) error {
	a := g.View.Attempt
	if a == nil || g.Record.IsMember() || !c.Stranded(tx, g.ID) && !AwaitsInvitation(tx, g) {
		return nil
	}
	g.Record.Fail(a.Invitation.ID, CauseLostServer)
	return c.SettleAndShare(tx, fx, g)
}

// Stranded reports whether a group is stranded. It must run inside a transaction.
func (c *Engine) Stranded(tx *store.Tx, id ident.GroupID) bool {
	noted, ok := c.Core.Docs(tx).Get(devicesync.GroupRoot, string(id[:]))
	root := c.Core.ClusterFile().RootKey()
	return ok && !bytes.Equal(noted, root[:]) && c.Core.ContinuedAt() != 0
}

// IsStranded is Stranded outside a transaction. The caller's next one reports a failure of the store.
func (c *Engine) IsStranded(id ident.GroupID) (stranded bool) {
	if c.Core.ContinuedAt() == 0 {
		return false
	}
	_ = c.Core.View(func(tx *store.Tx) error {
		stranded = c.Stranded(tx, id)
		return nil
	})
	return stranded
}

// StrandedMailboxes returns the mailboxes of the stranded groups.
func (c *Engine) StrandedMailboxes(tx *store.Tx) (all []ident.MailboxID) {
	for _, id := range tx.GroupIDs() {
		if c.Stranded(tx, id) {
			all = append(all, c.MailboxID(id))
		}
	}
	return all
}

// StrandedPredecessor returns the stranded group that a group continues, or false.
func (c *Engine) StrandedPredecessor(tx *store.Tx, id ident.GroupID) (ident.GroupID, bool) {
	earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, id)
	return earlier, ok && c.Stranded(tx, earlier) && !c.Stranded(tx, id)
}

// Strand starts TaskContinue for a stranded group, once. Its pending removals carry over, and other changes fail.
func (c *Engine) Strand(tx *store.Tx, fx *core.Effects, g *Group) {
	if !g.Lives() || !c.Stranded(tx, g.ID) || TaskContinue.Has(tx, g.ID) {
		return
	}
	now := c.Core.NowMS()
	note := Continuation{Since: now, Excluded: beingRemoved(tx, g), Pinned: map[ident.AccountID][]byte{}}
	for _, admin := range c.Admins(tx, g.ID) {
		if chain, _, _ := c.Chain(tx, admin); chain != nil {
			hash := chain.Head().Hash()
			note.Pinned[admin] = hash[:]
		}
		// An admin who deleted her account before this one came could tell nobody that she will not move the group.
		tx.AddCertRefresh(store.CertRefresh{Account: admin})
		fx.Then(c.Core.Wake)
	}
	for _, row := range tx.GroupChanges(g.ID) {
		w, _ := DecodePending(row.Want)
		switch {
		case w.Leave: // TaskContinue ends the membership
		case w.isRekey() || len(w.removes()) > 0:
			if ch, err := groups.DecodeChange(w.Change); err == nil && ch.Ban {
				note.Bans = append(note.Bans, w.removes()...)
			}
			c.forgetChange(tx, row, ErrStranded)
		default:
			c.GiveUp(tx, fx, g, row, ErrStranded)
		}
	}
	TaskContinue.SetNote(tx, g.ID, now, note)
	if g.State != nil {
		dropInvitations(tx, g)
	}
	g.Warning = ""
	c.Save(tx, g)
	c.Changed(tx, fx, g.ID)
}

// ContinueSoon makes the TaskContinue of a stranded group due.
func (c *Engine) ContinueSoon(tx *store.Tx, id ident.GroupID) {
	TaskContinue.Hasten(tx, id, c.Core.NowMS())
}

// ContinueAllSoon is ContinueSoon for all stranded groups.
func (c *Engine) ContinueAllSoon(tx *store.Tx) {
	for _, id := range tx.GroupIDs() {
		if c.Stranded(tx, id) {
			c.ContinueSoon(tx, id)
		}
	}
}

// noteLinked makes an admin's device continue a stranded group without waiting for company. The new device may be too old
// to take the group's state, and a user who moves to it removes this one next.
func (c *Engine) noteLinked(tx *store.Tx, g *Group) {
	if note, ok := TaskContinue.Note(tx, g.ID); ok && g.Admin() && c.Followable(tx, g) {
		note.Linked = true
		TaskContinue.SetNote(tx, g.ID, c.Core.NowMS(), note)
	}
}

// MembersContinueFrom returns the time from which any member can continue a stranded group.
func (c *Engine) MembersContinueFrom() unixms.Time {
	return c.Core.ContinuedAt().Add(core.RestoreWindow)
}

func (c *Engine) StrandingOf(tx *store.Tx, g *Group) *Stranding {
	if !g.Lives() || !c.Stranded(tx, g.ID) {
		return nil
	}
	s := &Stranding{MembersFrom: c.MembersContinueFrom().Time()}
	if note, _ := TaskContinue.Note(tx, g.ID); note.Offer != nil {
		s.OfferedBy = note.Offer.By
	}
	return s
}

// Includes reports whether an account is a member or is invited.
func (g *Group) Includes(id ident.AccountID) bool {
	return g.State.Member(id) != nil || g.OpenInvite(id) != nil
}

// checkContinued fails until this device knows whether the successor of a stranded group has a member who was removed from that.
func (c *Engine) checkContinued(tx *store.Tx, g *Group) error {
	earlier, ok := c.StrandedPredecessor(tx, g.ID)
	if !ok {
		return nil
	}
	if note, ok := TaskContinue.Note(tx, earlier); ok && note.Compared == 0 {
		return ErrStranded
	}
	return nil
}

// AdmittedAfter reports whether a stranded group has admitted keys that follow a recovery. The recovery is then older than the
// cluster, whatever the time at which the nodes stored it.
func (c *Engine) AdmittedAfter(recovery *account.Cert) (admitted bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		chain, _, _ := c.Chain(tx, recovery.Account)
		if chain == nil || !chain.Holds(recovery) {
			return nil
		}
		for g := range c.Stored(tx) {
			if g.State == nil || !c.Stranded(tx, g.ID) {
				continue
			}
			m := g.State.Member(recovery.Account)
			if m != nil && chain.CheckVouch(groups.CredentialBytes(g.ID, m.Account, m.Sign), m.Credential) == nil {
				admitted = true
			}
		}
		return nil
	})
	return admitted
}
