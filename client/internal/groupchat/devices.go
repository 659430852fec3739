package groupchat

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// All devices of an account act as the same group member, each with its own state. The groups document lists
// the groups; the keys are sent between devices in handovers. A device without keys asks the others.

// entered announces a group that this device created or joined to the other devices, and schedules its tasks.
func (c *Groups) entered(tx *store.Tx, g *group) error {
	if err := c.recordKeysPresent(tx, g); err != nil {
		return err
	}
	if c.core.Keys.ManyDevices() {
		c.addHandover(tx, g)
	}
	return tx.Err()
}

// recordKeysPresent records that this device has the keys of a group.
func (c *Groups) recordKeysPresent(tx *store.Tx, g *group) error {
	me := g.state.Member(c.core.Me)
	if me == nil {
		return tx.Err() // the follow loop will detect the removal
	}
	tx.DropGroupTasks(g.ID)
	g.removalStands = false
	c.takeHandovers(tx, g)
	c.setStay(tx, g.ID, me.Joined)
	c.scheduleGroup(tx, g)
	c.judgeReturns(tx, g.ID)
	if err := c.dropJoinMarks(g.ID); err != nil {
		return err
	}
	if err := c.recordMembership(tx, g, devicesync.GroupJoined, me.Joined); err != nil {
		return err
	}
	if err := c.writeGroup(g); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// recordMembership writes the account's status in a group to the groups document if it has changed.
func (c *Groups) recordMembership(tx *store.Tx, g *group, status devicesync.GroupStatus,
	joined uint64) error {
	subject := string(g.ID[:])
	want := devicesync.Standing{Status: status, Joined: joined}
	if old, ok := c.membership(g.ID); ok && old == want {
		return nil
	}
	now := c.core.NowMS()
	if err := c.core.Docs.Set(now, devicesync.GroupStanding, subject, want.Pack()); err != nil {
		return err
	}
	if status == devicesync.GroupJoined {
		if err := c.core.Docs.Set(now, devicesync.GroupJoinedAt, subject,
			devicesync.Uint(uint64(now))); err != nil {
			return err
		}
		if err := c.recordName(g.ID, g.state.Info().Name); err != nil {
			return err
		}
	}
	return tx.Err()
}

// recordName records the group's name at the time of joining, or the name that the user gave it.
func (c *Groups) recordName(id ident.GroupID, name string) error {
	return c.core.Docs.Set(c.core.NowMS(), devicesync.GroupKnown, string(id[:]), devicesync.Text(name))
}

func (c *Groups) membership(id ident.GroupID) (s devicesync.Standing, ok bool) {
	b, _ := c.core.Docs.Get(devicesync.GroupStanding, string(id[:]))
	return devicesync.UnpackStanding(b)
}

// writeGroup updates the group's name, admins and spare keys in the groups document. A device without keys
// uses them to show the group, to ask for keys, and to recover if there is no admin to ask.
func (c *Groups) writeGroup(g *group) error {
	if err := c.writeSpare(g.ID, g.state.Generation(), g.state.Spare()); err != nil {
		return err
	}
	subject := string(g.ID[:])
	if b, _ := c.core.Docs.Get(devicesync.GroupName, subject); string(b) != g.state.Info().Name {
		if err := c.core.Docs.Set(c.core.NowMS(), devicesync.GroupName, subject,
			devicesync.Text(g.state.Info().Name)); err != nil {
			return err
		}
	}
	var admins []string
	for _, m := range g.state.Members() {
		if m.Role == groups.Admin && m.Account != c.core.Me && len(admins) < devicesync.MaxGroupAdmins {
			admins = append(admins, string(m.Account[:]))
		}
	}
	var known []string
	for _, b := range c.core.Docs.Elements(devicesync.GroupAdmins, subject) {
		known = append(known, string(b))
		if !slices.Contains(admins, string(b)) {
			if err := c.core.Docs.Discard(devicesync.GroupAdmins, subject, b); err != nil {
				return err
			}
		}
	}
	for _, id := range admins {
		if !slices.Contains(known, id) {
			err := c.core.Docs.Add(devicesync.GroupAdmins, subject, []byte(id))
			// Limited: the entry is full of forged devices. Other admins remain.
			if err != nil && !errors.Is(err, fault.Limited) {
				return err
			}
		}
	}
	return nil
}

// recordDeparture records for the other devices that the account left, was removed or declined, and deletes
// the data that only a member needs. If another device has joined since, this one asks it for the keys.
func (c *Groups) recordDeparture(tx *store.Tx, fx *core.Effects, g *group) error {
	stay, had := c.stay(tx, g.ID)
	c.forgetKeys(tx, g.ID)
	old, ok := c.membership(g.ID)
	var err error
	switch joined := ok && old.Status == devicesync.GroupJoined; {
	case g.Status == Declined && !joined:
		serial := uint64(0)
		if in, err := groups.DecodeInvitation(g.Invitation); err == nil {
			serial = in.Serial
		}
		err = c.recordMembership(tx, g, devicesync.GroupDeclined, serial)
	case had && joined && old.Joined <= stay && Status(g.Status) == Left:
		err = c.recordMembership(tx, g, devicesync.GroupLeft, stay)
	case had && joined && old.Joined <= stay && Status(g.Status) == Disbanded:
		err = c.recordMembership(tx, g, devicesync.GroupDisbanded, stay)
	case had && joined && old.Joined <= stay:
		err = c.recordMembership(tx, g, devicesync.GroupRemoved, stay)
	case joined && g.Status != Declined:
		err = c.applyMembership(tx, fx, g.ID)
	case !ok && Status(g.Status) == Removed: // the first join failed
		err = errors.Join(c.recordMembership(tx, g, devicesync.GroupRemoved, 0),
			c.core.Docs.Set(c.core.NowMS(), devicesync.GroupName, string(g.ID[:]), devicesync.Text(g.Name)))
	}
	if err != nil {
		return err
	}
	if now, ok := c.membership(g.ID); !ok || now.Status != devicesync.GroupJoined {
		if err := c.writeSpare(g.ID, math.MaxUint32, nil); err != nil {
			return err
		}
	}
	past := g.Past
	if g.Leaving { // the commit that confirms the departure begins this generation or a later one
		past = g.state.Generation() + 1
	}
	if uint64(past) > c.recordedPast(g.ID) {
		if err := c.core.Docs.Set(c.core.NowMS(), devicesync.GroupPast, string(g.ID[:]),
			devicesync.Uint(uint64(past))); err != nil {
			return err
		}
	}
	return c.core.SaveDocuments(tx)
}

// recordedPast returns the first generation after the account's last membership, or 0 if it is unknown. A device
// that never had the keys learns it only from the groups document.
func (c *Groups) recordedPast(id ident.GroupID) uint64 {
	b, _ := c.core.Docs.Get(devicesync.GroupPast, string(id[:]))
	return devicesync.AsUint(b)
}

func (c *Groups) setStay(tx *store.Tx, id ident.GroupID, joined uint64) {
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: taskStay, Due: store.Held,
		Note: binary.BigEndian.AppendUint64(nil, joined)})
}

