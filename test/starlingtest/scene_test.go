package starlingtest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/starlingtest"
)

const day = 24 * time.Hour

// A scene is a cluster in fake time whose failures panic, with two people who are each other's contacts.
type scene struct {
	*starlingtest.Cluster
	t          *testing.T
	alice, bob *starlingtest.Device
}

func play(t *testing.T, nodes int, story func(s *scene)) {
	testenv.Extended(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, Cluster: starlingtest.NewCluster(nil, starlingtest.Config{Nodes: nodes, Timeout: 20 * time.Second})}
		defer s.Close()
		s.alice = s.NewAccount("Alice")
		s.bob = s.contactOfAlice("Bob")
		story(s)
	})
}

func idOf(d *starlingtest.Device) client.AccountID { return d.Account().ID }

// do fails the test if a call with a result has failed.
func (s *scene) do(_ any, err error) {
	s.t.Helper()
	must(s.t, err)
}

func (s *scene) contactOfAlice(name string) *starlingtest.Device {
	s.t.Helper()
	d := s.NewAccount(name)
	s.do(d.AddContact(s.t.Context(), idOf(s.alice), ""))
	s.do(s.alice.AddContact(s.t.Context(), idOf(d), ""))
	return d
}

func (s *scene) send(from *starlingtest.Device, to client.Peer, text string) client.Ref {
	s.t.Helper()
	sent, err := from.Send(s.t.Context(), to, client.Outgoing{Text: text})
	must(s.t, err)
	return client.Ref{Author: idOf(from), ID: sent.ID}
}

// club has Alice create a group with the members, and waits until they have joined.
func (s *scene) club(members ...*starlingtest.Device) client.GroupID {
	s.t.Helper()
	g, err := s.alice.CreateGroup(s.t.Context(), client.GroupInfo{Name: new("Club")}, client.GroupShared)
	must(s.t, err)
	for _, d := range members {
		must(s.t, s.alice.Group(g.ID).Add(s.t.Context(), 0, idOf(d)))
	}
	s.Sync()
	return g.ID
}

func (s *scene) group(d *starlingtest.Device, id client.GroupID) client.Group {
	s.t.Helper()
	g, err := d.Group(id).Get(s.t.Context())
	must(s.t, err)
	return g
}

// wantShown checks whether d shows a message.
func (s *scene) wantShown(d *starlingtest.Device, m client.Ref, want bool) {
	s.t.Helper()
	found, err := d.Messages(s.t.Context(), client.Filter{ID: &m.ID})
	must(s.t, err)
	if got := len(found) > 0; got != want {
		s.t.Errorf("%s shows the message: got %t, want %t", d.Account().Label, got, want)
	}
}

// wantBehind checks that Sync fails for d, which is off, and passes once d has caught up and is off again.
func (s *scene) wantBehind(d *starlingtest.Device, parts ...string) {
	s.t.Helper()
	wantFailure(s.t, func() { s.Sync(d) }, parts...)
	d.Start()
	s.Sync()
	d.Stop()
	s.Sync(d)
}
