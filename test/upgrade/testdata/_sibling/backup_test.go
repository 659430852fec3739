package story

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter"
)

// The earlier release does not know of the copy of the backup's record.
func TestEarlierReleaseDeletesTheCopyWithTheAccount(t *testing.T) {
	var id ident.NodeID
	var storage onionrouter.Storage
	keep := func(node ident.NodeID, end onionrouter.Storage) onionrouter.Storage {
		id, storage = node, end
		return end
	}
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Storage: keep}, func(t *testing.T, w *swarmtest.World) {
		alice, _ := newContacts(t, w)
		must(t, alice.Backup().TurnOn(t.Context()))
		laptop, _ := link(t, w, alice.Client)
		run(t, laptop)
		alice.stop()
		keys, err := hostile.StealKeys(alice.cfg.Dir)
		must(t, err)
		wantCopies := func(key account.Signer, want int) {
			t.Helper()
			r := envelope.Request{Mailbox: keys.Mailbox(), Authority: key.Public(),
				Ops: []envelope.Op{envelope.Retrieve{Namespaces: []envelope.Namespace{account.BackupCopies}}}}
			signed := account.SignRequest(key, envelope.LabelRequest, id, [32]byte{}, unixms.Of(time.Now()), r.Encode())
			resp, err := envelope.DecodeResponse(storage.Do(t.Context(), [32]byte{}, signed.Encode()))
			must(t, err)
			must(t, resp.Err())
			if got := len(resp.Results[0].Envelopes); got != want {
				t.Errorf("got %d copies of the record, want %d", got, want)
			}
		}
		authority, _ := keys.Authority()
		wantCopies(authority, 1)

		_, err = laptop.DeleteAccount(t.Context(), alice.phrase)
		must(t, err)
		entropy, err := phrase.Decode(alice.phrase)
		must(t, err)
		wantCopies(account.NewRoot(entropy).LastAuthority(), 0)
	})
}
