package client_test

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// A scene is the state from which the trials of operations start. Alice has a tablet, a backup and the username @alice. She
// is the admin of a group with Bob, and has written "before" to him. Both are contacts of Carol's. The tablet has
// scheduled a message.
type scene struct {
	dir  string // has a profile for each name
	club bool

	once      sync.Once
	at        time.Time // zero if setting it has failed
	mailboxes *clustertest.Mailboxes
	snapshot  *swarmtest.Snapshot

	ids     map[string]ident.AccountID
	phrases map[string]string
	tablet  ident.DeviceID
	band    ident.GroupID
	mailbox ident.MailboxID // Alice's
}

func clubConfig() node.EmbeddedConfig {
	return node.EmbeddedConfig{Nodes: 1, Swarms: 1, InviteOnly: true}
}

// set builds the scene, unless another test has.
func (s *scene) set(t *testing.T) {
	s.once.Do(func() {
		if s.club {
			swarmtest.SerialBubble(t, clubConfig(), func(t *testing.T, w *swarmtest.World) {
				must(t, w.SetLimit(t.Context(), "user-invites", 1))
				must(t, w.SetLimit(t.Context(), "name-stamp-bits", 1))
				s.play(&trial{T: t, scene: s, home: w, profiles: s.dir})
				s.snapshot = w.Snapshot(t, filepath.Join(s.dir, "nodes"))
				s.at = time.Now()
			})
			return
		}
		synctest.Test(t, func(t *testing.T) {
			s.mailboxes = clustertest.New()
			must(t, s.mailboxes.SetLimit("name-stamp-bits", 1))
			s.play(&trial{T: t, scene: s, home: mailboxes{s.mailboxes}, profiles: s.dir})
			s.at = time.Now()
		})
	})
	if s.at.IsZero() {
		t.Fatal("setting the scene has failed in another test")
	}
}

func (s *scene) play(tr *trial) {
	s.ids = map[string]ident.AccountID{}
	s.phrases = map[string]string{}
	var all []*device
	for _, name := range []string{"alice", "bob", "carol"} {
		cfg := tr.config(name)
		cfg.Invitation = tr.admission(name)
		d, words := createWith(tr, cfg, name)
		s.ids[name] = d.id()
		s.phrases[name] = words
		for _, other := range all {
			_, err := d.AddContact(patient(tr), other.id(), "")
			must(tr, err)
			_, err = other.AddContact(patient(tr), d.id(), "")
			must(tr, err)
		}
		all = append(all, d)
	}
	alice, bob := all[0], all[1]
	s.band = alice.group(tr, "band").ID
	alice.add(tr, s.band, bob)
	alice.in(tr, s.band, "Bob is a member", members(2))
	alice.send(tr, bob.id(), "before")
	bob.message(tr, "before")
	must(tr, alice.Username("alice").Claim(patient(tr), nil))
	tablet := linkByInviteWith(tr, tr.config("tablet"), alice)
	s.tablet = tablet.Account().Device
	_, err := tablet.Schedule(patient(tr), bob.id(), client.Outgoing{Text: "later"}, time.Now().Add(24*time.Hour))
	must(tr, err)
	alice.backUp(tr.T)
	time.Sleep(10 * time.Minute) // past the time in which new devices get all messages anyway
	s.mailbox = alice.Mailbox()
	for _, d := range append(all, tablet) {
		must(tr, d.Idle(patient(tr)))
		d.stop()
	}
}

// resume runs a story in a bubble, with a copy of the scene.
func (s *scene) resume(t *testing.T, story func(*trial)) {
	if s.club {
		swarmtest.ResumeBubble(t, s.snapshot, clubConfig(), func(t *testing.T, w *swarmtest.World) {
			story(&trial{T: t, scene: s, home: w, profiles: t.TempDir()})
		})
		return
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(s.at) + time.Second)
		story(&trial{T: t, scene: s, home: mailboxes{s.mailboxes.Clone()}, profiles: t.TempDir()})
	})
}

// A trial is one story in a scene.
type trial struct {
	*testing.T
	*scene
	home     home
	profiles string

	text    string                // a code, a link or an ID that the steps of the operation share
	joined  <-chan *client.Client // yields the device that waits to be linked
	helper  *device               // another device that takes part
	volumes []ident.MailboxID     // of Alice's backup
}

// config returns the configuration of a profile, which starts as the scene's or empty.
func (tr *trial) config(name string) client.Config {
	cfg := config(tr, tr.home, name)
	cfg.Dir = filepath.Join(tr.profiles, name)
	original := filepath.Join(tr.dir, name)
	if !exists(cfg.Dir) && exists(original) {
		must(tr, swarmtest.CopyTree(cfg.Dir, original))
	}
	return cfg
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// admission returns an invitation of the operator's, or "" if none is needed.
func (tr *trial) admission(name string) string {
	w, ok := tr.home.(*swarmtest.World)
	if !ok {
		return ""
	}
	link, err := w.Invite(patient(tr), name)
	must(tr, err)
	return link
}

// start runs a profile until the trial ends.
func (tr *trial) start(name string) *device {
	cfg := tr.config(name)
	c, err := client.Open(cfg)
	must(tr, err)
	return run(tr, c, cfg)
}

// synced is start, and returns once the device has its mail.
func (tr *trial) synced(name string) *device {
	d := tr.start(name)
	must(tr, d.SyncToHeads(patient(tr)))
	return d
}

// inspect gives f a profile that does not run.
func (tr *trial) inspect(name string, f func(*client.Client)) {
	c, err := client.Open(tr.config(name))
	must(tr, err)
	defer func() { must(tr, c.Close()) }()
	f(c)
}

// eventually fails the test unless f holds within a minute.
func (tr *trial) eventually(what string, f func() bool) {
	tr.Helper()
	for deadline := time.Now().Add(time.Minute); !f(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			tr.Fatalf("after a minute it is not true that %s", what)
		}
	}
}
