// Command answering-machine answers calls from contacts, plays a greeting, and records up to two minutes of
// what they say into the current directory. Its arguments are the directory of a profile and the greeting, as
// Ogg Opus or WAV.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/callio"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: answering-machine DIR/profiles/NAME GREETING")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, profile, greetingFile string) error {
	greeting, err := os.ReadFile(greetingFile)
	if err != nil {
		return err
	}
	if _, err := callio.Open(bytes.NewReader(greeting)); err != nil {
		return fmt.Errorf("%s: %w", greetingFile, err)
	}
	c, err := client.Open(client.Config{Dir: profile})
	if err != nil {
		return err
	}
	defer c.Close()
	go func() {
		for {
			incoming, err := c.IncomingCall(ctx)
			if err != nil {
				return
			}
			if err := answer(ctx, incoming, greeting); err != nil {
				log.Print(err)
			}
		}
	}()
	return c.Run(ctx)
}

func answer(ctx context.Context, c *client.Call, greeting []byte) error {
	if err := c.Answer(call.Options{}); err != nil {
		return err
	}
	defer c.Hangup()
	in, err := callio.Open(bytes.NewReader(greeting))
	if err != nil {
		return err
	}
	if err := c.WaitActive(ctx); err != nil {
		return err
	}
	info := c.Info()
	name := fmt.Sprintf("%s-%s.ogg", info.StartedAt.Format("20060102-150405"), info.Peer.Short())
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	log.Print("recording ", name)
	ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
	defer stop()
	go in.Play(ctx, c) // callers do not always wait for the end of the greeting
	return errors.Join(callio.RecordOgg(ctx, c, file), file.Close())
}
