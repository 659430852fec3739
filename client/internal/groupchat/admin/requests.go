package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Anyone with a link can store join requests, and the nodes keep only a thousand. The admins' devices
// therefore delete each request once they have granted or rejected it.

const (
	// nobodyAfter is the lifetime of a request from an unknown account, since the nodes may not have the
	// account yet.
	nobodyAfter = time.Hour
	// nobodyAsked is the number of lookups, each on another replica, that must fail to find the account.
	nobodyAsked = 3
	learnAtOnce = 4
	// learnMost and learnTime limit the number of accounts and the duration of one round of certificate
	// fetches, so that other work can proceed.
	learnMost = 16
	learnTime = 10 * time.Second
	// addsAtOnce bounds the transaction that encrypts the newcomers' keys. Only in a browser is it below groups.MaxAdds.
	addsAtOnce = core.MaxBatch / 2
)

// answers is one attempt to grant the requests to a group's admins.
type answers struct {
	*core.Effects
	w     *Worker
	who   map[ident.AccountID]bool // accounts whose certificates must be fetched first
	asked []store.GroupAsk         // the requests that the change grants
}

// answered completes a join request and queues its deletion from the nodes.
func (c *Admin) answered(tx *store.Tx, fx *core.Effects, ask *store.GroupAsk) {
	tx.DropGroupAsk(ask.N)
	hash := envelope.HashOf(c.MailboxID(ask.Group), envelope.GroupAsk, [envelope.KeySize]byte{},
		ask.Body)
	tx.AddGroupAsk(&store.GroupAsk{Group: ask.Group, Kind: member.AskDone, Body: hash[:], At: unixms.Of(fx.Now)})
	c.Changed(tx, fx, ask.Group)
}

// hopeless reports whether a request can be discarded because it has expired or its account does not exist.
func (a *answers) hopeless(tx *store.Tx, ask *store.GroupAsk) bool {
	age := a.Now.Sub(ask.At.Time())
	if age > a.w.c.Core.Keep() {
		return true
	}
	p, err := a.w.c.People.Get(tx, ask.Account)
	return err == nil && p.Certs == nil && age > nobodyAfter && a.w.learnt[ask.Account] >= nobodyAsked
}

// certain filters out the requests of accounts whose admission the nodes rejected. Those are retried one at a
// time when no other request is pending. It filters a.asked to match.
func (a *answers) certain(all []groups.Change) []groups.Change {
	least := func(n int) (changes []groups.Change, asked []store.GroupAsk) {
		for i := range a.asked {
			if a.w.suspect[a.asked[i].Account] <= n {
				changes, asked = append(changes, all[i]), append(asked, a.asked[i])
			}
		}
		return changes, asked
	}
	maps.DeleteFunc(a.w.suspect, func(id ident.AccountID, _ int) bool {
		return !slices.ContainsFunc(a.asked, func(ask store.GroupAsk) bool { return ask.Account == id })
	})
	if changes, asked := least(0); len(changes) > 0 {
		a.asked = asked
		return changes
	}
	for n := 1; ; n++ {
		if changes, asked := least(n); len(changes) > 0 {
			a.asked = asked[:1]
			return changes[:1]
		}
	}
}

// granted records the outcome of an attempt to grant requests. So that one bad request cannot block the
// others, a rejection halves the batch until that request is isolated; other requests then take priority.
func (w *Worker) granted(ctx context.Context, asked []store.GroupAsk, err error) error {
	var broken *core.StoreError
	_, forGood := refusal(err)
	switch {
	case errors.As(err, &broken), ctx.Err() != nil, len(asked) == 0:
	case err == nil:
		if w.grant *= 2; w.grant > groups.MaxAdds {
			w.grant = 0
		}
		return w.wakeAdmitted(asked)
	case forGood && len(asked) > 1:
		w.grant = len(asked) / 2
	case forGood:
		w.c.Core.Net.Elsewhere(w.ID)
		who := asked[0].Account
		if w.suspect[who]++; w.suspect[who] == 1 {
			return nil // proceed with the other requests immediately
		}
		if w.suspect[who] < maxRefusals {
			break
		}
		if err := w.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
			w.c.answered(tx, fx,
				&asked[0])
			return tx.Err()
		}); err != nil {
			return err
		}
	}
	return err
}

