package consensus

import (
	"maps"

	"github.com/hashicorp/raft"
)

// When Raft starts, it reads all entries after the snapshot only to find the configurations among them. Opening the log
// has just verified these entries, so the commands are not read again for that.

// commandSizes has the data sizes of the command entries that were verified when a log was opened, by index.
type commandSizes map[uint64]int

// add verifies the frame of an entry. It replaces an entry of the same index that was overwritten.
func (c commandSizes) add(index uint64, frame []byte) {
	delete(c, index)
	if l, _ := entryAt(frame); l != nil && l.Index == index && l.Type == raft.LogCommand {
		c[index] = len(l.Data)
	}
}

// scannedLog is a log for raft.NewRaft. The first read of a verified command returns a placeholder.
type scannedLog struct{ *logStore }

// forRaft returns the log for a Raft that starts from a snapshot. Raft scans all entries between that and the last one
// before it runs, so no placeholder is left to be applied or sent.
func (s *logStore) forRaft(snapshot, last uint64) scannedLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.unscanned, func(index uint64, _ int) bool { return index <= snapshot || index >= last })
	return scannedLog{s}
}

func (s scannedLog) GetLog(index uint64, out *raft.Log) error {
	s.mu.Lock()
	size, verified := s.unscanned[index]
	if verified {
		delete(s.unscanned, index)
		s.ledger.add(index, size)
	}
	s.mu.Unlock()
	if !verified {
		return s.logStore.GetLog(index, out)
	}
	*out = raft.Log{Index: index, Type: pointOnly}
	return nil
}
