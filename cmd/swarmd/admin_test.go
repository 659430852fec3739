package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOperatorSharesAndRevokesAdminKeys(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	bob, export := filepath.Join(o.home, "bob.key"), filepath.Join(filepath.Dir(o.config(1)), exportKeyFile)
	o.wants("admin add NAME", "status")
	o.refuses(cli.ExitFailed, "add another first", "admin", "revoke", "founder")
	o.refuses(cli.ExitUsage, "invalid name", "admin", "add", "a\x1b[2Jb", "--out", bob)
	o.wants("added key", "admin", "add", "Bob Ö", "--out", bob)
	o.refuses(cli.ExitFailed, "exists", "admin", "add", "carol", "--out", bob)
	o.refuses(cli.ExitFailed, "is taken", "admin", "add", "bob ö", "--out", export)
	o.wants("added key", "admin", "add", "nightly", "--export-only", "--out", export, "--admin-key", bob)
	if status := o.wants("ready", "status"); strings.Contains(status, "admin add") {
		t.Errorf("status still suggests a second key: %s", status)
	}

	o.wants("starling:invite/", "invite", "create", "--label", "choir", "--steward")
	o.wants("revoked", "admin", "revoke", "founder", "--admin-key", bob)
	o.wants("revoked, for a steward", "invite", "list")
	stolen := filepath.Join(o.home, "stolen.key")
	for _, command := range [][]string{{"invite", "create"}, {"node", "drain", "node-3"}, {"signer", "renew"},
		{"admin", "add", "eve", "--out", stolen}, {"join-token", "create"}, {"node", "remove", "node-3", "--yes"}} {
		for _, key := range []string{filepath.Join(o.home, node.AdminKeyFile), export} {
			if code, out, errs := o.types(append(command, "--admin-key", key)...); code == 0 || exists(stolen) {
				t.Errorf("%q with %s: exit %d, %s%s; want a refusal that leaves no file", command, key, code, out, errs)
			}
		}
	}
	o.wants("starling:invite/", "invite", "create", "--admin-key", bob)
	o.wants("sign the directory", "signer", "remove", "node-2", "node-3", "--admin-key", bob)

	saved, restored := filepath.Join(t.TempDir(), "club.backup"), filepath.Join(o.home, "restored")
	o.refuses(cli.ExitFailed, "revoked", "backup", "save", saved, "--admin-key", filepath.Join(o.home, node.AdminKeyFile))
	o.wants("an admin key to restore", "backup", "save", saved)
	for i := 1; i <= 3; i++ {
		o.stops(i)
	}
	restore := []string{"backup", "restore", saved, "--identity", filepath.Join(filepath.Dir(export), backupKeyFile)}
	o.refuses(cli.ExitUsage, "holds no admin key", append(restore, "--out", restored)...)
	o.refuses(cli.ExitUsage, "was no admin key", append(restore, "--out", restored, "--admin-key", export)...)
	for _, flags := range [][]string{{"--admin-key", bob}, {"--new-link"}} {
		dir := restored + flags[0]
		o.wants("Restored", append(append(restore, "--out", dir), flags...)...)
		o.env = []string{"SWARMD_CONFIG=" + filepath.Join(dir, node.ConfigFile)}
		ended, stop := o.runs("run")
		o.until(func(s string) bool { return strings.Contains(s, ": ready") })
		o.wants("starling:invite/", "invite", "create")
		stop()
		<-ended
	}
}

func TestOperatorsOfMostSignersRecoverTheAdminKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	if err := os.Remove(filepath.Join(o.home, node.AdminKeyFile)); err != nil {
		t.Fatal(err)
	}
	o.stops(3)
	o.refuses(cli.ExitUsage, "admin recover", "invite", "create")
	o.refuses(cli.ExitUsage, "--yes", "admin", "recover")
	id := regexp.MustCompile(`--key (\w+)`).FindStringSubmatch(o.wants("1 of 2 votes", "admin", "recover", "--yes"))[1]
	o.wants("1 of 2 votes", "admin", "recover", "--yes")
	o.wants("voted to replace", "status")
	o.wants(id, "admin", "list")
	o.refuses(cli.ExitDenied, "another cluster's", "invite", "create")
	o.refuses(cli.ExitNotFound, "no signer proposes", "admin", "recover", "--yes", "--key", "0123", "--config", o.config(2))
	o.wants("only admin key is now "+id, "admin", "recover", "--yes", "--key", id, "--config", o.config(2))
	o.wants(leftCluster, "node", "remove", "node-3", "--lost", "--yes")
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })
}

func TestSurvivorContinuesUnderANewLink(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	o.wants("starling:invite/", "invite", "create", "--steward")
	o.wants("valid, for a steward", "invite", "list")
	o.stops(2)
	o.stops(3)
	o.refuses(cli.ExitFailed, "--new-link", "admin", "recover", "--yes")
	o.refuses(cli.ExitFailed, "stop the node", "admin", "recover", "--new-link", "--yes")
	o.stops(1)
	link := regexp.MustCompile(`starling:cluster/\S+`).FindString(o.wants("net accept", "admin", "recover", "--new-link", "--yes"))
	o.starts(1)
	o.until(func(string) bool { return true })
	o.wants("follows the new link", "admin", "recover", "--link", link, "--yes", "--config", o.config(2))
	o.starts(2)
	o.until(regexp.MustCompile(`node-2 \w+ +alive .*\nnode-3 \w+ +unreachable `).MatchString)
	o.wants(leftCluster, "node", "remove", "node-3", "--lost", "--yes")
	o.until(func(s string) bool { return strings.Contains(s, "no problems") })
	o.wants("successor", "admin", "list", "--config", o.config(2))
	o.wants("revoked, for a steward", "invite", "list")
	o.wants("starling:invite/", "invite", "create")
}

func TestEndedKeysAreExplainedAndPassedOver(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	bob, export := filepath.Join(o.home, "bob.key"), filepath.Join(filepath.Dir(o.config(1)), exportKeyFile)
	early := filepath.Join(t.TempDir(), "early.backup")
	o.wants("", "backup", "save", early)
	o.wants("added key", "admin", "add", "bob", "--out", bob)
	o.wants("added key", "admin", "add", "nightly", "--export-only", "--out", export)
	o.wants("sign the directory", "signer", "remove", "node-2", "node-3")
	o.wants("node-1 is the only signer", "admin", "revoke", "founder", "--admin-key", bob)
	o.wants("only admin key", "admin", "recover", "--yes")
	o.wants("export.key has ended", "backup", "save", early+"2", "--new-key")
	o.refuses(cli.ExitFailed, "revoked", "backup", "save", early+"2", "--admin-key", export)
	o.wants(leftCluster, "node", "remove", "node-3", "--yes", "--config", o.config(3)) // beside the founder's key
	o.stops(1)
	o.stops(2)

	restore, dir := []string{"backup", "restore", early, "--identity", filepath.Join(o.home, backupKeyFile)}, filepath.Join(o.home, "r")
	o.wants("signer renew", append(restore, "--out", dir+"0")...)
	o.wants("which was added", append(restore, "--out", dir, "--admin-key", bob)...)
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(dir, node.ConfigFile)}
	o.runs("run")
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	restorer := regexp.MustCompile(`restorer-\w+`).FindString(o.wants("founder", "admin", "list"))
	o.wants("signer renew", "admin", "revoke", restorer)
	o.wants("signer renew", "status")
	o.wants("sign the directory", "signer", "renew") // with the key beside the directory
	o.until(func(s string) bool { return !strings.Contains(s, "signer renew") })
}
