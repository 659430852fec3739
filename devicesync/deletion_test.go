package devicesync

import (
	"bytes"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func FuzzUnpackDeletion(f *testing.F) {
	want := Deletion{Conversation: ident.PeerKey{1}, Author: ident.AccountID{2}, Message: ident.MessageID{3}, At: 4,
		ID: ident.MessageID{5}}
	if got, ok := UnpackDeletion(want.Pack()); !ok || got != want {
		f.Errorf("got %+v, %v, want %+v", got, ok, want)
	}
	f.Add(want.Pack())
	f.Add(want.Pack()[1:])
	f.Add(append(want.Pack(), 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if d, ok := UnpackDeletion(b); ok && !bytes.Equal(d.Pack(), b) {
			t.Errorf("got %x, want %x", d.Pack(), b)
		}
	})
}
