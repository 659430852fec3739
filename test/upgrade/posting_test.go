package upgrade

import (
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A mixedClub is the group "club" of alice, on the current release, and bob, on release 0.6.
type mixedClub struct {
	*lab
	releases map[string]release
}

func newMixedClub(t *testing.T) mixedClub {
	old, current := build(t, SixthRelease), build(t, "")
	c := mixedClub{newLab(t, current), map[string]release{"alice": current, "bob": old}}
	c.as("alice", "init", "--name", "alice")
	c.as("bob", "init", "--name", "bob")
	c.as("alice", "group", "create", "club", "--describe", "Chess")
	c.as("bob", "group", "join", c.newLink("alice"))
	c.prints("alice", `"name":"bob"|"members":\[\{[^]]*\},\{`, "group", "show", "club")
	c.shows(old, "bob", "club", "joined")
	return c
}

func (c mixedClub) as(profile string, args ...string) string {
	c.Helper()
	return c.ok(c.releases[profile], "sessionctl", append([]string{"--json", "-p", profile}, args...)...)
}

func (c mixedClub) newLink(admin string) string {
	c.Helper()
	return regexp.MustCompile(`starling:group/[\w-]+`).FindString(c.as(admin, "group", "link", "club"))
}

// prints waits until the output of a command matches pattern.
func (c mixedClub) prints(profile, pattern string, args ...string) {
	c.Helper()
	c.until(profile+" prints "+pattern, func() bool {
		c.as(profile, "sync", "pull")
		return regexp.MustCompile(pattern).MatchString(c.as(profile, args...))
	})
}

func TestSixthReleaseFollowsAGroupInWhichOnlyAdminsPost(t *testing.T) {
	testenv.Long(t)
	c := newMixedClub(t)
	show := []string{"group", "show", "club"}
	c.as("alice", "group", "posting", "club", "admins")
	c.prints("bob", `"description":"Chess\\n\[Only admins can post\]"`, show...)

	c.as("bob", "send", "club", "@alice psst")
	c.prints("alice", `psst.*"folded":true`, "log", "club")
	if got := c.as("alice", "conv", "list"); !strings.Contains(got, `"unread":0`) || strings.Contains(got, `"mentions":1`) {
		t.Errorf("after a folded message: got %s, want nothing unread", got)
	}
	c.as("alice", "send", "club", "news")
	c.prints("bob", `"text":"news"`, "log", "club")

	// Commits of each release follow those of the other, so the state hashes agree.
	c.as("alice", "group", "promote", "club", "bob")
	c.prints("bob", `"status":"joined","role":"admin"`, show...)
	c.as("bob", "group", "expire", "club", "7d")
	c.as("bob", "group", "rename", "club", "club2")
	c.prints("alice", `"name":"club2","description":"Chess".*"expire":"168h0m0s","admins_only":true`, show...)
	c.as("bob", "group", "describe", "club", "Go\n[Only admins can post]")
	c.prints("alice", `"description":"Go".*"admins_only":true`, show...)
	c.as("bob", "group", "describe", "club", "Cards")
	c.prints("alice", `Bob changed who can post: everyone`, "log", "club")
}

func TestNamesPassBetweenTheSixthReleaseAndThisOne(t *testing.T) {
	testenv.Long(t)
	c := newMixedClub(t)
	show := []string{"group", "show", "club"}
	c.prints("alice", `"name":"bob"`, show...)
	c.as("alice", "group", "promote", "club", "bob")
	c.prints("bob", `"status":"joined","role":"admin"`, show...)

	// The earlier release admits a request that has a name, and follows a mailbox with lists of names.
	c.releases["carol"] = c.releases["alice"]
	c.as("carol", "init", "--name", "carol")
	c.as("carol", "group", "join", c.newLink("bob"))
	c.prints("bob", `"commits":[6-9].*"pending":\[\]`, show...)
	c.prints("carol", `"name":"alice".*"name":"bob".*"name":"carol"`, show...)
	c.prints("bob", `"name":"carol"`, show...)
	if got := c.as("bob", show...); strings.Contains(got, "warning") {
		t.Errorf("the earlier release shows %s, want no warning", got)
	}
}

func TestNewcomerOfTheSixthReleaseLearnsTheNamesOfASmallGroup(t *testing.T) {
	testenv.Long(t)
	c := newMixedClub(t)
	c.releases["dave"] = c.releases["bob"]
	c.as("dave", "init", "--name", "dave")
	c.as("dave", "group", "join", c.newLink("alice"))
	c.prints("alice", `"name":"dave"|"commits":[4-9].*"pending":\[\]`, "group", "show", "club")
	c.prints("dave", `"name":"bob"`, "group", "show", "club")
}
