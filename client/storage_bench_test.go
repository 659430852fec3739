package client_test

import (
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
)

// BenchmarkManyFiles measures a profile with 10,000 small files, four to a message.
func BenchmarkManyFiles(b *testing.B) {
	cfg := config(b, mailboxes{clustertest.New()}, "Alice")
	c, _, err := client.Create(b.Context(), cfg, "Alice")
	must(b, err)
	var refs []client.Ref
	for i := range 2_500 {
		var files []client.File
		for j := range 4 {
			files = append(files, lost{fmt.Sprint(i, ".", j), 10}.file())
		}
		sent, err := c.Send(b.Context(), c.Account().ID, client.Outgoing{Files: files})
		must(b, err)
		refs = append(refs, client.Ref{Author: c.Account().ID, ID: sent.ID})
	}
	defer c.Close()
	b.Run("storage", func(b *testing.B) {
		for b.Loop() {
			if s, err := c.Storage(b.Context()); err != nil || len(s.Conversations) != 1 {
				b.Fatalf("got %+v, %v, want one conversation", s, err)
			}
		}
	})
	b.Run("delete", func(b *testing.B) {
		for b.Loop() {
			_, err := c.Message(refs[0]).Delete(b.Context())
			must(b, err)
			must(b, c.PurgeFiles())
			refs = refs[1:]
		}
	})
}
