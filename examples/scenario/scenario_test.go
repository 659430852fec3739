// This is a multi-device scenario of your own: copy it into any module that requires Starling.
//
//	go test ./examples/scenario
//	go test ./examples/scenario -cluster "$PWD/deploy/compose/out/cluster.json"
package scenario_test

import (
	"flag"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

var clusterFile = flag.String("cluster", "", "the cluster `file` of a running cluster; by default one is started")

func TestLaptopCatchesUp(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a cluster")
	}
	ctx := t.Context()
	cluster := starlingtest.NewCluster(t, starlingtest.Config{File: *clusterFile})
	phone := cluster.NewAccount("Alice")
	laptop := phone.Link("laptop")
	bob := cluster.NewAccount("Bob")
	aliceID, bobID := phone.Account().ID, bob.Account().ID
	if _, err := phone.AddContact(ctx, bobID, "bob"); err != nil {
		t.Fatal(err)
	}
	cluster.Sync()

	// The laptop is closed, and the node that leads Alice's mailbox dies.
	laptop.Stop()
	if *clusterFile == "" {
		cluster.StopNode(cluster.Leader(aliceID))
	}
	if _, err := bob.Send(ctx, aliceID, client.Outgoing{Text: "lunch?"}); err != nil {
		t.Fatal(err)
	}
	question := phone.WaitMessage("lunch?")
	if _, err := phone.Message(question.Ref()).React(ctx, "👍"); err != nil {
		t.Fatal(err)
	}
	// A device that is off still takes changes.
	if err := laptop.Contact(bobID).SetNick(ctx, "Bobby"); err != nil {
		t.Fatal(err)
	}

	laptop.Start()
	cluster.Sync() // fails with a list of the differences unless phone and laptop agree

	if got := laptop.WaitMessage("lunch?"); len(got.Reactions) != 1 {
		t.Errorf("reactions on the laptop: got %v, want the phone's", got.Reactions)
	}
	if got, err := phone.Contact(bobID).Get(ctx); err != nil || got.Nick != "Bobby" {
		t.Errorf("nickname on the phone: got %q, %v, want the laptop's", got.Nick, err)
	}
}
