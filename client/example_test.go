package client_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

// Send returns once the message is in the outbox, and Wait follows it from there.
func ExampleClient_Send() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")

	sent, err := alice.Send(ctx, bob.Account().ID, client.Outgoing{Text: "hello"})
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := alice.Wait(ctx, sent.ID, client.StateStored)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(receipt.State)
	fmt.Println(bob.WaitMessage("hello").FromName)
	// Output:
	// stored
	// Alice
}

// A subscription has the events from the moment when it was made.
func ExampleClient_Events() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")

	events := bob.Events()
	defer events.Close()
	if _, err := alice.Send(ctx, bob.Account().ID, client.Outgoing{Text: "hello"}); err != nil {
		log.Fatal(err)
	}
	for {
		e, err := events.Next(ctx)
		if err != nil {
			log.Fatal(err)
		}
		if e.Kind == client.EventMessage && !e.Message.Mine {
			fmt.Printf("%s: %s\n", e.Message.FromName, e.Message.Text)
			return
		}
	}
	// Output: Alice: hello
}

// A bot answers each message once, even if it is killed in between: an event that was not acknowledged comes again, and a
// message whose ID was sent before is not sent again.
func ExampleConsumer() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bot := cluster.NewAccount("Alice"), cluster.NewAccount("Echo")

	consumer := bot.Consumer("echo")
	if _, err := consumer.Read(ctx, client.Page{}); err != nil { // the first call creates it at the end of the log
		log.Fatal(err)
	}
	if _, err := alice.Send(ctx, bot.Account().ID, client.Outgoing{Text: "hello"}); err != nil {
		log.Fatal(err)
	}
	for answered := false; !answered; { // a real bot goes on
		events, err := consumer.Read(ctx, client.Page{Wait: time.Minute})
		if err != nil {
			log.Fatal(err)
		}
		for _, e := range events {
			if m := e.Message; e.Kind == client.EventMessage && !m.Mine && m.Notice == nil && !m.Automatic {
				peer, err := client.ParsePeer(m.Conversation)
				if err != nil {
					log.Fatal(err)
				}
				answer := client.Outgoing{ID: m.ID, Text: "you said " + m.Text, Automatic: true}
				answer.ID[0] ^= 1 // an ID of its own, the same at every try
				if _, err := bot.Send(ctx, peer, answer); err != nil {
					log.Fatal(err)
				}
				answered = true
			}
			if err := consumer.Ack(ctx, e.Seq); err != nil {
				log.Fatal(err)
			}
		}
	}
	fmt.Println(alice.WaitMessage("you said hello").FromName)
	// Output: Echo
}

// An app lists the conversations, shows the end of one, and marks it as read.
func ExampleClient_Messages() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")
	if _, err := bob.AddContact(ctx, alice.Account().ID, ""); err != nil {
		log.Fatal(err)
	}
	for _, text := range []string{"one", "two", "three"} {
		if _, err := alice.Send(ctx, bob.Account().ID, client.Outgoing{Text: text}); err != nil {
			log.Fatal(err)
		}
	}
	cluster.Sync()

	chats, err := bob.Conversations(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(chats[0].Name, "has", chats[0].Unread, "unread")
	messages, err := bob.Messages(ctx, client.Filter{Conversation: chats[0].ID, Newest: true, Limit: 2})
	if err != nil {
		log.Fatal(err)
	}
	for _, m := range messages {
		fmt.Println(m.Text)
	}
	n, err := bob.Conversation(alice.Account().ID).MarkRead(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(n, "marked as read")
	// Output:
	// Alice has 3 unread
	// two
	// three
	// 3 marked as read
}

// Bob reacts to a message, and Alice corrects it.
func ExampleMessageHandle() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")
	if _, err := alice.Send(ctx, bob.Account().ID, client.Outgoing{Text: "lunch at 12?"}); err != nil {
		log.Fatal(err)
	}
	m := bob.WaitMessage("lunch at 12?")

	if _, err := bob.Message(m.Ref()).React(ctx, "👍"); err != nil {
		log.Fatal(err)
	}
	if _, err := alice.Message(m.Ref()).Edit(ctx, "lunch at 1?"); err != nil {
		log.Fatal(err)
	}
	cluster.Sync()
	m = bob.WaitMessage("lunch at 1?")
	fmt.Println(m.Text, m.Edited, m.Reactions[0].Emoji)
	// Output: lunch at 1? true 👍
}

// A file is encrypted and uploaded before its message is sent, and downloaded as it is read.
func ExampleClient_OpenAttachment() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	alice, bob := cluster.NewAccount("Alice"), cluster.NewAccount("Bob")

	file := client.File{Name: "list.txt", Data: strings.NewReader("milk, eggs")}
	if _, err := alice.Send(ctx, bob.Account().ID, client.Outgoing{Text: "the list", Files: []client.File{file}}); err != nil {
		log.Fatal(err)
	}

	attachment := bob.WaitMessage("the list").Attachments[0]
	r, err := bob.OpenAttachment(ctx, attachment)
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()
	contents, err := io.ReadAll(r)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: %s\n", attachment.Name, contents)
	// Output: list.txt: milk, eggs
}
