package successor

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// dueInterval is the time between two looks while a claim is due. An invitation usually comes first.
const dueInterval = time.Hour

// A sighting is a device's knowledge of a group before a look.
type sighting struct {
	member.Lookout
	watching   bool          // Lookout is set
	followable bool          // see member.Engine.Followable
	state      *groups.State // a copy; nil without keys
}

func (c *Successors) sight(id ident.GroupID) (s sighting, err error) {
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return member.OrNoGroup(err)
		}
		s.Lookout, s.watching = c.LookoutOf(tx, g)
		s.followable = c.Followable(tx, g)
		if g.Opens() {
			s.state = g.State.Clone()
		}
		return nil
	})
	if err != nil {
		return s, core.WrapStoreError(err)
	}
	return s, nil
}

// Check follows a group's successor, if it has one. Call it before writing to the group. It needs the network only if no
// admin has been active for long, and a claim is due or the last look is a week old. Errors: as for Look.
func (c *Successors) Check(ctx context.Context, id ident.GroupID) error {
	unsure := false
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err == nil {
			l, watching := c.LookoutOf(tx, g)
			unsure = watching && c.Core.NowMS() >= l.Clear
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if !unsure {
		return nil
	}
	return c.Look(ctx, id, nil)
}

// Look reads a group's succession log, and follows a valid record. hint is the key of a further log to read, or nil; it
// may be forged. Errors: Unavailable, those of the store.
func (c *Successors) Look(ctx context.Context, id ident.GroupID, hint *groups.SuccessionKey) error {
	err := c.look(ctx, id, hint)
	if err == nil || core.StoreFailure(err) != nil {
		return err
	}
	return fault.New(fault.Unavailable, "check group", "cannot tell whether a member has taken over: %v", err).WithReason(fault.ReasonOf(err))
}

func (c *Successors) look(ctx context.Context, id ident.GroupID, hint *groups.SuccessionKey) error {
	within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(within, id); err != nil && !member.IsUnreadable(err) {
		return err
	}
	var read []byte
	for range 2 { // the admins may have returned, and left again
		s, err := c.sight(id)
		if err != nil {
			return err
		}
		key, malformed := groups.DecodeSuccessionKey(s.Key)
		if !s.watching || malformed != nil || bytes.Equal(s.Key, read) || c.Core.NowMS() < s.Clear.Add(-succession.Notice) {
			break
		}
		read = s.Key
		if err := c.lookAt(ctx, key, s); err != nil {
			return err
		}
	}
	if hint == nil || bytes.Equal(hint.Encode(), read) {
		return nil
	}
	s, err := c.sight(id)
	if err != nil || !s.followable {
		return err
	}
	return c.lookAt(ctx, hint, s)
}

// lookAt reads one log. Without a valid record it notes the result, if the log is that of the group's Lookout.
func (c *Successors) lookAt(ctx context.Context, key *groups.SuccessionKey, s sighting) error {
	began := c.Core.NowMS()
	l, err := c.readLog(ctx, key)
	if err != nil {
		return err
	}
	record, err := c.validRecord(ctx, l, s.state)
	if err != nil {
		return err
	}
	if record != nil {
		return c.follow(ctx, key, record)
	}
	claim, err := c.newestClaim(ctx, l, s.state)
	if err != nil {
		return err
	}
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, key.Group)
		if err != nil {
			return member.OrNoGroup(err)
		}
		if lookout, ok := c.LookoutOf(tx, g); ok && bytes.Equal(lookout.Key, key.Encode()) {
			c.noteLook(tx, g, lookout, succession.Clear(l.times, began), began)
		}
		if claim != nil && g.Opens() {
			c.NoteClaim(tx, fx, g, *claim, succession.LeastAbsence)
		}
		return tx.Err()
	})
}

// noteLook schedules the next look, after one that began at a time has found no record and none possible before until.
func (c *Successors) noteLook(tx *store.Tx, g *member.Group, l member.Lookout, until, began unixms.Time) {
	now := c.Core.NowMS()
	next := min(now.Add(member.Day), until)
	if until <= now {
		next = now.Add(dueInterval)
	}
	if l.Ended != 0 {
		settled := l.Ended.Add(2 * succession.Margin) // the commit voids any later record
		if until > now || began >= settled {
			c.ResetLookout(tx, g)
			return
		}
		next = min(next, settled)
	}
	l.Clear = until
	c.SetLookout(tx, g, l, next)
}

// newestClaim returns the newest claim of l that can still take effect, or nil. A modified client could leave out the
// message that announces it.
func (c *Successors) newestClaim(ctx context.Context, l *log, s *groups.State) (*succession.Claim, error) {
	judged := 0
	for i, e := range slices.Backward(l.times) {
		if s == nil || judged == maxJudged || c.Core.NowMS().Sub(e.At) >= succession.Lapse {
			break
		}
		if e.Record || s.Member(e.By) == nil {
			continue
		}
		judged++
		vouched, err := c.isVouched(ctx, l, i)
		if err != nil {
			return nil, err
		}
		if vouched {
			return &e.Claim, nil
		}
	}
	return nil, nil
}

// keepLookout runs member.TaskLookout. A look that finds nothing reschedules it.
func (c *Successors) keepLookout(ctx context.Context, e store.GroupTask) error {
	if err := c.Look(ctx, e.Group, nil); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		if l, ok := c.LookoutOf(tx, g); ok {
			c.SetLookout(tx, g, l, c.After(member.Day))
		} else {
			member.TaskLookout.Drop(tx, g.ID)
		}
		return tx.Err()
	})
}
