package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestEarlierClientsOutlastTheFirstAdminKey(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, current)
	l.pair(old, "alice", current, "bob")
	key, config := filepath.Join(l.dir, "second.key"), l.config(1)
	l.ok(current, "swarmd", "admin", "add", "second", "--out", key, "--config", config)
	l.ok(current, "swarmd", "admin", "revoke", "founder", "--admin-key", key, "--config", config)
	l.ok(current, "swarmd", "signer", "remove", "node-4", "node-5", "--admin-key", key, "--config", config)
	l.ok(old, "sessionctl", "-p", "carol", "init", "--name", "carol") // it has to verify the new directory
	l.ok(old, "sessionctl", "-p", "alice", "send", "bob", "from the earlier release")
	l.ok(current, "sessionctl", "-p", "bob", "send", "alice", "from the current release")
	l.hasOnce(current, "bob", []string{"from the earlier release"})
	l.hasOnce(old, "alice", []string{"from the current release"})
}
