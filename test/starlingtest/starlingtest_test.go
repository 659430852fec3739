package starlingtest_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/starlingtest"
)

// patient is a configuration that a busy machine only slows down.
var patient = starlingtest.Config{Nodes: 3, Timeout: 2 * time.Minute}

func newCluster(t *testing.T) *starlingtest.Cluster { return starlingtest.NewCluster(t, patient) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantFailure checks that a call on a cluster without a test panics with an error that has all parts.
func wantFailure(t *testing.T, call func(), parts ...string) {
	t.Helper()
	defer func() {
		t.Helper()
		err, ok := recover().(error)
		if !ok {
			t.Fatalf("got no failure, want one with %q", parts)
		}
		for _, part := range parts {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("got %v\nwant %q in it", err, part)
			}
		}
	}()
	call()
}

func TestNodesAreTurnedOffAndOn(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	cluster := newCluster(t)
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")
	first := cluster.Leader(bob.Account().ID)
	cluster.StopNode(first)
	if next := cluster.Leader(bob.Account().ID); next == first {
		t.Errorf("node %d leads although it is off", first)
	}
	for n := 1; n <= 3; n++ {
		cluster.StopNode(n)
	}
	_, err := alice.Send(t.Context(), bob.Account().ID, client.Outgoing{Text: "hello"})
	must(t, err)
	for n := 1; n <= 3; n++ {
		cluster.StartNode(n) // the first cannot become ready alone
	}
	cluster.StartNode(1)
	if got := bob.WaitMessage("hello"); got.From != alice.Account().ID {
		t.Errorf("got a message from %v, want Alice's", got.From)
	}
}

func TestSyncCompletesAGroupsRoundTrips(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	nodes := newCluster(t)
	cluster := starlingtest.NewCluster(t, starlingtest.Config{File: nodes.File(), Timeout: patient.Timeout})
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")
	_, err := bob.AddContact(t.Context(), alice.Account().ID, "")
	must(t, err)
	name := "Club"
	g, err := alice.CreateGroup(t.Context(), client.GroupInfo{Name: &name}, client.GroupShared)
	must(t, err)
	must(t, alice.Group(g.ID).Add(t.Context(), 0, bob.Account().ID))
	cluster.Sync()
	_, err = bob.Send(t.Context(), g.ID, client.Outgoing{Text: "hello"})
	must(t, err)
	cluster.Sync()
	tablet, stolen := alice.Link("tablet"), alice.Link("stolen")
	must(t, alice.Device(stolen.Account().Device).Revoke(t.Context()))
	cluster.Sync()
	all, err := tablet.Messages(t.Context(), client.Filter{Conversation: g.ID.String(), From: new(bob.Account().ID)})
	must(t, err)
	if len(all) == 0 || all[len(all)-1].Text != "hello" {
		t.Errorf("got %+v on the new device, want Bob's message", all)
	}
}

func TestMistakesAreExplained(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	notJSON := filepath.Join(t.TempDir(), "cluster.json")
	must(t, os.WriteFile(notJSON, []byte("hello"), 0o600))
	for want, cfg := range map[string]starlingtest.Config{
		"want at least 3":       {Nodes: 2},
		"set only one":          {Nodes: 3, File: notJSON},
		"is negative":           {Timeout: -1},
		"read the cluster file": {File: notJSON + ".missing"},
		"cluster file":          {File: notJSON},
	} {
		wantFailure(t, func() { starlingtest.NewCluster(nil, cfg) }, want)
	}

	cluster := starlingtest.NewCluster(nil, patient)
	defer cluster.Close()
	wantFailure(t, func() { cluster.StopNode(0) }, "no node 0: want 1 to 3")
	phone := cluster.NewAccount("Alice")
	phone.Stop()
	wantFailure(t, func() { phone.Link("laptop") }, "Alice is off")

	wantFailure(t, func() { cluster.Partition(phone) }, "Partition needs fake time", "synctest.Test")
	wantFailure(t, func() { cluster.Slow(phone, time.Second) }, "Slow needs fake time")
	wantFailure(t, func() { cluster.Advance(time.Hour) }, "Advance needs fake time")

	outside := starlingtest.NewCluster(nil, starlingtest.Config{File: cluster.File()})
	defer outside.Close()
	wantFailure(t, func() { outside.StopNode(1) }, "leave Config.File empty")

	cluster.Close()
	wantFailure(t, func() { cluster.NewAccount("Bob") }, "is closed")
	if _, err := os.Stat(cluster.File()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the cluster's files after Close: got %v, want them removed", err)
	}
}
