package upgrade

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestInvitationsWorkBetweenReleases(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FifthRelease), build(t, "")
	l := newLab(t, current)
	l.pair(current, "alice", old, "bob")
	l.ok(current, "sessionctl", "-p", "alice", "group", "create", "choir")
	link := strings.TrimSpace(l.ok(current, "sessionctl", "-p", "alice", "invite", "create", "--no-admission",
		"--group", "choir", "--uses", "2"))
	admit := func(r release, profile string) {
		l.until(profile+" is in", func() bool {
			l.ok(r, "sessionctl", "-p", profile, "sync", "pull")
			l.ok(current, "sessionctl", "-p", "alice", "sync", "pull")
			return strings.Contains(l.ok(current, "sessionctl", "-p", "alice", "group", "show", "choir"), profile)
		})
		l.shows(r, profile, "choir", "joined")
	}
	l.ok(old, "sessionctl", "-p", "bob", "invite", "accept", link)
	admit(old, "bob")
	l.ok(current, "sessionctl", "-p", "carol", "init", "--name", "carol", "--invite", link)
	admit(current, "carol")
	if got := l.ok(current, "sessionctl", "-p", "carol", "group", "show", "choir"); !strings.Contains(got, "bob") {
		t.Errorf("got %q, want the name of the absent member", got)
	}
	l.ok(current, "sessionctl", "-p", "carol", "send", "choir", "hello")
	l.hasOnce(old, "bob", []string{"hello"})
}
