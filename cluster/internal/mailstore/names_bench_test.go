package mailstore_test

import (
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// BenchmarkNameLookup measures a replica's work for the lookup of a username.
func BenchmarkNameLookup(b *testing.B) {
	for _, count := range []int{100, 100_000} {
		b.Run(fmt.Sprint(count, " names"), func(b *testing.B) {
			s := open(b, b.TempDir())
			stamp := statemachine.Stamp{Time: storetest.Epoch, Clock: storetest.Epoch}
			commands := [][]byte{statemachine.EncodeCommand(
				&statemachine.Config{Stamp: stamp, Number: 1, Names: true, Slots: statemachine.AllSlots()})}
			mailboxes := make([]ident.MailboxID, count)
			for i := range mailboxes {
				key := ed25519.NewKeyFromSeed(binary.BigEndian.AppendUint64(make([]byte, 24), uint64(i)))
				public := [32]byte(key[32:])
				mailboxes[i] = envelope.NameMailbox(public)
				r := envelope.Request{Mailbox: mailboxes[i], Authority: public, Ops: []envelope.Op{
					envelope.SetAuthority{Change: envelope.Genesis, Key: public},
					envelope.Store{Namespace: envelope.Name, TTL: 3600, IfHead: new(envelope.Seq),
						Body: make([]byte, 215)}}}
				signed := storetest.Signer(envelope.LabelRequest, key)(ident.NodeID{}, [32]byte{}, stamp.Time,
					r.Encode())
				commands = append(commands, statemachine.EncodeCommand(
					&statemachine.Request{Stamp: stamp, Ingress: statemachine.Ingress{Signed: signed}}))
				if i%100 == 99 {
					s.ApplyBatch([]mailstore.Batch{{Index: uint64(i/100 + 1), Term: 1, Commands: commands}})
					commands = nil
				}
			}
			ops := []envelope.Op{envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Name}}}
			for i := 0; b.Loop(); i++ {
				resp, _ := s.Read(statemachine.Ingress{}, &envelope.Request{Mailbox: mailboxes[i%count],
					Ops: ops})
				if resp.Err() != nil || len(resp.Results[0].Envelopes) != 1 {
					b.Fatalf("got %+v, want one record", resp)
				}
			}
		})
	}
}
