package groupchat

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

// renewAfter keeps a device off for a time and then has it start a generation.
func (d *device) renewAfter(t *testing.T, off time.Duration, id ident.GroupID) *device {
	t.Helper()
	d.idle(t)
	d.stop()
	time.Sleep(off)
	d = d.reopen(t)
	d.generations(t, id, 1)
	return d
}

func TestAdminWhoseSlotsExpiredKeepsItsRole(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "the role", func(g View) bool { return g.Role == RoleAdmin })
		bob.idle(t)
		bob.stop()
		alice.generations(t, id, 2)
		alice.say(t, id, "expired")
		alice = alice.renewAfter(t, 50*member.Day, id)
		alice.say(t, id, "one")
		alice = alice.renewAfter(t, 20*member.Day, id)
		alice.say(t, id, "two")
		alice.stop() // no admin has to help
		bob = bob.reopen(t)
		bob.message(t, "two")
		bob.isTold(t, "have expired")
		if got, want := bob.said(t, id), []string{"one", "two"}; !slices.Equal(got, want) {
			t.Errorf("shows %q, want %q", got, want)
		}
		ok(t, "rekey as an admin", bob.Rekey(patient(t), id))
	})
}

func TestRemovalIsLearnedAfterTheSlotsExpired(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.stop()
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		alice.renewAfter(t, 70*member.Day, id)
		bob.reopen(t).in(t, id, "the removal", status(Removed))
	})
}

func TestExpiredMessagesAreReportedOnce(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := create(t, m)
		d.group(t, "notes")
		for _, c := range []struct{ days, want int }{{29, 0}, {29, 0}, {31, 1}, {0, 0}} {
			d.stop()
			time.Sleep(time.Duration(c.days) * member.Day)
			d = d.reopen(t)
			time.Sleep(time.Minute)
			d.sync(t)
			got := 0
			for ; ; got++ {
				if _, found := d.facts.take(func(e core.Event) bool {
					return strings.Contains(e.Text, "have expired")
				}); !found {
					break
				}
			}
			if got != c.want {
				t.Errorf("after %d days: got %d notices, want %d", c.days, got, c.want)
			}
		}
	})
}
