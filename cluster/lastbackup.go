package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

const backupRecordFile = "backup.json"

// BackupRecord describes the backups that were saved through one node.
type BackupRecord struct {
	SavedAt unixms.Time `json:"saved_at"` // of the last one; 0: there was none
	HasKey  bool        `json:"has_key"`  // one was encrypted to the cluster's backup key, so that key exists
}

// BackupRecord returns what RecordBackup has stored. A missing or damaged file gives the zero value.
func (n *Node) BackupRecord() BackupRecord {
	return readRecord[BackupRecord](filepath.Join(n.cfg.Dir, backupRecordFile))
}

func readRecord[T any](path string) T {
	var r, zero T
	b, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(b, &r) != nil {
		return zero
	}
	return r
}

// RecordBackup records a backup for Status. Only the command that writes a backup knows whether it is complete, so
// OpenBackup records nothing. Errors: Internal.
func (n *Node) RecordBackup(r BackupRecord) error {
	r.HasKey = r.HasKey || n.BackupRecord().HasKey
	return writeRecord("record backup", filepath.Join(n.cfg.Dir, backupRecordFile), r)
}

func writeRecord(op, path string, r any) error {
	b, err := json.Marshal(r)
	if err == nil {
		err = safefile.Replace(path, b)
	}
	if err != nil {
		return fault.Wrap(fault.Internal, op, err)
	}
	return nil
}

// lastBackup returns the time of the newest backup that any of the nodes reports, or 0. It ignores times in the
// future, which would hide that backups have stopped.
func lastBackup(answers map[ident.NodeID]*wire.NodeStatus, now time.Time) (last unixms.Time) {
	for _, a := range answers {
		if a.LastBackup <= unixms.Of(now.Add(clock.Tolerance)) {
			last = max(last, a.LastBackup)
		}
	}
	return last
}
