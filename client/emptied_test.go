package client_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// emptied is a network whose nodes, while it is on, push the envelopes that an account's devices share without
// their bodies, or skip them.
type emptied struct {
	client.Network
	on   *atomic.Bool
	skip bool
}

func (n emptied) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if n.on.Load() && e.Namespace == envelope.Sync {
			if n.skip {
				return nil
			}
			e.Body = nil
		}
		return handle(e)
	})
}

// Another replica disagrees with the push, so the device reads its mailbox and the snapshot again.
func TestChangeThatWasPushedEmptyIsInTheSnapshot(t *testing.T) {
	testMissedChange(t, emptied{}, 5*time.Minute)
}

// A subscription that lags never sees a delta that a snapshot has replaced. The hourly upkeep reads the snapshot.
func TestChangeThatWasNeverPushedIsInTheSnapshot(t *testing.T) {
	testMissedChange(t, emptied{skip: true}, time.Hour)
}

// testMissedChange requires that a device learns of a change that net withholds and a snapshot then replaces.
func testMissedChange(t *testing.T, net emptied, within time.Duration) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		bob, _ := create(t, m, "Bob")
		cfg := config(t, m, "alice-1")
		net.on = new(atomic.Bool)
		cfg.SetNetwork(func(inner client.Network) client.Network {
			net.Network = inner
			return net
		})
		alice, words := createWith(t, cfg, "Alice")
		_, err := alice.AddContact(patient(t), bob.id(), "bob")
		must(t, err)
		other := link(t, m, alice, words, "alice-2")
		must(t, other.Idle(patient(t)))
		time.Sleep(10 * time.Minute) // the devices have finished comparing their conversations
		net.on.Store(true)
		must(t, other.Contact(bob.id()).SetNick(patient(t), "bobby"))
		must(t, other.Idle(patient(t)))
		synctest.Wait()
		net.on.Store(false)

		// Snapshots are enabled only now, or one could delete the delta before it is pushed.
		other.stop()
		other.cfg.SnapshotEvery(1)
		other = start(t, other.cfg)
		must(t, other.Round(patient(t)))
		if !other.HasSnapshot() || alice.contact(t, bob.id()).Nick != "bob" {
			t.Fatal("no snapshot was written, or the first device had the change before it")
		}
		time.Sleep(within)
		if got := alice.contact(t, bob.id()).Nick; got != "bobby" {
			t.Errorf("the first device calls Bob %q, want bobby", got)
		}
	})
}

// beforeDeltas is a network that calls f before it first reads the changes of the documents. All such reads wait for it.
type beforeDeltas struct {
	client.Network
	f      func()
	called atomic.Bool
	done   chan struct{}
}

func (n *beforeDeltas) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if r, err := envelope.DecodeRequest(b); err == nil {
		if read, ok := r.Ops[0].(envelope.Retrieve); ok && slices.Equal(read.Namespaces, []envelope.Namespace{envelope.Sync}) {
			if !n.called.Swap(true) {
				n.f()
				close(n.done)
			}
			<-n.done
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

// The new device looks for a snapshot before another one replaces the changes by it, and for the changes afterwards.
func TestDeviceThatJoinsDuringASnapshotHasTheDocuments(t *testing.T) {
	for _, how := range []string{"invitation", "phrase"} {
		t.Run(how, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				bob, _ := create(t, m, "Bob")
				alice, words := create(t, m, "Alice")
				_, err := alice.AddContact(patient(t), bob.id(), "bobby")
				must(t, err)
				must(t, alice.Idle(patient(t)))
				cfg := config(t, m, "new")
				cfg.SetNetwork(func(inner client.Network) client.Network {
					return &beforeDeltas{Network: inner, done: make(chan struct{}), f: func() {
						time.Sleep(time.Second)
						if err := alice.WriteSnapshot(patient(t)); err != nil {
							t.Errorf("write snapshot: %v", err)
						}
					}}
				})

				var admitting sync.WaitGroup
				admit := func(by func(context.Context, string) (client.Device, error)) func(string, ident.DeviceID) {
					return func(text string, _ ident.DeviceID) {
						admitting.Go(func() {
							time.Sleep(time.Second) // Alice receives the request
							if _, err := by(patient(t), text); err != nil {
								t.Errorf("admit the device: %v", err)
							}
						})
					}
				}
				var c *client.Client
				if how == "invitation" {
					c, err = client.Join(patient(t), cfg, client.JoinOptions{OnInvite: admit(alice.LinkDevice)})
				} else {
					c, _, err = client.Restore(patient(t), cfg, words, client.RestoreOptions{OnPending: admit(alice.ApproveDevice)})
				}
				admitting.Wait()
				must(t, err)
				defer c.Close()
				if !alice.HasSnapshot() {
					t.Fatal("no snapshot was written")
				}
				if got := (&device{Client: c}).contact(t, bob.id()).Nick; got != "bobby" {
					t.Errorf("before it runs, the new device calls Bob %q, want bobby", got)
				}
			})
		})
	}
}

// laggingManifest is a network whose replica has not applied the new snapshot when it is first asked for the manifest.
type laggingManifest struct {
	*beforeDeltas
	old    atomic.Pointer[envelope.Response]
	lagged atomic.Bool
}

func (n *laggingManifest) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.beforeDeltas.Do(ctx, purpose, m, b, sign)
	manifest := envelope.RetrieveKey{Namespace: envelope.Vault, Key: devicesync.ManifestKey()}
	if r, _ := envelope.DecodeRequest(b); err != nil || len(r.Ops) != 1 || r.Ops[0] != envelope.Op(manifest) {
		return resp, path, err
	}
	select {
	case <-n.done:
		if !n.lagged.Swap(true) {
			resp.Results = n.old.Load().Results
		}
	default:
		n.old.Store(resp)
	}
	return resp, path, nil
}

func TestLaggingReplicaHidesNoSnapshotFromAJoiningDevice(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		bob, _ := create(t, m, "Bob")
		alice, _ := create(t, m, "Alice")
		must(t, alice.Idle(patient(t)))
		must(t, alice.WriteSnapshot(patient(t)))
		_, err := alice.AddContact(patient(t), bob.id(), "bobby")
		must(t, err)
		must(t, alice.Idle(patient(t)))
		net := &laggingManifest{beforeDeltas: &beforeDeltas{done: make(chan struct{}), f: func() {
			time.Sleep(time.Second)
			if err := alice.WriteSnapshot(patient(t)); err != nil {
				t.Errorf("write snapshot: %v", err)
			}
		}}}
		cfg := config(t, m, "new")
		cfg.SetNetwork(func(inner client.Network) client.Network {
			net.Network = inner
			return net
		})

		var admitting sync.WaitGroup
		c, err := client.Join(patient(t), cfg, client.JoinOptions{OnInvite: func(text string, _ ident.DeviceID) {
			admitting.Go(func() {
				if _, err := alice.LinkDevice(patient(t), text); err != nil {
					t.Errorf("link the device: %v", err)
				}
			})
		}})
		admitting.Wait()
		must(t, err)
		defer c.Close()
		if !net.lagged.Load() {
			t.Fatal("no replica lagged")
		}
		if got := (&device{Client: c}).contact(t, bob.id()).Nick; got != "bobby" {
			t.Errorf("before it runs, the new device calls Bob %q, want bobby", got)
		}
	})
}
