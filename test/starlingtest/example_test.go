package starlingtest_test

import (
	"context"
	"fmt"
	"log"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

// Outside a test, pass nil and close the cluster.
func Example() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	phone := cluster.NewAccount("Alice")
	laptop := phone.Link("laptop")
	bob := cluster.NewAccount("Bob")

	if _, err := bob.Send(context.Background(), phone.Account().ID, client.Outgoing{Text: "hello"}); err != nil {
		log.Fatal(err)
	}
	cluster.Sync()
	fmt.Println(laptop.WaitMessage("hello").FromName)
	// Output: Bob
}
