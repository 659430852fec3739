package groupchat

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// An abandoned is a group whose admin Alice has been offline for 61 days. Mallory runs a client that checks nothing.
type abandoned struct {
	alice, bob, mallory *device
	net                 *backdating
	id                  ident.GroupID
	keys                *groups.State // Mallory's
}

func abandon(t *testing.T, m *clustertest.Mailboxes, removed bool) *abandoned {
	t.Helper()
	a, cfg := &abandoned{net: new(backdating)}, configure(t, m)
	cfg.wrap = func(inner core.Network) core.Network {
		a.net.Network = inner
		return a.net
	}
	a.alice, a.bob, a.mallory = create(t, m), createWith(t, cfg), create(t, m)
	approve(t, a.alice, a.bob)
	approve(t, a.alice, a.mallory)
	a.id = a.alice.group(t, "family").ID
	a.alice.let(t, a.id, a.mallory)
	a.alice.let(t, a.id, a.bob)
	a.mallory.in(t, a.id, "all are in", members(3))
	a.keys = a.mallory.state(t, a.id).Clone()
	if removed {
		ok(t, "remove", a.alice.Remove(patient(t), a.id, Remove, a.mallory.id()))
		a.bob.in(t, a.id, "Mallory is out", members(2))
	}
	a.alice.stop()
	return a
}

func (a *abandoned) write(t *testing.T, successor ident.GroupID) {
	t.Helper()
	_, err := a.mallory.successors.Append(patient(t), a.keys, successor)
	ok(t, "append", err)
}

func (a *abandoned) aliceCommits(t *testing.T) {
	t.Helper()
	a.alice = a.alice.reopen(t)
	ok(t, "rename", a.alice.SetInfo(patient(t), a.id, Info{Name: new("ours")}))
	a.alice.stop()
}

// follows reports whether Bob follows a successor once he is told where Mallory's record is.
func (a *abandoned) follows(t *testing.T) bool {
	t.Helper()
	ok(t, "look", a.bob.successors.Look(patient(t), a.id, a.keys.SuccessionKey()))
	return a.bob.member.Resolve(a.id) != a.id
}

func TestMembersJudgeARecordAlike(t *testing.T) {
	testenv.Extended(t)
	const day = member.Day
	for name, c := range map[string]struct {
		absence, notice                    time.Duration
		removed, unclaimed, vetoed, lies   bool
		returnsLate, hidden, spliced, want bool
	}{
		"the admin is gone":                   {absence: 61 * day, notice: 7 * day, want: true},
		"the admin returns too late":          {absence: 61 * day, notice: 8 * day, returnsLate: true, want: true},
		"a node hides the record":             {absence: 61 * day, notice: 7 * day, hidden: true, want: true},
		"the absence is too short":            {absence: 59 * day, notice: 13 * day},
		"the admin returns in time":           {absence: 61 * day, notice: 7 * day, vetoed: true},
		"a node backdates the admin's return": {absence: 61 * day, notice: 7 * day, vetoed: true, lies: true},
		"there was no claim":                  {absence: 61 * day, notice: 7 * day, unclaimed: true},
		"the seven days have not passed":      {absence: 61 * day, notice: 7*day - time.Hour},
		"the claim has lapsed":                {absence: 61 * day, notice: 15 * day},
		"the author was removed":              {absence: 61 * day, notice: 7 * day, removed: true},
		"the record names another group":      {absence: 61 * day, notice: 7 * day, spliced: true},
	} {
		for _, keyless := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, keyless %t", name, keyless), func(t *testing.T) {
				play(t, func(t *testing.T, m *clustertest.Mailboxes) {
					a := abandon(t, m, c.removed)
					successor := a.mallory.group(t, "new").ID
					if c.spliced {
						successor = a.bob.group(t, "private").ID
					}
					if c.lies {
						a.net.start(a.bob.member.MailboxID(a.id), a.bob.core.NowMS())
					}
					if keyless {
						a.bob.loseGroup(a.id)
					}
					a.bob.stop()
					pass(t, c.absence, &a.mallory)
					if !c.unclaimed {
						a.write(t, ident.GroupID{})
					}
					if c.vetoed {
						a.aliceCommits(t)
					}
					pass(t, c.notice, &a.mallory)
					if c.returnsLate {
						a.aliceCommits(t)
					}
					a.write(t, successor)
					if c.hidden {
						hide := func(e envelope.Envelope) (envelope.Envelope, bool) { return e, false }
						a.net.tell(a.keys.SuccessionKey().Mailbox(), honest, hide)
					}
					pass(t, 100*day, &a.mallory)
					a.bob = a.bob.reopen(t)
					synctest.Wait()
					if got := a.follows(t); got != c.want {
						t.Errorf("Bob follows: got %t, want %t", got, c.want)
					}
				})
			})
		}
	}
}

func TestClaimWithoutItsMessageIsShown(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		a := abandon(t, m, false)
		pass(t, 61*member.Day, &a.bob, &a.mallory)
		a.write(t, ident.GroupID{})
		pass(t, 25*time.Hour, &a.bob, &a.mallory)
		a.bob.in(t, a.id, "the claim is shown", func(g View) bool { return g.TakeOver != nil && g.TakeOver.By == a.mallory.id() })
	})
}

// An admin of release 0.5 does not look for the record, and goes on with the old group.
func TestRecordIsFoundAfterLaterGenerations(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		a := abandon(t, m, false)
		a.bob.stop()
		successor := a.mallory.group(t, "new").ID
		pass(t, 61*member.Day, &a.mallory)
		a.write(t, ident.GroupID{})
		pass(t, succession.Notice+time.Hour, &a.mallory)
		a.alice = a.alice.reopen(t)
		ok(t, "rekey", a.alice.Rekey(patient(t), a.id))
		ok(t, "rekey again", a.alice.Rekey(patient(t), a.id))
		a.alice.stop()
		a.write(t, successor)
		a.mallory.stop()
		pass(t, 3*member.Day, &a.bob)
		a.bob.until(t, "Bob follows", func() bool { return a.bob.member.Resolve(a.id) == successor })
	})
}
