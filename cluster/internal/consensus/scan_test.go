package consensus

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Raft's scan must use up every placeholder, and find a configuration that has overwritten a command.
func TestRaftStartsWithoutReadingCommands(t *testing.T) {
	s, cfg := openTestLog(t, nil)
	members := raft.Configuration{Servers: []raft.Server{{ID: "other", Address: "other"}}}
	change := &raft.Log{Index: 3, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}
	if err := errors.Join(
		s.StoreLogs([]*raft.Log{logEntry(1, 1000), logEntry(2, 1000), logEntry(3, 1000)}),
		s.DeleteRange(3, 3),
		s.StoreLogs([]*raft.Log{change, logEntry(4, 1000), logEntry(5, 0)}),
		s.Close(),
	); err != nil {
		t.Fatal(err)
	}
	s, err := openLog(cfg, newLogger(discard), func(error) {}, func() {})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	log := s.forRaft(0, 5)
	if len(s.unscanned) != 3 {
		t.Errorf("got placeholders %v, want entries 1, 2 and 4", s.unscanned)
	}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "self", newLogger(discard)
	_, transport := raft.NewInmemTransport("self")
	got, err := raft.GetConfiguration(conf, new(raft.MockFSM), log, s, raft.NewInmemSnapshotStore(), transport)
	if err != nil || len(got.Servers) != 1 {
		t.Errorf("got members %v, %v, want %v", got, err, members)
	}
	if s.grown() < 3000 {
		t.Errorf("got %d bytes since the snapshot, want at least 3000", s.grown())
	}
	for _, index := range []uint64{1, 2, 4} {
		var l raft.Log
		if err := log.GetLog(index, &l); err != nil || len(l.Data) != 1000 {
			t.Errorf("entry %d after the scan: got %d bytes, %v, want 1000", index, len(l.Data), err)
		}
	}
}
