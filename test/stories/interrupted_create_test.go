package stories

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A fuse cuts all connections of a device at one of its writes.
type fuse struct {
	mu     sync.Mutex
	writes int    // until it blows
	blow   func() // called once
}

type fusedConn struct {
	net.Conn
	*fuse
}

func (c fusedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	c.writes--
	left := c.writes
	if left == 0 {
		c.blow()
	}
	c.mu.Unlock()
	if left <= 0 {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(b)
}

// createUntil creates an account until its nth write to the network. It returns the profile as a kill at that moment
// would leave it, and the one that the failed call leaves. Both are "" if the call has fewer writes.
func createUntil(t *testing.T, cfg client.Config, n int) (killed, failed string) {
	ctx, cancel := context.WithCancel(patient(t))
	defer cancel()
	f := &fuse{writes: n, blow: func() {
		killed = t.TempDir()
		// Connections write from their own goroutines, so Create may be writing the profile.
		files, err := snapshot(os.DirFS(cfg.Dir))
		if err == nil {
			err = os.CopyFS(killed, files)
		}
		if err != nil {
			t.Error(err)
		}
		cancel()
	}}
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return fusedConn{conn, f}, nil
	}
	c, _, err := client.Create(ctx, cfg, "first try")
	f.mu.Lock()
	f.blow = func() {} // closing connections can still write after the test has removed the profile
	f.mu.Unlock()
	if err == nil {
		must(t, "close", c.Close())
		return "", ""
	}
	if killed == "" {
		t.Fatalf("create: %v", err)
	}
	return killed, cfg.Dir
}

func TestInterruptedCreationKeepsItsInvitation(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		must(t, "allow invitations", w.SetLimit(t.Context(), "user-invites", 1))
		alice := invited(t, w, "alice")
		for round := 1; ; round++ {
			invitation, err := alice.Invite(patient(t), client.InviteOptions{})
			must(t, "invite", err)
			cfg := config(t, w, "bob")
			cfg.Invitation = invitation.Link
			killed, failed := createUntil(t, cfg, 3*round)
			if killed == "" {
				if round < 4 {
					t.Errorf("creation was interrupted at only %d points", round-1)
				}
				return
			}
			cfg.Dir = []string{killed, failed}[round%2]
			if round == 3 {
				time.Sleep(2 * time.Hour) // too late to return an invitation
			}
			if err := cfg.CheckAdmission(patient(t)); errors.Is(err, client.ErrNotAdmitted) {
				t.Errorf("round %d: the first screen would say: %v", round, err)
			}
			keep := round%3 == 0
			c, words, err := client.CreateWith(patient(t), cfg, client.CreateOptions{Name: "Bob", KeepPhrase: keep})
			must(t, "create again", err)
			if kept, _ := c.KeptPhrase(); (kept == words) != keep || c.Account().Name != "Bob" {
				t.Errorf("round %d: got the name %q and the kept phrase %q", round, c.Account().Name, kept)
			}
			bob := &device{Client: c, cfg: cfg, words: words}
			bob.run(t)
			talk(t, bob, alice, "hello "+bob.id().String())
			talk(t, alice, bob, "welcome")
			bob.stop()
		}
	})
}