// learn fetches the certificates of the accounts in who, least tried first. Accounts that are still unknown
// afterwards are retried later.
func (w *Worker) learn(ctx context.Context, who map[ident.AccountID]bool) error {
	maps.DeleteFunc(w.learnt, func(id ident.AccountID, _ int) bool { return !who[id] })
	all := slices.SortedFunc(maps.Keys(who),
		func(x, y ident.AccountID) int { return w.learnt[x] - w.learnt[y] })
	all = all[:min(len(all), learnMost)]
	again := w.learnt[all[0]] > 0
	ctx, stop := context.WithTimeout(ctx, learnTime)
	defer stop()
	met := make([]error, len(all))
	var g errgroup.Group
	g.SetLimit(learnAtOnce)
	for i, id := range all {
		before := w.learnt[id]
		g.Go(func() error { met[i] = w.c.learnNewcomer(ctx, id, before); return nil })
	}
	g.Wait()
	var failed error
	for i, err := range met {
		switch {
		case err == nil || core.IsGone(err):
			w.learnt[all[i]]++
		case failed == nil:
			failed = err
		}
	}
	if again && failed == nil {
		failed = fault.New(fault.Unavailable, "answer requests", "the requester's certificates are not "+
			"known")
	}
	return failed
}

// learnNewcomer fetches a requester's certificates. missed counts the earlier fetches that did not find them;
// if it is positive, another replica is used.
func (c *Admin) learnNewcomer(ctx context.Context, id ident.AccountID, missed int) error {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	if missed > 0 {
		p, err := c.People.Lookup(id)
		if err != nil {
			return err
		}
		c.Core.Net.Elsewhere(p.Mailbox())
	}
	return c.People.Check(ctx, id)
}

// answeredAsks returns the requests that are still to be deleted from the nodes.
func answeredAsks(asks []store.GroupAsk) []store.GroupAsk {
	return slices.DeleteFunc(slices.Clone(asks), func(ask store.GroupAsk) bool { return ask.Kind != member.AskDone })
}

// clearAsks deletes answered requests from the nodes, which ignore those that are already gone.
func (w *Worker) clearAsks(ctx context.Context, key member.SeedKey, done []store.GroupAsk) error {
	done = done[:min(len(done), member.RequestSpace/len(envelope.Hash{}))]
	del := envelope.Delete{Namespace: envelope.GroupAsk}
	for _, ask := range done {
		if len(ask.Body) == len(envelope.Hash{}) {
			del.Hashes = append(del.Hashes, envelope.Hash(ask.Body))
		}
	}
	if _, _, err := w.c.Request(ctx, w.Group, key, del); err != nil {
		if _, forGood := refusal(err); !forGood {
			return err
		}
		w.c.Core.Log.Debug("answered requests stay with the nodes until they expire", "error", err)
	}
	return w.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		for _, ask := range done {
			tx.DropGroupAsk(ask.N)
		}
		return tx.Err()
	})
}

// dropWithdrawn answers the withdrawals, and the requests before them that they name.
func (a *answers) dropWithdrawn(tx *store.Tx, g *member.Group) {
	withdrawn := map[[32]byte]bool{}
	for _, ask := range slices.Backward(tx.GroupAsks(g.ID)) {
		if ask.Kind != member.AskRequest {
			continue
		}
		switch opened := a.w.opened.open(g.State, ask); {
		case opened.withdraws:
			withdrawn[opened.sign] = true
			a.w.c.answered(tx, a.Effects, &ask)
		case opened.err == nil && withdrawn[opened.change.Adds[0].Member.Sign]:
			a.w.c.answered(tx, a.Effects, &ask)
		}
	}
}

// wakeAdmitted sends a direct message to each account whose request was just granted. It has no registration in the
// group yet, so only that can notify its phone.
func (w *Worker) wakeAdmitted(asked []store.GroupAsk) error {
	if !w.c.Core.Pushes() {
		return nil
	}
	err := w.c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || g.State == nil {
			return member.OrNoGroup(err)
		}
		for _, ask := range asked {
			// A new generation may have been committed in place of the admission.
			if ask.Kind != member.AskRequest || g.State.Member(ask.Account) == nil {
				continue
			}
			if err := w.c.SendGroupControl(tx, ask.Account, &bodyv1.GroupReturn{GroupId: g.ID[:]}); err != nil {
				return err
			}
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	return nil
}
