package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-shellwords"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/version"
)

func TestHostSchedulesBackups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	o := idleOperator(t)
	dir, safe, data := filepath.Join(t.TempDir(), "Ann's 100% $HOME"), t.TempDir(), filepath.Join(o.home, "data")
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, node.ConfigFile)}
	o.wants("backup schedule", "create", "--cluster", "club", "--host", "127.0.0.1", "--port",
		fmt.Sprint(testenv.Ports(t, 4)), "--out", o.home, "--prepare")
	info := must(os.ReadFile(filepath.Join(data, "node.json")))
	writeFile(t, data, "node.json", regexp.MustCompile(`"made_at": ?\d+`).ReplaceAll(info, []byte(`"made_at":1000`)))
	o.runs("run")
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	o.wants(version.Number, "node", "list")
	o.wants("backup for a week", "status")
	o.wants("are off", "backup", "schedule", "--off")
	o.wants("no problems", "status")

	o.refuses(cli.ExitUsage, "either", "backup", "save", "club.backup", "--dir", dir)
	o.refuses(cli.ExitUsage, "1 or more", "backup", "save", "--dir", dir, "--keep", "0")
	o.refuses(cli.ExitUsage, "control character", "backup", "schedule", dir+"\nx", "--yes")
	o.refuses(cli.ExitFailed, "data directory", "backup", "schedule", filepath.Join(data, "backups"), "--yes")
	o.refuses(cli.ExitUsage, "useless without", "backup", "schedule", dir)
	o.wants("reminders are off", "status")
	o.wants("same disk", "backup", "schedule", dir, "--yes")

	t.Log("a revoked key is replaced, and a valid one needs no admin key")
	o.wants("revoked", "admin", "revoke", "daily-backup")
	o.wants("crontab", "backup", "schedule", dir, "--yes")
	for _, key := range []string{backupKeyFile, node.AdminKeyFile} {
		check(os.Rename(filepath.Join(o.home, key), filepath.Join(safe, key)))
	}
	var result struct{ Cron, File string }
	check(json.Unmarshal([]byte(o.wants("cron", "backup", "schedule", dir, "--keep", "2", "--yes", "--json")), &result))
	job := must(shellwords.Parse(strings.ReplaceAll(result.Cron, `\%`, "%")))[6:]
	night := func() string {
		t.Helper()
		check(json.Unmarshal([]byte(o.wants(`"has_admin_key":false`, append(job, "--json")...)), &result))
		return result.File
	}

	t.Log("only the cluster's own files are deleted, and not the last before a loss")
	first := night()
	body := must(os.ReadFile(first))
	killed := writeFile(t, dir, filepath.Base(first)+".new123", body)
	check(os.Chtimes(killed, time.Time{}, time.Now().Add(-24*time.Hour)))
	want := []string{writeFile(t, dir, "club.backup", body), writeFile(t, dir, backup.Dated{}.Name(), body), night()}
	report := writeFile(t, filepath.Join(data, "swarms", "1"), "lost.txt", []byte("envelopes were lost"))
	night()
	check(os.Remove(report))
	want = append(want, night(), night())
	slices.Sort(want)
	if got := must(filepath.Glob(filepath.Join(dir, "[^.]*"))); !slices.Equal(got, want) {
		t.Errorf("got files %q, want %q", got, want)
	}

	t.Log("the schedule's --keep holds for a save by hand, and for a schedule that is renewed")
	o.wants("deleted", "backup", "save", "--dir", dir)
	o.wants("--keep 2", "backup", "schedule", dir, "--yes")

	t.Log("a warning is a problem until a save has none")
	record := filepath.Join(data, "backup.json")
	check(os.Remove(record), os.Mkdir(record, 0o700))
	o.wants("kept all older backups", job...)
	o.wants("has a warning", "status")
	check(os.Remove(record))

	t.Log("the disk is not mounted, which a backup to another place does not hide")
	check(os.Rename(dir, dir+".away"))
	o.refuses(cli.ExitFailed, "mount it", job...)
	check(os.Mkdir(dir, 0o700)) // its mount point
	o.refuses(cli.ExitFailed, "mount it", job...)
	o.refuses(cli.ExitFailed, "--new-disk", "backup", "schedule", dir, "--yes")
	check(os.Remove(dir))
	o.wants("saved", "backup", "save", "--dir", safe)
	o.wants("scheduled backup failed", "status")
	check(os.Rename(dir+".away", dir))
	night()
	o.wants("no problems", "status")

	t.Log("the host rotates disks")
	check(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700))
	o.wants("crontab", "backup", "schedule", dir, "--new-disk", "--yes")
	last := night()

	o.wants("Restored", "backup", "restore", last, "--identity", filepath.Join(safe, backupKeyFile), "--admin-key",
		filepath.Join(safe, node.AdminKeyFile), "--out", o.home+"2", "--port", fmt.Sprint(testenv.Ports(t, 4)))
	if restored := (backupKeyPair{dir: o.home + "2"}); exists(restored.private()) || !exists(restored.public()) {
		t.Error("the restored node does not have the public key alone")
	}
}

func TestScheduleWithoutAMarkIsRecognizedByItsBackups(t *testing.T) {
	d := backupDir{path: t.TempDir()}
	site := node.BackupSite{Schedule: cluster.BackupSchedule{Dir: d.path}}
	if !d.isMounted(site) {
		t.Error("the first backup is refused")
	}
	site.HasSaved = true
	if d.isMounted(site) {
		t.Error("an empty mount point is accepted")
	}
	writeFile(t, d.path, backup.Dated{}.Name(), nil)
	if !d.isMounted(site) {
		t.Error("a directory with backups is refused")
	}
}

func TestBackupThatTheDiskAltersIsRefused(t *testing.T) {
	f := must(os.Create(filepath.Join(t.TempDir(), "backup")))
	defer f.Close()
	err := writeChecked(f, func(w io.Writer) error {
		must(io.WriteString(w, "mail"))
		_, err := f.WriteAt([]byte("f"), 0)
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "differs") {
		t.Errorf("got %v, want a mismatch", err)
	}
}

func TestBackupLeavesTheNodeItsRoom(t *testing.T) {
	for _, c := range []struct {
		size  int64
		spare uint64
		fits  bool
	}{{1000, 1000, true}, {1000, 1 << 60, false}, {1 << 60, 0, false}} {
		d := backupDir{path: t.TempDir()}
		if err := d.open(node.BackupSite{DataDir: t.TempDir(), SpareBytes: c.spare}, io.Discard); err != nil {
			t.Fatal(err)
		}
		if err := d.checkSpace(&backup.Header{Swarms: []backup.Swarm{{Size: c.size}}}); (err == nil) != c.fits {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestPathsStayTextInAJob(t *testing.T) {
	const dir = "/mnt/%h $HOME's"
	job := backupJob{"/bin/swarmd", dir}
	for got, want := range map[string]string{
		job.cronLine():  `* /bin/swarmd '/mnt/\%h $HOME'\''s' >/dev/null`,
		job.dropIn(dir): `ExecStart="/bin/swarmd" "/mnt/%%h $$HOME's"` + "\n" + `ReadWritePaths="-/mnt/%%h $HOME's"`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s in it", got, want)
		}
	}
}
