package groupchat

import (
	"context"
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// What a member writes says which log of the group it knows. If that is not the log of this device, the nodes
// may show one of the two a log of its own, or keep commits back; or the member is at fault. So the log is
// read again, from several replicas: commits that were kept back are applied, a log that differs makes a
// warning, and if the replicas agree with this device the user is told, once, that the member is at fault. A
// warning is looked into again until the replicas agree with this device.

const (
	logWitnesses = 3 // replicas that are asked for the log
	taskDoubted  = "doubted/"
)

var errOtherLog = fault.New(fault.Unavailable, "follow group",
	"the nodes return a group log that differs from this device's")

// compareLog reads the log from several replicas, beginning with the newest commit that was applied: each
// commit names the one before, so what precedes it is the same if it is. missing are commits after it that
// lie before a number. odd says that most replicas have another log.
func (w *worker) compareLog(ctx context.Context,
	before envelope.Seq) (missing []envelope.Envelope, odd, err error) {
	var p subscription
	var head envelope.Seq
	var index uint64
	var sum [32]byte
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return err
		}
		head = g.HeadSeq
		index, sum = g.state.Head()
		p, err = w.memberSubscription(tx)
		return err
	})
	if err != nil {
		return nil, nil, core.WrapStoreError(err)
	}
	if len(p.namespaces) == 0 || head == 0 {
		return nil, nil, nil
	}
	p.cursor = head - 1
	differ := 0
	for asked := range logWitnesses {
		if asked > 0 {
			w.c.core.Net.Elsewhere(w.mailbox)
		}
		res, err := w.readLinearizable(ctx, p, memberNamespaces[:1], 0)
		if err != nil {
			return nil, nil, err
		}
		log := res.Envelopes
		if len(log) == 0 || envelope.CommitHash(log[0].Body) != sum {
			differ++
			continue
		}
		for _, e := range log[1:] {
			if c, err := envelope.DecodeCommit(e.Body); e.Seq < before && (err != nil || c.Index > index) {
				// none that was applied is missing
				missing = append(missing, e)
			}
		}
		if len(missing) > 0 {
			return missing, nil, nil
		}
	}
	if 2*differ > logWitnesses {
		odd = errOtherLog
	}
	return nil, odd, nil
}

// noiseRest is how long no message without a sender is looked into after one that commits did not explain:
// members can store any number of them.
const noiseRest = time.Minute

// checkFork looks into a message whose sender has another log than this device, or a longer one. The message
// is let pass afterwards, unless commits came that explain it.
func (w *worker) checkFork(ctx context.Context, e envelope.Envelope,
	m *groups.Message) (explained bool, err error) {
	nobody := m.Sender == ident.AccountID{}
	if nobody && time.Since(w.noise) < noiseRest || w.doubted(m.Sender) {
		return false, nil
	}
	missing, odd, err := w.compareLog(ctx, e.Seq)
	if err != nil {
		return false, err
	}
	for _, c := range missing {
		w.c.core.Log.Debug("a node withheld a commit", "seq", c.Seq)
		if err := w.applyCommit(ctx, c); err != nil {
			return false, err
		}
	}
	switch {
	case len(missing) > 0:
		return true, nil
	case nobody:
		w.noise = time.Now()
		return false, nil
	case odd != nil:
		return false, w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
			w.c.warn(tx, fx, g, "the nodes return a different group log to this device than "+w.c.people.Name(tx,
				m.Sender)+" has: group changes may be hidden from one of you. "+
				"Ask other members what they see")
		})
	}
	return false, w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: taskDoubted + m.Sender.String(),
			Due: store.Held})
		w.c.emitNotice(fx, g, w.c.people.Name(tx, m.Sender)+
			" writes with a different group log, but the nodes agree with this device: "+
			"one of that member's devices is faulty or malicious. Its further claims about the log are "+
			"ignored")
	})
}

// doubted reports whether a member was found at fault.
func (w *worker) doubted(id ident.AccountID) (yes bool) {
	w.c.core.View(func(tx *store.Tx) error {
		_, yes = tx.GroupTask(w.id, taskDoubted+id.String())
		return nil
	})
	return yes
}

// note runs f in a transaction, if the group is there.
func (w *worker) note(f func(*store.Tx, *core.Effects, *group)) error {
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err == nil {
			f(tx, fx, g)
		}
		return err
	})
}

// warn keeps a warning with a group and tells it, unless there is one.
func (c *Groups) warn(tx *store.Tx, fx *core.Effects, g *group, text string) {
	if g.Warning != "" {
		return
	}
	g.Warning = text
	c.save(tx, g)
	c.emitNotice(fx, g, text)
}

// emitNotice tells something of a group once.
func (c *Groups) emitNotice(fx *core.Effects, g *group, text string) {
	fx.Emit(core.Event{Kind: core.EventNotice, Group: &g.ID, Text: "group " + g.Name + ": " + text})
	c.changed(fx, g.ID)
}

// warned reports whether a group has a warning that may cease to hold by itself.
func (g *group) warned() bool {
	return g.Warning != "" && g.state != nil && Status(g.Status) == Joined
}

// recheckIn returns how long it is until a warning is to be looked into again: first soon, then less and
// less often.
func (w *worker) recheckIn() time.Duration {
	if w.recheck.delay == 0 {
		w.postponeRecheck()
	}
	return time.Until(w.recheck.until)
}

func (w *worker) postponeRecheck() {
	delay := retry.Double(w.recheck.delay, 6*w.c.core.Tunables.AdminDelay, time.Hour)
	w.recheck = backoff{time.Now().Add(delay), delay}
}

// recheckWarning takes the warning back if the replicas have the log of this device and nothing beyond.
func (w *worker) recheckWarning(ctx context.Context) error {
	w.postponeRecheck()
	missing, odd, err := w.compareLog(ctx, math.MaxUint64)
	if err != nil || odd != nil || len(missing) > 0 {
		return err
	}
	w.recheck = backoff{}
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) { w.c.unwarn(tx, fx, g) })
}

// unwarn takes a warning back.
func (c *Groups) unwarn(tx *store.Tx, fx *core.Effects, g *group) {
	g.Warning = ""
	c.save(tx, g)
	c.changed(fx, g.ID)
}
