//go:build unix

package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestCrashDuringTheCopyCheckCausesNoLockout kills a device before and after each of its requests and
// writes that look for copies.
func TestCrashDuringTheCopyCheckCausesNoLockout(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		alice := createTapped(t, m, "Alice", net)
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		for n := range 8 {
			writes := 0
			alice = alice.reopen(t)
			alice.SetStoreHook(func(string) error {
				if writes++; writes > n {
					return errLost
				}
				return nil
			})
			alice.killed = true
			_, _ = alice.Send(patient(t), bob.id(), client.Outgoing{Text: fmt.Sprint("write ", n)})
			time.Sleep(time.Second)
			alice = alice.reopen(t)
			must(t, alice.stored(t, bob, fmt.Sprint("after write ", n)))
		}
		// The token is stored, and nobody hears of it.
		alice.stop()
		lost := 0
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Vault && len(put.Body) == 32 {
				lost++
				return errLost
			}
			return nil
		})
		alice = alice.reopen(t)
		alice.send(t, bob.id(), "unheard")
		time.Sleep(time.Minute)
		alice.kill(t)
		net.tap(nil)
		alice = alice.reopen(t)
		must(t, alice.stored(t, bob, "heard"))
		must(t, bob.SyncToHeads(patient(t)))
		if lost == 0 || !bob.allTexts(t)["unheard"] {
			t.Errorf("lost %d answers; Bob has %v", lost, bob.allTexts(t))
		}
	})
}

// slowly is a network whose answers about tokens of devices take a second.
type slowly struct{ client.Network }

func (n slowly) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if r, bad := envelope.DecodeRequest(b); bad == nil {
		if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Vault && len(put.Body) == 32 {
			time.Sleep(time.Second)
		}
	}
	return resp, path, err
}

// TestCopyLearnsLateThatItWasTheDevice: by then the first one has taken its place back.
func TestCopyLearnsLateThatItWasTheDevice(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		must(t, alice.Idle(patient(t)))
		first := alice.cfg
		alice.cfg.SetNetwork(func(inner client.Network) client.Network { return slowly{inner} })
		second := start(t, alice.copyProfile(t))
		alice.cfg = first
		if err := second.stored(t, bob, "from the copy"); !errors.Is(err, fault.Denied) {
			t.Errorf("the copy: got %v, want denied", err)
		}
		must(t, alice.stored(t, bob, "the first again"))
	})
}

// forgetful is a node that acknowledges the tokens of devices and does not store them.
type forgetful struct {
	client.Network
	forgets *atomic.Int32
}

func (n forgetful) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if r, err := envelope.DecodeRequest(b); err == nil && n.forgets.Load() > 0 {
		if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Vault && len(put.Body) == 32 {
			n.forgets.Add(-1)
			lie := []envelope.Result{{Seq: 1 << 40}, {Seq: 1<<40 + 1}}
			return &envelope.Response{Results: lie}, ident.Path{}, nil
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestNodeThatDropsTokensCausesNoLockout(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var forgets atomic.Int32
		cfg := config(t, m, "Alice-1")
		cfg.SetNetwork(func(inner client.Network) client.Network { return forgetful{inner, &forgets} })
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		forgets.Store(4)
		for i := range 16 {
			alice = alice.reopen(t)
			must(t, alice.stored(t, bob, fmt.Sprint(i)))
		}
		if forgets.Load() != 0 {
			t.Errorf("%d lies are left, want none", forgets.Load())
		}
	})
}
