package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestSavedKeyOpensEveryLaterBackup(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	o := idleOperator(t)
	port, backups, safe := testenv.Ports(t, 4), t.TempDir(), t.TempDir()
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, "swarmd.yaml")}
	o.runs("create", "--cluster", "club", "--host", "127.0.0.1", "--port", fmt.Sprint(port), "--out", o.home)
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	file, saved := filepath.Join(backups, "club.backup"), filepath.Join(safe, "saved.key")
	pair := backupKeyPair{dir: o.home}
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	savesForTheSavedKey := func() {
		t.Helper()
		o.wants("saved", "backup", "save", file)
		o.wants("complete and unaltered", "backup", "verify", file, "--identity", saved)
	}
	changesNothing := func(exit int, say string, args ...string) {
		t.Helper()
		before, err := os.ReadFile(file)
		must(err)
		hadKey := exists(pair.private())
		o.refuses(exit, say, append([]string{"backup", "save"}, args...)...)
		if after, _ := os.ReadFile(file); !bytes.Equal(before, after) || exists(pair.private()) != hadKey {
			t.Fatalf("backup save %q has changed the backup or the key", args)
		}
	}

	o.wants("no backup is recorded", "status")
	o.wants("Created", "backup", "save", file)
	o.wants("last backup just now", "status")
	var status node.Status
	must(json.Unmarshal([]byte(o.wants("last_backup", "status", "--json")), &status))
	if status.LastBackup == 0 || status.BackupAgeMS == nil {
		t.Errorf("got the time %d and the age %v in the status", status.LastBackup, status.BackupAgeMS)
	}
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", port+3))
	must(err)
	defer resp.Body.Close()
	if metrics, _ := io.ReadAll(resp.Body); !bytes.Contains(metrics, []byte("\nswarmd_backup_age_seconds ")) {
		t.Error("the metrics lack the age of the backup")
	}

	t.Log("the private key is moved away")
	must(os.Rename(pair.private(), saved))
	savesForTheSavedKey()

	t.Log("the public key is gone too")
	must(os.Remove(pair.public()))
	changesNothing(cli.ExitUsage, "earlier backups were encrypted", "-")

	t.Log("an earlier release has made the key, and left neither a public key nor a record")
	must(os.Remove(filepath.Join(o.home, "data", "backup.json")))
	changesNothing(cli.ExitUsage, "is an earlier backup", file)
	changesNothing(cli.ExitUsage, "looks like an earlier backup", filepath.Join(backups, "tuesday.backup"))
	must(os.Link(saved, pair.private()))
	savesForTheSavedKey()
	changesNothing(cli.ExitFailed, "move it away", file, "--new-key")
	must(os.Remove(pair.private()))
	savesForTheSavedKey()

	t.Log("a restore keeps the public key")
	restored := backupKeyPair{dir: filepath.Join(filepath.Dir(o.home), "restored")}
	o.wants("Restored", "backup", "restore", file, "--identity", saved, "--out", restored.dir, "--host", "127.0.0.1",
		"--port", fmt.Sprint(testenv.Ports(t, 4)))
	want, err := os.ReadFile(pair.public())
	must(err)
	if got, _ := os.ReadFile(restored.public()); !bytes.Equal(got, want) || exists(restored.private()) {
		t.Error("the restored node does not have the public key alone")
	}

	t.Log("the key is replaced")
	o.wants("Created", "backup", "save", file, "--new-key")
	o.wants("complete and unaltered", "backup", "verify", file)
	must(os.Rename(saved, pair.private()))
	changesNothing(cli.ExitFailed, "does not belong to", file)
}
