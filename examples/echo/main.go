// Command echo is a bot that repeats what contacts write. Its argument is the directory of a profile.
package main

import (
	"context"
	"log"
	"os"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: echo DIR/profiles/NAME")
	}
	log.Fatal(bot.Serve(context.Background(), client.Config{Dir: os.Args[1]}, "echo",
		func(_ context.Context, m client.Message) (string, error) { return m.Text, nil }))
}
