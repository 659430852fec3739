package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

// A stranger's first message is a request until the recipient accepts it or answers.
func ExampleClient_Requests() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")
	id, err := alice.ResolvePeer(ctx, bob.Account().Link)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := alice.Send(ctx, id, client.Outgoing{Text: "we met on Friday"}); err != nil {
		log.Fatal(err)
	}
	cluster.Sync()

	requests, err := bob.Requests(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range requests {
		fmt.Printf("%s: %s\n", r.Contact.Name, r.Last.Text)
		contact, err := bob.Contact(r.Contact.ID).Accept(ctx)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("approved:", contact.Approved)
	}
	// Output:
	// Alice: we met on Friday
	// approved: true
}

// Alice makes a group and invites Bob, who accepts.
func ExampleClient_CreateGroup() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")

	g, err := alice.CreateGroup(ctx, client.GroupInfo{Name: new("climbers")}, client.GroupShared)
	if err != nil {
		log.Fatal(err)
	}
	if err := alice.Group(g.ID).Add(ctx, 0, bob.Account().ID); err != nil { // with 0 days of earlier messages
		log.Fatal(err)
	}
	cluster.Sync()

	group := bob.Group(g.ID)
	if err := group.Accept(ctx); err != nil {
		log.Fatal(err)
	}
	g, err = group.Wait(ctx, func(g client.Group) bool { return g.Status == client.GroupJoined })
	if err != nil {
		log.Fatal(err)
	}
	if _, err := bob.Send(ctx, g.ID, client.Outgoing{Text: "hello all"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(alice.WaitMessage("hello all").FromName, "wrote in", g.Name)
	// Output: Bob wrote in climbers
}
