package circuit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// clientOfMovedMailbox returns a client, a mailbox that has moved to another swarm without its knowledge, and the
// new directory.
func clientOfMovedMailbox(t *testing.T) (*Network, ident.MailboxID, *directory.Directory) {
	c := startCluster(t, 6, []int{0, 1, 2}, []int{3, 4, 5})
	m := c.mailboxIn(1, 1)
	n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
	if err := n.Prepare(within(t), "send", m); err != nil {
		t.Fatal(err)
	}
	// The slots of the second swarm move to the first.
	c.publish(func(d *directory.Directory) {
		d.Slots = []directory.SlotRange{{First: 0, Last: ident.SlotCount - 1, Swarm: 1, Config: 2}}
		d.Swarms = d.Swarms[:1]
	})
	d, _ := c.Current()
	c.boxes.answer = func(node ident.NodeID, _ *envelope.Request) *envelope.Response {
		if slices.Contains(d.Swarms[0].Replicas, node) {
			return nil
		}
		return &envelope.Response{Failed: 0,
			Results: []envelope.Result{{Err: &fault.Error{Kind: fault.WrongSwarm, Version: d.Version}}}}
	}
	return n, m, d
}

func TestWrongSwarmFetchesANewerDirectory(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		n, m, d := clientOfMovedMailbox(t)
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
			t.Fatal(err)
		}
		if got := n.Directory().Version; got != d.Version {
			t.Errorf("directory version %d, want %d", got, d.Version)
		}
	})
}

// TestNodesThatForgotTheKeysOfADirectoryAreReached: nodes refuse keys that they do not have without a word.
func TestNodesThatForgotTheKeysOfADirectoryAreReached(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		for _, node := range c.nodes {
			c.crash(node)
			if err := os.RemoveAll(filepath.Join(node.dir, "onion")); err != nil {
				t.Fatal(err)
			}
			c.start(node)
		}
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		for known := false; !known; {
			// the directory with the old keys; asking for it by Do would fetch once more
			n.mu.Lock()
			v, fresh := n.view, n.fresh
			n.mu.Unlock()
			if known = v != nil; !known {
				<-fresh
			}
		}
		c.publish(nil)
		m := c.mailboxIn(1, 1)
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
			t.Errorf("request after the nodes published new keys: %v", err)
		}
	})
}

func TestRolledBackDirectoryIsRefusedAfterARestart(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(1, 1)
		dir := t.TempDir()
		old := c.signed
		c.publish(nil)
		n, stop := c.connect(dir, c.mailboxIn(0, 1), nil)
		if err := n.Prepare(within(t), "send", m); err != nil {
			t.Fatal(err)
		}
		want := n.Directory().Version
		stop()

		c.mu.Lock()
		c.serve, c.fetches = old, 0
		c.mu.Unlock()
		n, stop = c.connect(dir, c.mailboxIn(0, 1), nil)
		defer stop()
		if err := n.fetch(within(t), fetchTimeout); !errors.Is(err, fault.Stale) {
			t.Errorf("fetch of version 1: got %v, want stale", err)
		}
		if got := n.Directory().Version; got != want {
			t.Errorf("directory version %d after the roll-back, want %d", got, want)
		}
	})
}

func TestDirectoryMustBeSignedByTheClusterFilesSigners(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		n, err := New(Config{Cluster: c.file, Dir: t.TempDir(), Dial: c.dial})
		if err != nil {
			t.Fatal(err)
		}
		foreign := newKey(t)
		forged := &directory.Signed{Body: c.signed.Body,
			Signatures: []directory.Signature{{Sig: directory.Sign(foreign, c.signed.Body)}}}
		for name, s := range map[string]*directory.Signed{
			"by somebody else": forged,
			"by nobody":        {Body: c.signed.Body},
			"over other bytes": {Body: slices.Concat(c.signed.Body[:len(c.signed.Body)-1], []byte{0xff}),
				Signatures: c.signed.Signatures},
		} {
			if _, err := n.verify(s); err == nil {
				t.Errorf("directory signed %s was accepted", name)
			}
		}
		if _, err := n.verify(c.signed); err != nil {
			t.Error(err)
		}
	})
}

func TestStateOfAnotherClusterIsDenied(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		a, b := five(t), five(t)
		dir := t.TempDir()
		n, stop := a.connect(dir, a.mailboxIn(0, 1), nil)
		if err := n.Prepare(within(t), "send", a.mailboxIn(0, 2)); err != nil {
			t.Fatal(err)
		}
		stop()
		if _, err := New(Config{Cluster: b.file, Dir: dir}); !errors.Is(err, fault.Denied) {
			t.Errorf("got %v, want denied", err)
		}
	})
}

func TestClientThatHasSeenARevocationRefusesTheKey(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c, dir := five(t), t.TempDir()
		open := func() *Network {
			n, err := New(Config{Cluster: c.file, Dir: dir, Dial: c.dial})
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		revocation := directory.Charter{Keys: []directory.AdminKey{{Name: "bob", Key: newKey(t).Public()}}}
		revocation.Votes = []directory.Signature{revocation.Vote(c.file.ID, directory.AdminSigner, c.admin)}
		revoked := *c.signed
		revoked.Charters = []directory.Charter{revocation}
		n := open()
		v, err := n.verify(&revoked)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.accept(v); err != nil {
			t.Fatal(err)
		}

		thief, d := newKey(t), *c.dir
		set := directory.SignerSet{Number: directory.AdminSets, Signers: []directory.HexKey{thief.Public()}, T: 1}
		set.Votes = []directory.Signature{set.Vote(c.file.ID, directory.AdminSigner, c.admin)}
		d.Version = directory.AdminSets * directory.VersionsPerSet
		body, err := d.Encode()
		if err != nil {
			t.Fatal(err)
		}
		forged := &directory.Signed{Sets: []directory.SignerSet{set}, Body: body,
			Signatures: []directory.Signature{{Sig: directory.Sign(thief, body)}}}
		if _, err := open().verify(forged); !errors.Is(err, directory.ErrOtherAdmins) {
			t.Errorf("after a restart: got %v, want ErrOtherAdmins", err)
		}
	})
}
