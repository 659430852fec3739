package upgrade

import (
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// shows waits until a profile lists a group with a status, or not at all if the status is empty.
func (l *lab) shows(r release, profile, group, status string) {
	l.Helper()
	l.until(profile+" shows "+group+" as "+status, func() bool {
		l.ok(r, "sessionctl", "-p", profile, "sync", "pull")
		info, _, exit := l.run(r, "sessionctl", "--json", "-p", profile, "group", "show", group)
		if status == "" {
			return exit != 0
		}
		return strings.Contains(strings.ReplaceAll(info, " ", ""), `"status":"`+status+`"`)
	})
}

// The earlier release shares a standing, and the current one a membership record.
func TestDevicesOfTwoReleasesAgreeOnMemberships(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, current)
	l.ok(current, "sessionctl", "-p", "bob", "init", "--name", "bob")
	created, words := l.createAlice(current)
	alice := regexp.MustCompile(`05[0-9a-f]{64}`).FindString(created)
	l.link(current, "first", old, "second", words)
	releases := map[string]release{"first": current, "second": old}
	both := func(group, status string) {
		t.Helper()
		l.shows(current, "first", group, status)
		l.shows(old, "second", group, status)
	}
	for profile, sibling := range map[string]string{"first": "second", "second": "first"} {
		group := "of-" + profile
		do := func(profile, verb string) {
			t.Helper()
			l.ok(releases[profile], "sessionctl", "--yes", "-p", profile, "group", verb, group)
		}
		invite := func() {
			t.Helper()
			l.ok(current, "sessionctl", "-p", "bob", "sync", "pull")
			l.ok(current, "sessionctl", "-p", "bob", "group", "add", group, alice)
			both(group, "invited")
		}
		l.ok(current, "sessionctl", "-p", "bob", "group", "create", group)
		invite()
		do(profile, "decline")
		both(group, "")
		invite()
		do(profile, "join")
		both(group, "joined")
		do(sibling, "leave")
		both(group, "left")
		invite()
		do(sibling, "join")
		both(group, "joined")
		l.ok(current, "sessionctl", "--yes", "-p", "bob", "group", "remove", group, alice)
		both(group, "removed")
	}
}
