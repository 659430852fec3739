package groupchat

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
)

// TestWarningIsTakenBack: a node shows a commit that nobody made, and then the right one.
func TestWarningIsTakenBack(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.liar.tell(d.mailbox, func(e envelope.Envelope) (envelope.Envelope, bool) {
			if e.Namespace == envelope.GroupLog {
				e.Body = slices.Clone(e.Body)
				e.Body[len(e.Body)-1] ^= 1
			}
			return e, true
		}, honest)
		d.rename(t, "Better friends")
		d.noticed(t)
		d.liar.tell(d.mailbox, honest, honest)
		d.bob.in(t, d.id, "the right commit", func(g View) bool { return g.Name == "Better friends" })
		d.bob.in(t, d.id, "no warning", func(g View) bool { return g.Warning == "" })
	})
}

// Release 0.7 stored a warning without a task to check it.
func TestStoredWarningIsTakenBackByBriefRuns(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		ok(t, "store warning", d.bob.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			g, err := d.bob.member.Get(tx, d.id)
			if err == nil {
				g.Warning = member.ErrOtherLog.Detail
				d.bob.member.Save(tx, g)
			}
			return err
		}))
		bob := d.bob
		for range 2 {
			bob.kill()
			time.Sleep(time.Hour)
			bob = bob.reopen(t)
			time.Sleep(bob.core.Tunables.AdminDelay)
		}
		if g, err := bob.View(t.Context(), d.id); err != nil || g.Warning != "" {
			t.Errorf("got warning %q, %v, want none", g.Warning, err)
		}
	})
}
