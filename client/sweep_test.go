package client_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// TestSweepLeavesAGenerationThatBegins has a device join while another one clears the mailbox after a
// removal: the new device still has to find its part in the generation.
func TestSweepLeavesAGenerationThatBegins(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		held := func() (n int) {
			for _, ns := range []envelope.Namespace{envelope.Devices, envelope.Days} {
				n += len(m.Held(mailboxOf(t, m, alice.id()), ns))
			}
			return n
		}
		var before int
		must(t, alice.SweepWhile(patient(t), func() {
			link(t, m, alice, words, "phone")
			before = held()
		}))
		if after := held(); after != before {
			t.Errorf("%d of %d envelopes are left, want all", after, before)
		}
	})
}

// pausing is a network that calls before with each operation of each request.
type pausing struct {
	client.Network
	before func(context.Context, envelope.Op)
}

func (n pausing) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if r, err := envelope.DecodeRequest(request); err == nil {
		for _, op := range r.Ops {
			n.before(ctx, op)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, ident.Path{}, err
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func storesManifest(op envelope.Op) bool {
	put, ok := op.(envelope.Store)
	return ok && put.Namespace == envelope.Vault && put.Key == devicesync.ManifestKey()
}

// After a removal, all remaining devices write a snapshot under the new data key, and one of them sweeps first.
func TestSweepLeavesASiblingsSnapshot(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		phone := link(t, m, alice, words, "phone")
		tablet := link(t, m, alice, words, "tablet")
		must(t, alice.InflateDocuments()) // a sole part is stored with its manifest
		time.Sleep(time.Minute)
		tablet.stop()

		staged, swept := make(chan struct{}), make(chan struct{})
		noteStaged, noteSwept := sync.OnceFunc(func() { close(staged) }), sync.OnceFunc(func() { close(swept) })
		await := func(ctx context.Context, event <-chan struct{}) {
			select {
			case <-event:
			case <-ctx.Done():
			}
		}
		restart := func(d *device, before func(context.Context, envelope.Op)) *device {
			d.stop()
			d.cfg.SetNetwork(func(n client.Network) client.Network { return pausing{n, before} })
			return start(t, d.cfg)
		}
		phone = restart(phone, func(ctx context.Context, op envelope.Op) {
			if storesManifest(op) {
				noteStaged()
				await(ctx, swept)
			}
		})
		alice = restart(alice, func(ctx context.Context, op envelope.Op) {
			if read, ok := op.(envelope.Retrieve); ok && slices.Contains(read.Namespaces, envelope.Vault) {
				await(ctx, staged)
			}
			if storesManifest(op) {
				noteSwept()
				<-ctx.Done()
			}
		})
		must(t, alice.Device(tablet.Account().Device).Revoke(patient(t)))
		<-swept
		time.Sleep(time.Second)
		alice.stop()
		phone.stop()

		if got := recovered(t, m, words, "new").Account().Name; got != "Alice" {
			t.Errorf("recovered name: got %q, want Alice", got)
		}
	})
}
