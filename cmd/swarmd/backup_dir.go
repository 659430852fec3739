package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/volume"
)

// abandonedAfter is the time without a write after which a temporary file belongs to a save that was killed.
const abandonedAfter = 6 * time.Hour

// markFile is in the directory of a schedule. It tells the directory from the empty mount point of its disk.
const markFile = ".starling-backups"

// backupDir is a directory of dated backups.
type backupDir struct {
	path string
	keep int

	// Set by open.
	shared bool   // it is on the node's disk
	spare  uint64 // bytes that must stay free
}

func (d *backupDir) keepFlag(c *cobra.Command) {
	c.Flags().IntVar(&d.keep, "keep", 7, "keep `N` backups in the directory")
}

// complete validates the flags, and makes the path absolute.
func (d *backupDir) complete() (err error) {
	if d.keep < 1 {
		return cli.Usage("--keep is %d, want 1 or more", d.keep)
	}
	d.path, err = filepath.Abs(d.path)
	return err
}

// adoptKeep takes the number of backups from the node's schedule, if that is for this directory and --keep is not given.
func (d *backupDir) adoptKeep(cmd *cobra.Command, site node.BackupSite) {
	if cmd.Flags().Changed("keep") || site.Schedule.Keep < 1 {
		return
	}
	own, _ := os.Stat(d.path) // SameFile is false after an error
	scheduled, _ := os.Stat(site.Schedule.Dir)
	if d.path == site.Schedule.Dir || os.SameFile(own, scheduled) {
		d.keep = site.Schedule.Keep
	}
}

// open creates the directory, unless it is that of the node's schedule: then its disk is missing, and backups would
// silently go to another.
func (d *backupDir) open(site node.BackupSite, notes io.Writer) error {
	if d.path == site.Schedule.Dir && !d.isMounted(site) {
		return fault.New(fault.Invalid, "", "%s or its disk is missing: mount it; for another disk there, "+
			"run swarmd backup schedule with --new-disk", d.path)
	}
	if rel, err := filepath.Rel(site.DataDir, d.path); err == nil && filepath.IsLocal(rel) {
		return fault.New(fault.Invalid, "", "%s is within the node's data directory: name another", d.path)
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	d.shared = volume.Shared(d.path, site.DataDir)
	if d.shared {
		d.spare = site.SpareBytes
		fmt.Fprintf(notes, "warning: %s is on the same disk as the node, and would be lost with it; use another disk, "+
			"or copy the backups elsewhere\n", plain.Line(d.path))
	}
	return nil
}

// isMounted reports whether the path of the node's schedule leads to the directory that was scheduled.
func (d *backupDir) isMounted(site node.BackupSite) bool {
	if site.Schedule.Marked {
		return exists(filepath.Join(d.path, markFile))
	}
	// A schedule of release 0.7 gets its mark with the next backup.
	if site.Schedule.OwnDisk && volume.Shared(d.path, site.DataDir) {
		return false
	}
	saved, _ := fs.Glob(os.DirFS(d.path), "starling-*.backup") // fails only for a malformed pattern
	return len(saved) > 0 || exists(d.path) && !site.HasSaved
}

// mark creates markFile.
func (d *backupDir) mark() error {
	const text = "swarmd saves its daily backups here only while this file exists.\n"
	if path := filepath.Join(d.path, markFile); !exists(path) { // the disk may be full
		return safefile.Replace(path, []byte(text))
	}
	return nil
}

// anyFile returns a path in the directory, for signOfAKey.
func (d *backupDir) anyFile() string { return filepath.Join(d.path, "next.backup") }

// scan returns a cluster's backups, and deletes the temporary files that its killed saves have left.
func (d *backupDir) scan(cluster ident.ClusterID) (found []backup.Dated, err error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(d.path, e.Name())
		name, temporary := safefile.Target(e.Name())
		dated, own := backup.ParseName(cluster, name)
		switch {
		case !own || !e.Type().IsRegular():
		case temporary:
			if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(path) // the next save tries again
			}
		case beginsWith(path, ageHeader):
			found = append(found, dated)
		}
	}
	return found, nil
}

// checkSpace returns an error unless a backup fits, beside the room that the node needs.
func (d *backupDir) checkSpace(h *backup.Header) error {
	size := uint64(h.Size()) + 2*uint64(len(h.Directory)+len(h.Roster))
	size += size/1000 + 64<<10 // encryption, and the rest of the header
	free, _, err := volume.Free(d.path)
	if err != nil || free >= size+d.spare { // unknown is not full
		return nil
	}
	need := humanize.IBytes(size)
	if d.shared {
		need += " and must leave the node " + humanize.IBytes(d.spare)
	}
	remedy := "free some space, or use another disk"
	if d.keep > 1 {
		remedy = "lower --keep, " + remedy
	}
	return fault.New(fault.Invalid, "", "it needs %s, but %s has %s left: %s", need, d.path, humanize.IBytes(free), remedy)
}

