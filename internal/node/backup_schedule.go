package node

import (
	"cmp"
	"context"
	"net/http"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster"
)

// backupDue is the time without a backup after which a private cluster has a problem.
const backupDue = 7 * 24 * time.Hour

// remindOfBackups reports a private cluster without a recent backup. Until the first, time counts from madeAt, when the
// node was made, in Unix milliseconds.
func (s *Status) remindOfBackups(madeAt int64, now time.Time) {
	if !s.InviteOnly() || s.BackupsOff {
		return
	}
	const schedule = "swarmd backup schedule DIR"
	if now.Sub(time.UnixMilli(cmp.Or(s.LastBackup, madeAt))) >= backupDue {
		s.Problems = append(s.Problems, StatusProblem{Try: schedule,
			What: "no running node has saved a backup for a week; to do without, run `swarmd backup schedule --off`"})
	} else if s.LastBackup == 0 && !s.BackupsDaily {
		s.Suggestions = append(s.Suggestions, StatusProblem{Try: schedule,
			What: "nothing makes backups yet; save one every day, to another disk"})
	}
}

// BackupSite is what a job that saves backups must know of the node.
type BackupSite struct {
	Schedule   cluster.BackupSchedule `json:"schedule"`
	DataDir    string                 `json:"data_dir"`    // absolute
	SpareBytes uint64                 `json:"spare_bytes"` // to leave free on its disk
	HasSaved   bool                   `json:"has_saved"`   // any backup was saved through it
}

func (p *parts) showBackupSite(w http.ResponseWriter, _ *http.Request) {
	dir, err := filepath.Abs(p.node.cfg.DataDir)
	answer(w, BackupSite{Schedule: p.cluster.BackupSchedule(), DataDir: dir, SpareBytes: p.cluster.SpareBytes(),
		HasSaved: p.cluster.BackupRecord().SavedAt != 0}, err)
}

func (p *parts) setBackupSchedule(w http.ResponseWriter, r *http.Request) {
	var s cluster.BackupSchedule
	err := readJSON(w, r, &s)
	if err == nil {
		err = p.cluster.SetBackupSchedule(s)
	}
	answer(w, struct{}{}, err)
}

// BackupSite returns the node's schedule and disk. Errors: those of BackupRecord.
func (a *Admin) BackupSite(ctx context.Context) (s BackupSite, err error) {
	err = a.ask(ctx, http.MethodGet, "backup/site", nil, &s)
	return s, err
}

// SetBackupSchedule tells the node of a new schedule, or of the result of a run. Errors: those of BackupRecord.
func (a *Admin) SetBackupSchedule(ctx context.Context, s cluster.BackupSchedule) error {
	return a.ask(ctx, http.MethodPost, "backup/schedule", s, new(struct{}))
}
