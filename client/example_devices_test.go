package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

// A program makes its account at the first start, and opens the profile afterwards.
func ExampleCreate() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	cfg := newConfig(cluster.File())
	defer os.RemoveAll(cfg.Dir)

	for range 2 {
		c, err := client.Open(cfg)
		if errors.Is(err, client.ErrNotFound) {
			var phrase string
			c, phrase, err = client.Create(ctx, cfg, "Alice")
			fmt.Println("write down these", len(strings.Fields(phrase)), "words")
		}
		if err != nil {
			log.Fatal(err)
		}
		stop := runClient(c)
		if err := c.WaitOnline(ctx); err != nil {
			log.Fatal(err)
		}
		fmt.Println(c.Account().Name, "is online")
		stop()
	}
	// Output:
	// write down these 24 words
	// Alice is online
	// Alice is online
}

// A laptop shows an invitation, usually as a QR code, and the phone accepts it.
func ExampleJoin() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	phone := cluster.NewAccount("Alice")
	if _, err := phone.Send(ctx, phone.Account().ID, client.Outgoing{Text: "a note to self"}); err != nil {
		log.Fatal(err)
	}
	cfg := newConfig(cluster.File())
	defer os.RemoveAll(cfg.Dir)

	invitations := make(chan string, 1)
	var onPhone sync.WaitGroup
	onPhone.Go(func() {
		if _, err := phone.LinkDevice(ctx, <-invitations); err != nil {
			log.Fatal(err)
		}
	})
	laptop, err := client.Join(ctx, cfg, client.JoinOptions{
		OnInvite: func(invitation string, _ client.DeviceID) { invitations <- invitation },
	})
	if err != nil {
		log.Fatal(err)
	}
	stop := runClient(laptop)
	defer stop()
	onPhone.Wait()

	// The earlier messages follow in the background.
	if err := phone.WaitHistoriesSent(ctx); err != nil {
		log.Fatal(err)
	}
	if err := laptop.SyncToHeads(ctx); err != nil {
		log.Fatal(err)
	}
	if err := laptop.WaitHistories(ctx); err != nil {
		log.Fatal(err)
	}
	messages, err := laptop.Messages(ctx, client.Filter{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: %s\n", laptop.Account().Name, messages[0].Text)
	// Output: Alice: a note to self
}

// The recovery phrase brings an account back after its only device is lost.
func ExampleRestore() {
	cluster := starlingtest.NewCluster(nil, starlingtest.Config{Nodes: 3})
	defer cluster.Close()
	ctx := context.Background()
	lostCfg, cfg := newConfig(cluster.File()), newConfig(cluster.File())
	defer os.RemoveAll(lostCfg.Dir)
	defer os.RemoveAll(cfg.Dir)
	lost, phrase, err := client.Create(ctx, lostCfg, "Alice")
	if err != nil {
		log.Fatal(err)
	}
	id := lost.Account().ID
	if err := lost.Close(); err != nil {
		log.Fatal(err)
	}

	c, recovered, err := client.Restore(ctx, cfg, phrase, client.RestoreOptions{NoWait: true})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	fmt.Println(c.Account().Name, "recovered:", recovered, "same ID:", c.Account().ID == id)
	// Output: Alice recovered: true same ID: true
}

// newConfig returns the configuration of a new profile in a temporary directory.
func newConfig(clusterFile string) client.Config {
	text, err := os.ReadFile(clusterFile)
	if err != nil {
		log.Fatal(err)
	}
	cluster, err := client.ParseClusterFile(text)
	if err != nil {
		log.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "profile")
	if err != nil {
		log.Fatal(err)
	}
	return client.Config{Dir: dir, Cluster: cluster}
}

// runClient runs c in the background. stop ends Run, and then closes c.
func runClient(c *client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	return func() {
		cancel()
		if err := errors.Join(<-done, c.Close()); err != nil {
			log.Fatal(err)
		}
	}
}