// writeChecked fills f, and compares what the disk returns with a digest of what was written.
func writeChecked(f *os.File, write func(io.Writer) error) error {
	written, read := sha256.New(), sha256.New()
	if err := write(io.MultiWriter(f, written)); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	volume.DropCache(f)
	if _, err := io.Copy(read, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return err
	}
	if !bytes.Equal(written.Sum(nil), read.Sum(nil)) {
		return fault.New(fault.Invalid, "", "the file differs from what was written: check the disk of %s", filepath.Dir(f.Name()))
	}
	return nil
}

// toDir implements save --dir. Nobody watches that, so the node gets the result for its status.
func (s *saving) toDir(d *backupDir) error {
	if err := d.complete(); err != nil {
		return err
	}
	failure := s.saveDated(d)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.cmd.Context()), askTimeout)
	defer cancel()
	site, err := s.admin.BackupSite(ctx)
	if err == nil && (site.Schedule.Dir == "" || site.Schedule.Dir == d.path) {
		site.Schedule.Warning = s.warning
		site.Schedule.Failure = ""
		if failure == nil && site.Schedule.Dir != "" && !site.Schedule.Marked {
			site.Schedule.Marked = d.mark() == nil
		}
		if failure != nil {
			site.Schedule.Failure = strings.TrimPrefix(failure.Error(), "save backup: ")
		}
		err = s.admin.SetBackupSchedule(ctx, site.Schedule)
	}
	if err != nil && failure == nil {
		s.warn("the status may show this backup as missed: %v", err)
	}
	return failure
}

func (s *saving) saveDated(d *backupDir) error {
	ctx, cancel := context.WithTimeout(s.cmd.Context(), askTimeout)
	defer cancel()
	site, err := s.admin.BackupSite(ctx)
	if err == nil {
		err = d.open(site, s.cmd.ErrOrStderr())
	}
	if err != nil {
		return cli.Fail("save backup", err)
	}
	d.adoptKeep(s.cmd, site)
	var others []backup.Dated
	var newest backup.Dated
	var file, deletions string
	deleted := []string{}
	remove := func(replaced []backup.Dated) {
		for _, old := range replaced {
			path := filepath.Join(d.path, old.Name())
			if err := os.Remove(path); err != nil {
				s.warn("an old backup stays: %v", err)
				continue
			}
			others = slices.DeleteFunc(others, func(other backup.Dated) bool { return other == old })
			deleted = append(deleted, path)
			deletions += "deleted " + plain.Line(path) + "\n"
		}
	}
	h, err := s.save(d.anyFile(), func(h *backup.Header, write func(io.Writer) error) (err error) {
		if others, err = d.scan(h.Cluster.ID); err != nil {
			return err
		}
		if newest, err = s.date(h, others); err != nil {
			return err
		}
		if d.checkSpace(h) != nil {
			// As many as the host wants to keep stay until the new one is complete.
			remove(backup.Replaced(others, newest, d.keep+1))
		}
		if err := d.checkSpace(h); err != nil {
			return err
		}
		file = filepath.Join(d.path, newest.Name())
		return safefile.ReplaceWith(file, 0o600, func(f *os.File) error {
			s.a.giveToCaller(f)
			return writeChecked(f, write)
		})
	})
	if err != nil {
		fmt.Fprint(s.cmd.ErrOrStderr(), deletions)
		return err
	}
	report := "saved and checked " + plain.Line(file)
	newest.Warned = s.warning != ""
	if newest.Warned {
		report += "\nkept all older backups, because of the warning"
	}
	remove(backup.Replaced(others, newest, d.keep))
	report = strings.TrimSuffix(report+"\n"+deletions, "\n")
	return s.a.describeBackup(s.cmd.OutOrStdout(), "save", h, report, rotation{File: file, Deleted: deleted})
}

// date describes a backup for its name. Its snapshots are taken, so the status knows each loss that affects them.
func (s *saving) date(h *backup.Header, others []backup.Dated) (backup.Dated, error) {
	id, err := h.Open()
	if err != nil {
		return backup.Dated{}, err
	}
	after := backup.Losses{Count: int(id.Directory.Params.Losses())}
	if status, err := s.a.ask(s.cmd.Context(), s.t); err != nil {
		s.warn("the node does not tell whether the cluster has lost data: %v", err)
	} else {
		after.Last = status.LastLoss / 1000
		after.Peer = status.LastPeerLoss / 1000
	}
	for _, d := range others { // a report that is dismissed, or whose node is down, is no further loss
		if d.SavedAt.Before(h.SavedAt.Time()) {
			after.Last = max(after.Last, d.After.Last)
			after.Peer = max(after.Peer, d.After.Peer)
		}
	}
	return backup.Dated{Cluster: h.Cluster.ID, SavedAt: h.SavedAt.Time(), After: after, Warned: s.warning != ""}, nil
}
