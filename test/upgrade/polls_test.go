package upgrade

import (
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFifthReleaseShowsAPollAsTextAndKeepsItsVotes(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FifthRelease), build(t, "")
	l := newLab(t, current)
	as := func(r release, profile string, args ...string) string {
		t.Helper()
		return l.ok(r, "sessionctl", append([]string{"--json", "-p", profile}, args...)...)
	}
	logs := func(r release, profile, want string) {
		t.Helper()
		l.until(profile+" shows "+want, func() bool { return strings.Contains(as(r, profile, "log"), want) })
	}
	accountID := regexp.MustCompile(`05[0-9a-f]{64}`)
	bob := accountID.FindString(as(current, "bob", "init", "--name", "bob"))
	created, words := l.createAlice(current)
	as(current, "bob", "contact", "add", accountID.FindString(created))
	l.link(current, "first", old, "second", words)
	createAndVote := func(question string, option string) {
		t.Helper()
		as(current, "first", "poll", "create", bob, question, "Yes", "No")
		as(current, "bob", "poll", "vote", "last", option)
		logs(old, "second", `"text":"`+question+`\n1. Yes\n2. No"`)
	}

	createAndVote("Open?", "2")
	createAndVote("Closed?", "1")
	as(current, "first", "poll", "close", "last")
	logs(old, "second", `"edited":true`)

	// The earlier release can edit a poll, which must not move the votes to other options.
	createAndVote("Edited?", "1")
	as(old, "second", "edit", "last", "Edited?\n1. No\n2. Yes")
	logs(current, "bob", `Edited?\n1. No`)
	if got := as(current, "bob", "message", "show", "last"); strings.Contains(got, `"poll"`) {
		t.Errorf("after an edit: got %s, want an ordinary text", got)
	}
	if got := as(old, "second", "log"); strings.Contains(got, "emoji") || strings.Contains(got, "unsupported") {
		t.Errorf("the earlier release shows %s, want only texts", got)
	}

	// After its upgrade, the device shows the votes that it had stored.
	logs(current, "second", `"closed":false,"options":[{"text":"Yes","votes":0,"voters":[]},{"text":"No","votes":1,`)
	logs(current, "second", `"closed":true,"options":[{"text":"Yes","votes":1,`)
}
