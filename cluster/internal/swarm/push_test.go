package swarm

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// webService returns a Service whose directory has one node, with a web endpoint.
func webService(t *testing.T) *Service {
	t.Helper()
	key := private.KeyOf([32]byte{1}).Signing()
	public := key.Public()
	file, fileErr := directory.NewClusterFile("test", public, [][32]byte{public}, 1, [32]byte{2}, nil)
	n := directory.Node{ID: ident.NodeIDOf(public[:]), Key: public, Roles: directory.RoleStorage, State: directory.Alive,
		PeerAddr: "node:7701", ClientAddrs: []string{"wss://chat.example.net"}}
	body, bodyErr := (&directory.Directory{Cluster: file.ID, Version: 1, IssuedAt: 1, ValidUntil: 2,
		Nodes: []directory.Node{n}}).Encode()
	view, viewErr := dirview.Open(file, filepath.Join(t.TempDir(), "directory.bin"), slog.New(slog.DiscardHandler))
	signed := &directory.Signed{Body: body, Signatures: []directory.Signature{{Sig: directory.Sign(key, body)}}}
	if err := errors.Join(fileErr, bodyErr, viewErr, view.Adopt(signed)); err != nil {
		t.Fatal(err)
	}
	return New(Config{Self: n.ID, View: view})
}

func TestNodeWithPushOffLeavesItToTheNext(t *testing.T) {
	svc, b := webService(t), &pushwire.Batch{Targets: make([]pushwire.Target, 1)}
	if got := svc.Notify(t.Context(), b)[0]; got.Step() != pushwire.Off || !got.TryNext() {
		t.Errorf("got step %d, want off", got.Step())
	}
	svc.cfg.Notify = func(context.Context, *pushwire.Batch) []pushwire.Outcome {
		return []pushwire.Outcome{pushwire.Accepted.With(0)}
	}
	if got := svc.Notify(t.Context(), b)[0]; got.TryNext() {
		t.Errorf("with push on: got step %d, want accepted", got.Step())
	}
}

func TestNewLeaderTakesOnlyRecentSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := newSignals(), ident.MailboxID{1}
		s.add(m, pushwire.Signal{Seq: 1}, 0)
		time.Sleep(10 * time.Second)
		s.add(m, pushwire.Signal{Seq: 2}, time.Hour) // replayed from the log
		s.add(m, pushwire.Signal{Seq: 3}, 0)
		time.Sleep(10 * time.Second)
		s.add(m, pushwire.Signal{Seq: 4}, 0) // its device may be about to report it
		if due, _ := s.take(); len(due[m]) != 1 || due[m][0].Seq != 3 {
			t.Errorf("got %+v, want signal 3", due[m])
		}
		if due, wait := s.take(); len(due) > 0 || wait != fetchPatience+gatherFor {
			t.Errorf("got %+v and a wait of %v, want signal 4 to wait", due, wait)
		}
	})
}

func TestStrangersDoNotCrowdOutAContact(t *testing.T) {
	signals := []pushwire.Signal{{Seq: 1}}
	for seq := range envelope.Seq(200) {
		signals = append(signals, pushwire.Signal{Seq: 2 + seq, Stranger: true})
	}
	if got := fitSignals(signals); len(got) != pushwire.MaxSignals || got[0].Seq != 1 {
		t.Errorf("got %d signals that begin with %+v, want %d with the contact's", len(got), got[0], pushwire.MaxSignals)
	}
}
