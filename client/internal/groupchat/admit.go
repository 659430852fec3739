package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/stall"
)

// Message keys change daily, so the key that admits an account also decrypts what was written earlier that
// day. An admission without history is therefore preceded by a new generation, unless the current one has no
// messages.

// commitChange is commitAndWait, except that it commits a new generation instead of an admission that would
// expose earlier messages. The admission then remains to be done.
func (w *worker) commitChange(ctx context.Context, t *attempt) error {
	// One new generation must suffice, or a busy group would never admit anyone. It counts only once: after a
	// failure, the next attempt may come much later.
	renewed := w.renewal == t.prev
	w.renewal = [32]byte{}
	if !t.opensToday || renewed {
		return w.commitAndWait(ctx, t)
	}
	quiet, err := w.confirmQuiet(ctx)
	if err != nil {
		return err
	}
	if quiet {
		return w.commitAndWait(ctx, t)
	}
	var rekey *attempt
	err = w.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || !g.admin() {
			return err
		}
		ch := groups.Change{Kind: groups.KindRekey}
		if err := w.addLeaves(tx, g, &ch); err != nil {
			return err
		}
		rekey, err = w.c.propose(tx, g, ch)
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if rekey == nil {
		return nil
	}
	if err := w.commitAndWait(ctx, rekey); err != nil {
		return err
	}
	w.renewal = envelope.CommitHash(rekey.p.Commit)
	return nil
}

// confirmQuiet reports whether the current generation has no messages, including any that the nodes have not
// pushed yet.
func (w *worker) confirmQuiet(ctx context.Context) (quiet bool, err error) {
	alone := false
	look := func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil {
			return err
		}
		quiet = markerQuiet.Has(tx, w.id)
		alone = g.state != nil && len(g.state.Members()) == 1 && !w.c.core.Keys.ManyDevices()
		return nil
	}
	if err := w.c.core.View(look); err != nil {
		return false, core.WrapStoreError(err)
	}
	if !quiet || alone { // no other device can have written
		return quiet, nil
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := w.c.catchUp(ctx, w.id); err != nil {
		return false, err
	}
	if err := w.c.core.View(look); err != nil {
		return false, core.WrapStoreError(err)
	}
	return quiet, nil
}

// isIntroduction reports whether m holds only its sender's profile, which later members receive anyway. m may
// be nil.
func isIntroduction(m *groups.Message) bool {
	if m == nil {
		return false
	}
	body, ok := content.DecodeBody(m.Body)
	return ok && body.GetKind() == nil && len(body.ProtoReflect().GetUnknown()) == 0
}
