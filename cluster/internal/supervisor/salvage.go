package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A replica that may hold the only copy of acknowledged mail is renamed instead of deleted. A background job
// then stores again each of its messages that the cluster does not have. The job is idempotent, and starts
// over after a restart until it has written its report into the copy.

const (
	// forkedInfix marks a copy with entries that its group has lost, suspectInfix one that may have some.
	forkedInfix, suspectInfix = ".forked-", ".suspect-"
	// reportFile marks a copy as salvaged. Status shows its text for as long as the copy exists.
	reportFile = "report.txt"
	// lossFile is the report of ReportLoss, in the replica's directory.
	lossFile = "lost.txt"
	// These empty files are beside it until the directory states the loss.
	pendingLossFile, pendingRollbackFile = "loss.pending", "rollback.pending"

	salvageRetry = time.Minute
)

// retire moves a closed replica's directory aside for salvage, if it exists.
func (sv *Supervisor) retire(group ident.SwarmID, infix string) (path string, err error) {
	dir := sv.ReplicaDir(group)
	if !Exists(dir) {
		return "", nil
	}
	path = dir + infix + sv.cfg.Clock.Now().UTC().Format(asideTime)
	if err := safefile.Rename(dir, path); err != nil {
		return "", fault.Wrap(fault.Internal, "set aside replica of swarm "+group.String(), err)
	}
	notify.Wake(sv.retired)
	return path, nil
}

// AbandonReplicas sets all replicas aside for salvage, because the cluster has gone on without their history. They
// must be closed. Their successors take the names that follow those in the directory.
func (sv *Supervisor) AbandonReplicas() error {
	for _, k := range sv.meta.records() {
		if _, err := sv.retire(k.Group, forkedInfix); err != nil {
			return err
		}
	}
	return sv.meta.forget()
}

// retiredCopies returns the directories that retire has made.
func (sv *Supervisor) retiredCopies() (out []string) {
	for _, pattern := range []string{"directory*", "swarms/*"} {
		for _, infix := range []string{forkedInfix, suspectInfix} {
			names, _ := fs.Glob(os.DirFS(sv.cfg.Dir), pattern+infix+"*") // fails only for a malformed pattern
			for _, name := range names {
				out = append(out, filepath.Join(sv.cfg.Dir, name))
			}
		}
	}
	return out
}

// ReportLoss records that damage has destroyed data of which a swarm had no other copy. Status shows that, and earlier
// reports, until the operator dismisses them.
func (sv *Supervisor) ReportLoss(id ident.SwarmID, what string) error {
	return sv.reportLoss(id, pendingLossFile, what)
}

// ReportRollback is ReportLoss for the loss of a swarm's newest writes.
func (sv *Supervisor) ReportRollback(id ident.SwarmID, what string) error {
	return sv.reportLoss(id, pendingRollbackFile, what)
}

func (sv *Supervisor) reportLoss(id ident.SwarmID, marker, what string) error {
	const maxReports = 4
	path := filepath.Join(sv.ReplicaDir(id), lossFile)
	reports := append(readReports(path), fmt.Sprintf("swarm %s: on %s, %s; check the disk", id,
		sv.cfg.Clock.Now().UTC().Format(time.DateOnly), what))
	text := strings.Join(reports[max(len(reports)-maxReports, 0):], "\n")
	sv.cfg.Logger.Error("data is lost", "swarm", id, "what", what)
	return sv.cfg.Disk.Create(func() error {
		if err := safefile.Replace(filepath.Join(sv.ReplicaDir(id), marker), nil); err != nil {
			return err
		}
		return safefile.Replace(path, []byte(text))
	})
}

// PendingLoss reports whether devices have yet to be told of a loss, and whether that is a rollback.
func (sv *Supervisor) PendingLoss(id ident.SwarmID) (pending, rollback bool) {
	rollback = Exists(filepath.Join(sv.ReplicaDir(id), pendingRollbackFile))
	return rollback || Exists(filepath.Join(sv.ReplicaDir(id), pendingLossFile)), rollback
}

// ClearPendingLoss resets PendingLoss. If a crash undoes that, devices only check their data once more.
func (sv *Supervisor) ClearPendingLoss(id ident.SwarmID) error {
	return errors.Join(os.RemoveAll(filepath.Join(sv.ReplicaDir(id), pendingLossFile)),
		os.RemoveAll(filepath.Join(sv.ReplicaDir(id), pendingRollbackFile)))
}