func (c *Groups) stay(tx *store.Tx, id ident.GroupID) (joined uint64, ok bool) {
	e, ok := tx.GroupTask(id, taskStay)
	return devicesync.AsUint(e.Note), ok
}

// forgetKeys erases a group's key material, except for its state, which leave erases, and its handovers. Those
// may belong to a later membership; the scheduler drops them if they do not.
func (c *Groups) forgetKeys(tx *store.Tx, id ident.GroupID) {
	tx.DropGroupTasks(id, taskAsk, taskAnswer, taskSpare, taskReturn, taskJudge, taskLeaf, taskReserve,
		taskUrgent, taskRekey, taskReinvite, taskRest, taskErase, taskCompare, taskRedo, taskLost, taskInvitation, taskFound)
	for _, l := range tx.GroupLinks(id) {
		tx.DropGroupLink(id, l.Serial)
	}
	c.WakeScheduler()
}

// committed updates the documents and schedules after a commit was applied.
func (c *Groups) committed(tx *store.Tx, fx *core.Effects, g *group, b before) error {
	if b.Generation != g.state.Generation() {
		markQuiet(tx, g.ID)
		c.countLate(tx, fx, g)
		c.scheduleRekey(tx, g)
	}
	if me := g.state.Member(c.core.Me); me != nil {
		c.leafTaken(tx, g.ID, b.leafNumber(c.core.Me), me.LeafNumber)
	}
	c.noteDepartures(tx, g, b)
	if err := c.welcomeBack(tx, g, b); err != nil {
		return err
	}
	if err := c.writeGroup(g); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// Merged updates a group after another device changed the groups document.
func (c *Groups) Merged(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	if err := errors.Join(c.applyMembership(tx, fx, id), c.applyJoinMarks(tx, fx, id)); err != nil {
		c.core.Log.Error("group not synchronized", "error", err)
	}
	c.changed(fx, id)
	c.WakeScheduler()
}

// applyMembership updates a group to match the groups document.
func (c *Groups) applyMembership(tx *store.Tx, fx *core.Effects, id ident.GroupID) error {
	s, ok := c.membership(id)
	if !ok {
		return nil
	}
	g, err := c.get(tx, id)
	if errors.Is(err, fault.NotFound) {
		name, _ := c.core.Docs.Get(devicesync.GroupName, string(id[:]))
		g, err = &group{Group: store.Group{ID: id, Since: c.core.NowMS(),
			Name: naming.Clean(string(name))}}, nil
	}
	if err != nil {
		return err
	}
	stay, had := c.stay(tx, id)
	if had && Status(g.Status) == Left && s.Joined <= stay &&
		(s.Status == devicesync.GroupJoined || s.Status == devicesync.GroupRemoved) {
		// The writer did not know of the departure, which looks like a removal in the group's log.
		return c.recordMembership(tx, g, devicesync.GroupLeft, stay)
	}
	if g.state != nil {
		return c.applyMembershipWithKeys(tx, fx, g, s)
	}
	if Status(g.Status) == Disbanded {
		return nil // disbanding is final
	}
	if c.unrecordedJoin(tx, g) != 0 {
		return nil // the document is about an earlier membership
	}
	if Status(g.Status) == Invited && c.isVoid(id, g.Invitation) {
		g.Status, g.Invitation = string(Removed), nil
		c.save(tx, g)
	}
	in, err := groups.DecodeInvitation(g.Invitation)
	invited := err == nil && follows(in, s) && (Status(g.Status) == Invited || Status(g.Status) == Waiting)
	byLink := invited && Status(g.Status) == Waiting && !in.Bound && !in.Door
	if byLink && c.adminsIgnore(in) {
		return c.joinEnded(tx, fx, g, errOldLink.Detail)
	}
	refused := byLink && had && s.Joined <= stay // see returnRefused
	if invited && s.Status != devicesync.GroupJoined || c.reinvited(g) || refused {
		return nil // the invitation is newer than the ended membership
	}
	switch s.Status {
	case devicesync.GroupJoined:
		switch {
		case Status(g.Status) == Removed && s.Joined == stay && g.Keys == nil && g.Past != 0:
			// The writer did not know of the removal, which this device has seen in the log.
			return c.recordMembership(tx, g, devicesync.GroupRemoved, stay)
		case Status(g.Status) == Removed && s.Joined <= stay:
			return nil // this device knows that the membership has ended
		case Status(g.Status) != Waiting:
			g.Status = string(Returning)
		case !invited: // another device has joined since the invitation was made
			g.Status, g.Invitation, g.Keys, g.Request, g.Asked = string(Returning), nil, nil, nil, false
		}
		c.save(tx, g)
		// If another device has rejoined since this one asked, it has the keys.
		if e, returning := tx.GroupTask(id, taskReturn); !returning || devicesync.AsUint(e.Note) < s.Joined {
			c.askAgain(tx, id)
		}
		return tx.Err()
	case devicesync.GroupLeft:
		g.Status = string(Left)
	case devicesync.GroupRemoved:
		g.Status = string(Removed)
	case devicesync.GroupDisbanded:
		g.Status, g.Invitation = string(Disbanded), nil // a disbanded group cannot be rejoined
	case devicesync.GroupDeclined:
		if g.lives() || g.Status == Declined {
			return nil
		}
		g.Status = Declined
	}
	g.Keys, g.Request, g.Asked, g.Warning = nil, nil, false, ""
	c.forgetKeys(tx, id)
	tx.DropGroupWork(id)
	c.save(tx, g)
	return tx.Err()
}

// applyMembershipWithKeys is applyMembership for a group whose keys this device has. It erases the keys if
// their period of membership has ended.
func (c *Groups) applyMembershipWithKeys(tx *store.Tx, fx *core.Effects, g *group,
	s devicesync.Standing) error {
	stay, ok := c.stay(tx, g.ID)
	if !ok || s.Status == devicesync.GroupJoined || g.Leaving || Status(g.Status) != Joined {
		return nil
	}
	if s.Status == devicesync.GroupDeclined || s.Joined < stay { // outdated
		return c.recordMembership(tx, g, devicesync.GroupJoined, stay)
	}
	how := Removed
	switch s.Status {
	case devicesync.GroupLeft:
		how = Left
	case devicesync.GroupDisbanded:
		how, g.Invitation = Disbanded, nil
	}
	if how != Disbanded { // that notice derives from the commit
		if err := c.groupEnded(tx, fx, g, how, envelope.Envelope{StoredAt: unixms.Of(fx.Now)}); err != nil {
			return err
		}
	}
	c.forgetSentChanges(tx, g)
	c.leave(tx, g, how)
	c.forgetKeys(tx, g.ID)
	return c.answerLate(tx, fx, g)
}
