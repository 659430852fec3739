package admin

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// answer makes one attempt to grant the pending requests. Departures are batched into one commit, admissions
// into another.
func (w *Worker) answer(ctx context.Context) error {
	// A removed device would blame the requests for its own failures, and delete them.
	if err := w.c.CheckMayStore(ctx); err != nil {
		return err
	}
	if err := w.c.successors.Check(ctx, w.Group); err != nil {
		return err
	}
	if err := w.openAsks(ctx); err != nil {
		return err
	}
	var t *member.Commit
	rest := false
	var a *answers
	err := w.c.Core.Update(func(tx *store.Tx, fx *core.Effects) (err error) {
		a = &answers{Effects: fx, w: w, who: map[ident.AccountID]bool{}}
		defer func() { rest = waiting(tx.GroupAsks(w.Group)) }()
		g, err := w.c.Get(tx, w.Group)
		if err != nil || !g.Admin() || w.c.Replaced(tx, g.ID) {
			return err
		}
		a.dropWithdrawn(tx, g)
		if err := a.returns(tx, g); err != nil {
			return err
		}
		for _, next := range []func(*store.Tx, *member.Group) (*groups.Change, error){a.leavers, a.newcomers} {
			ch, err := next(tx, g)
			if err != nil {
				return err
			}
			if ch == nil {
				continue
			}
			if err := w.addLeaves(tx, g, ch); err != nil {
				return err
			}
			if t, err = w.c.propose(tx, g, *ch); err == nil {
				return nil
			}
			if errors.Is(err, fault.Internal) {
				return err
			}
			w.c.Core.Log.Debug("requests not granted", "error", err)
		}
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if t != nil || !rest { // the requests contain secrets
		w.opened = openedAsks{}
	}
	switch {
	case t != nil:
		return w.granted(ctx, a.asked, w.commitChange(ctx, t))
	case len(a.who) > 0:
		return w.learn(ctx, a.who)
	case rest:
		return fault.New(fault.Unavailable, "answer requests", "the requests cannot be granted now")
	}
	return nil
}

// leavers returns the change that removes the members who asked to leave, or first one that revokes a link of theirs.
func (a *answers) leavers(tx *store.Tx, g *member.Group) (*groups.Change, error) {
	out := groups.Change{Kind: groups.KindRemove, Left: true}
	leaving := leavingAccounts(tx, g)[a.w.c.Core.Me]
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskLeave {
			continue
		}
		ch, err := groups.DecodeChange(ask.Body)
		if err != nil {
			return nil, err
		}
		m := g.State.Member(ask.Account)
		switch {
		case len(ch.Targets) != 1 || m == nil || m.Joined != ch.Targets[0].Joined: // already removed
			tx.DropGroupAsk(ask.N)
		case leaving && m.Role == groups.Admin: // left to an admin who stays, like this account itself
			ask.Held = true
			tx.SaveGroupAsk(&ask)
		default:
			out.Targets = append(out.Targets, ch.Targets...)
		}
	}
	if len(out.Targets) == 0 {
		return nil, tx.Err()
	}
	if revocation := linkOfLeaver(g, out.Targets, unixms.Of(a.Now)); revocation != nil {
		return revocation, tx.Err() // the next attempt removes them
	}
	return &out, tx.Err()
}

// newcomers returns the change that adds the accounts with valid join requests. It discards requests that can
// never be granted.
func (a *answers) newcomers(tx *store.Tx, g *member.Group) (*groups.Change, error) {
	var all []groups.Change
	names, awaited := a.openNames(tx, g), map[[32]byte]bool{}
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskRequest || ask.Held {
			continue
		}
		late, full := false, false
		opened := a.w.opened.open(g.State, ask)
		ch, err := opened.change, opened.err
		if err == nil {
			err = g.State.CheckAdd(ch, a.Now)
			// The link has expired while the request waited for an admin.
			late = err != nil && g.State.CheckAdd(ch, ask.At.Time()) == nil
			full = errors.Is(err, fault.Limited)
		}
		if err == nil || late || full {
			m := ch.Adds[0].Member
			if ask.Account != m.Account {
				ask.Account = m.Account
				tx.SaveGroupAsk(&ask)
			}
			err = a.w.c.CheckNewcomer(tx, g.ID, m, opened.signature)
			if errors.Is(err, fault.NotFound) {
				if a.hopeless(tx, &ask) {
					a.w.c.answered(tx, a.Effects, &ask)
				} else {
					a.who[m.Account] = true
					awaited[m.Sign] = true
				}
				continue
			}
			if err == nil { // until now, anyone could have named the account
				a.w.c.People.SetGroupName(tx, m.Account, store.GroupName{Group: a.w.c.ConversationOf(tx, g.ID), Name: names[m.Sign].name})
			}
		}
		switch {
		case err == nil && late:
			a.w.c.answered(tx, a.Effects, &ask)
			a.w.c.noteUndone(tx, g, ask, ch.Adds[0].ShareDays)
		case err == nil && full:
			ask.Held = true // until the group has room
			tx.SaveGroupAsk(&ask)
		case err == nil:
			all, a.asked = append(all, ch), append(a.asked, ask)
		default:
			a.w.c.Core.Log.Debug("request to join not granted", "error", err)
			a.w.c.answered(tx, a.Effects, &ask)
		}
	}
	for sign, n := range names {
		if !awaited[sign] {
			a.w.c.answered(tx, a.Effects, &n.ask)
		}
	}
	if len(all) == 0 {
		return nil, tx.Err()
	}
	all = a.certain(all)
	if a.w.grant > 0 {
		all = all[:min(len(all), a.w.grant)]
	}
	out, _ := groups.JoinAdds(min(g.State.MaxAdds(), addsAtOnce), all...) // the rest go into the next commit
	a.asked = a.asked[:len(out.Adds)]
	return &out, tx.Err()
}

// returns queues the changes that grant each approved request to rejoin.
func (a *answers) returns(tx *store.Tx, g *member.Group) error {
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskReturn || ask.Held {
			continue
		}
		changes, newcomer, err := a.w.c.openReturn(g, ask.Account, ask.Body)
		if err == nil {
			err = a.w.c.CheckCredential(tx, g.ID, newcomer)
			if errors.Is(err, fault.NotFound) {
				a.who[ask.Account] = true
				continue
			}
		}
		tx.DropGroupAsk(ask.N)
		a.w.c.Changed(tx, a.Effects, g.ID)
		if err != nil {
			a.w.c.Core.Log.Debug("return not granted", "error", err)
			continue
		}
		a.w.c.grantSinceRecovery(tx, g, ask.Account, ask.At.Time()) // if the approval came before approveRejoins
		// An earlier readmission may have used up the task.
		member.MarkerBack.For(ask.Account).Set(tx, g.ID, store.Held)
		for _, change := range changes {
			if _, err := a.w.c.QueuePending(tx, g.ID, change); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}
