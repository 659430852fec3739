package cluster

import (
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	backupScheduleFile = "backup-schedule.json"
	// scheduleSlack is the time without a result after which a daily backup has been missed, however long one takes.
	scheduleSlack = 48 * time.Hour
)

// BackupSchedule is what a node knows of the job that saves backups through it. The job runs outside the node, which has
// no key to read all swarms.
type BackupSchedule struct {
	Dir     string      `json:"dir,omitempty"`      // of the daily backups; empty: there are none
	Keep    int         `json:"keep,omitempty"`     // the number of backups that stay in Dir
	OwnDisk bool        `json:"own_disk,omitempty"` // without Marked: Dir was not on the node's disk when it was chosen
	Marked  bool        `json:"marked,omitempty"`   // Dir has a file by which the job recognizes it
	Off     bool        `json:"off,omitempty"`      // the host wants no reminder of backups
	Failure string      `json:"failure,omitempty"`  // why the last run failed
	Warning string      `json:"warning,omitempty"`  // the first of the last run, which therefore deleted no backup
	At      unixms.Time `json:"at"`                 // of the last run or change; set by the node
}

// BackupSchedule returns what SetBackupSchedule has stored. A missing or damaged file gives the zero value.
func (n *Node) BackupSchedule() BackupSchedule {
	return readRecord[BackupSchedule](filepath.Join(n.cfg.Dir, backupScheduleFile))
}

// SetBackupSchedule records a new schedule, or the result of a run, for Status. Errors: Internal.
func (n *Node) SetBackupSchedule(s BackupSchedule) error {
	if s.Failure != "" {
		n.cfg.Logger.Warn("scheduled backup failed", "err", s.Failure)
	}
	s.At = unixms.Of(n.now())
	return writeRecord("record the schedule of backups", filepath.Join(n.cfg.Dir, backupScheduleFile), s)
}

// SpareBytes returns the free space below which the node reports that its disk is filling.
func (n *Node) SpareBytes() uint64 { return n.disk.Spare() }

// addBackupStatus adds this node's backups and their problems to its own status.
func (n *Node) addBackupStatus(s *wire.NodeStatus) {
	schedule := n.BackupSchedule()
	s.LastBackup = n.BackupRecord().SavedAt
	s.LastLoss = n.sup.LastLoss()
	s.BackupsDaily = schedule.Dir != ""
	s.BackupsOff = schedule.Off
	day := schedule.At.Time().UTC().Format(time.DateOnly)
	superseded := !s.BackupsDaily && s.LastBackup >= schedule.At
	switch {
	case schedule.Off || superseded:
	case schedule.Failure != "":
		s.Problems = append(s.Problems, "its scheduled backup failed on "+day+": "+schedule.Failure)
	case s.BackupsDaily && n.now().Sub(schedule.At.Time()) > scheduleSlack:
		// A job that is killed, or finds the node down, cannot report.
		s.Problems = append(s.Problems, "its daily backup has not run since "+day+
			": see `journalctl -u swarmd-backup` or the crontab there")
	case schedule.Warning != "":
		s.Problems = append(s.Problems, "its scheduled backup of "+day+" has a warning, so older ones stay: "+schedule.Warning)
	}
}

// addBackups combines what the nodes report of backups. One node's schedule outweighs another's wish for no reminder.
func (s *Status) addBackups(self ident.NodeID, answers map[ident.NodeID]*wire.NodeStatus, now time.Time) {
	s.LastBackup = lastBackup(answers, now)
	s.LastLoss = s.Params.RestoredAt()
	for node, a := range answers {
		s.BackupsDaily = s.BackupsDaily || a.BackupsDaily
		s.BackupsOff = s.BackupsOff || a.BackupsOff
		switch {
		case a.LastLoss > unixms.Of(now.Add(clock.Tolerance)):
		case node == self:
			s.LastLoss = max(s.LastLoss, a.LastLoss)
		default:
			s.LastPeerLoss = max(s.LastPeerLoss, a.LastLoss)
		}
	}
	s.BackupsOff = s.BackupsOff && !s.BackupsDaily
}
