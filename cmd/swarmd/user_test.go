package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOperatorTellsUsersApart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o, _, _ := webOperator(t)
	join := func(link string) (c *client.Client, label string) {
		t.Helper()
		c, _, err := client.Create(t.Context(), client.Config{Dir: t.TempDir(), Invitation: strings.TrimSpace(link)}, "")
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- c.Run(t.Context()) }()
		t.Cleanup(func() { <-ended; _ = c.Close() })
		return c, must(c.Standing(t.Context())).Label
	}
	choir := o.wants("starling:", "invite", "create", "--label", "choir", "--uses", "20")
	join(choir)
	carol, label := join(choir)
	o.wants(label, "user", "list")
	o.refuses(cli.ExitFailed, "several match", "user", "revoke", "choir")
	o.wants("allowed to invite", "user", "set", label, "--label", "Carol", "--can-invite")
	o.refuses(cli.ExitUsage, "already", "user", "set", "choir", "--label", "carol")

	_, friend := join(must(carol.Invite(t.Context(), client.InviteOptions{})).Link)
	for line := range strings.Lines(o.wants(friend, "user", "list")) {
		if strings.Contains(line, friend) && !strings.Contains(line, "Carol") {
			t.Errorf("got %q, want the inviter's label", line)
		}
	}
	if _, _, said := o.types("user", "revoke", "carol"); !strings.Contains(said, friend) {
		t.Errorf("got %q, want it to name %s", said, friend)
	}
	o.wants("revoked user", "user", "revoke", "carol", "--with-invitees")
	var list struct{ Users []struct{ Label string } }
	if err := json.Unmarshal([]byte(o.wants("users", "user", "list", "--json")), &list); err != nil || len(list.Users) != 1 {
		t.Errorf("got %v, %v, want only the other member of the choir", list.Users, err)
	}
}

func TestRevocationForgetsDevicesOnlyIfAsked(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o, _, _ := webOperator(t)
	invite := func() string { return strings.TrimSpace(o.wants("starling:", "invite", "create", "--label", "carol")) }
	run := func(c *client.Client) {
		ended := make(chan error, 1)
		go func() { ended <- c.Run(t.Context()) }()
		t.Cleanup(func() { <-ended; _ = c.Close() })
	}
	link := invite()
	lockedOut, words, err := client.Create(t.Context(), client.Config{Dir: t.TempDir(), Invitation: link}, "")
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := client.Restore(t.Context(), client.Config{Dir: t.TempDir(), Invitation: link}, words, client.RestoreOptions{NoWait: true})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	o.wants("revoked user", "user", "revoke", "carol")
	run(lockedOut)
	link = invite()
	if err := lockedOut.AcceptInvitation(t.Context(), link); err == nil || !strings.Contains(err.Error(), "--forget-devices") {
		t.Fatalf("got %v, want a refusal that names the remedy", err)
	}
	o.wants("revoked user", "user", "revoke", "carol", "--forget-devices")
	if err := lockedOut.AcceptInvitation(t.Context(), link); err != nil {
		t.Errorf("after --forget-devices: %v", err)
	}
}

func TestRevocationNamesNodesThatLag(t *testing.T) {
	got := revocationLag([]node.NodeStatus{{ID: "current", Reachable: true}, {ID: "gone", State: "removed"},
		{ID: "slow", Reachable: true, RosterBehind: true}, {ID: "silent"}})
	if strings.Count(got, "\n") != 2 || !strings.Contains(got, "node slow") || !strings.Contains(got, "node silent") {
		t.Errorf("got %q, want the slow and the silent node", got)
	}
}