// HasLoss reports whether the operator has yet to dismiss a report of ReportLoss.
func (sv *Supervisor) HasLoss(id ident.SwarmID) bool {
	return Exists(filepath.Join(sv.ReplicaDir(id), lossFile))
}

// readReports returns the lines of a lossFile, which may be missing or damaged.
func readReports(path string) []string {
	b, _ := os.ReadFile(path)
	return strings.FieldsFunc(strings.ToValidUTF8(string(b), "?"), unicode.IsControl)
}

// SalvageProblems reports lost envelopes, and the copies that had entries which the cluster lost.
func (sv *Supervisor) SalvageProblems() (out []string) {
	losses, _ := fs.Glob(os.DirFS(sv.cfg.Dir), "swarms/*/"+lossFile) // fails only for a malformed pattern
	for _, name := range losses {
		for _, report := range readReports(filepath.Join(sv.cfg.Dir, name)) {
			out = append(out, fmt.Sprintf("%s; to dismiss this, delete %s in the data directory", report, name))
		}
	}
	for _, dir := range sv.retiredCopies() {
		name, _ := filepath.Rel(sv.cfg.Dir, dir) // cannot fail: dir is below it
		report, err := os.ReadFile(filepath.Join(dir, reportFile))
		switch {
		case err == nil:
			out = append(out,
				fmt.Sprintf("%s; to dismiss this, delete %s in the data directory", report, name))
		case strings.Contains(name, forkedInfix):
			out = append(out, name+" has committed entries that the other replicas lost; its mail is being "+
				"stored again")
		}
	}
	return out
}

// A MailRestorer stores again the messages in a swarm's copy in dir that the cluster lacks, and counts those
// that were stored and those that were refused. forked says that the copy is known to have lost entries.
type MailRestorer func(ctx context.Context, id ident.SwarmID, dir string, forked bool) (stored, refused int64,
	err error)

// RunSalvage salvages each retired copy, until ctx ends.
func (sv *Supervisor) RunSalvage(ctx context.Context, restore MailRestorer) error {
	for ctx.Err() == nil {
		var again <-chan time.Time
		for _, dir := range sv.retiredCopies() {
			if Exists(filepath.Join(dir, reportFile)) {
				continue
			}
			if err := sv.salvage(ctx, dir, restore); err != nil && ctx.Err() == nil {
				sv.cfg.Logger.Error("cannot salvage a replica", "dir", dir, "err", err)
				again = time.After(salvageRetry)
			}
		}
		select {
		case <-sv.retired:
		case <-again:
		case <-ctx.Done():
		}
	}
	return nil
}

// salvage stores the missing mail of the copy in dir again, and writes the report. It deletes a suspect copy
// of which nothing was missing.
func (sv *Supervisor) salvage(ctx context.Context, dir string, restore MailRestorer) error {
	name, _, _ := strings.Cut(filepath.Base(dir), ".")
	forked := strings.Contains(filepath.Base(dir), forkedInfix)
	report := "directory: committed entries were lost, probably to a restore from an old disk image; " +
		"repeat " +
		"recent changes to nodes, limits and signers"
	if id, err := strconv.ParseUint(name, 10, 31); err == nil {
		stored, failed, err := restore(ctx, ident.SwarmID(id), dir, forked)
		if err == nil && !forked && stored+failed > 0 { // it was a fork after all, so all its entries count
			var more int64
			forked = true
			more, failed, err = restore(ctx, ident.SwarmID(id), dir, forked)
			stored += more
		}
		if err != nil && !errors.Is(err, fault.Corrupt) {
			return err
		}
		report = fmt.Sprintf("swarm %d: committed entries were lost, probably to a restore from an old disk "+
			"image; messages stored again: %d, refused: %d", id, stored, failed)
		if err != nil {
			report += "; the rest of the copy is damaged"
		}
		forked = forked || stored+failed > 0
	}
	if !forked {
		return os.RemoveAll(dir)
	}
	sv.cfg.Logger.Warn("replica is salvaged", "dir", dir, "report", report)
	return safefile.Replace(filepath.Join(dir, reportFile), []byte(report))
}
