package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var systemdRoot = flag.String("systemd-root", "", "`DIR` with a Debian system, for TestServiceUnderSystemd")

// bootSystemd boots a copy of -systemd-root that has only a loopback network, with shared at /mnt.
func bootSystemd(t *testing.T, shared string) *machine {
	dir := t.TempDir() + "/root"
	mustRun(t, shared, nil, "cp", "-a", *systemdRoot, dir)
	nspawn := exec.Command("systemd-nspawn", "--quiet", "--boot", "--directory", dir, "--bind", shared+":/mnt",
		"--private-network", "--register=no", "--keep-unit", "--console=passive",
		"--machine", fmt.Sprint("starling", os.Getpid()))
	nspawn.Stderr = os.Stderr
	nspawn.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	running := testenv.Start(t, nspawn)
	m := &machine{name: "systemd", init: running}
	t.Cleanup(func() {
		if log, _ := m.run("journalctl -u swarmd -u swarmd-backup -n 30"); t.Failed() {
			t.Logf("journal:\n%s", log)
		}
		_ = running.Stop(syscall.SIGTERM) // an orderly shutdown
	})
	waitFor(t, "systemd to start", func() error {
		running.MustRun(t) // it needs root
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", nspawn.Process.Pid))
		m.inner = strings.TrimSpace(string(children))
		if name, err := os.ReadFile("/proc/" + m.inner + "/comm"); string(name) != "systemd\n" {
			return fmt.Errorf("process %q is %q: %w", m.inner, name, err)
		}
		return nil
	})
	m.await(t, "systemctl is-active multi-user.target", 0, "active")
	return m
}

func TestServiceUnderSystemd(t *testing.T) {
	testenv.Long(t)
	if *packages == "" || *systemdRoot == "" {
		t.Skip("needs -packages DIR and -systemd-root DIR; run .ci/long package")
	}
	shared := t.TempDir()
	mustRun(t, shared, nil, "sh", "-c", `cp "$0"/swarmd_*_"$1".deb .`, *packages, runtime.GOARCH)
	m := bootSystemd(t, shared)
	const state = "systemctl show --property=ActiveState,NRestarts swarmd | sort | xargs"
	const gaveUp = "ActiveState=failed NRestarts=0"

	m.must(t, "dpkg -i /mnt/swarmd_*.deb")
	m.must(t, "swarmd create --cluster club --host 127.0.0.1 --port 443 --data /srv/swarmd")
	m.must(t, "test -s /srv/swarmd/node.json")
	m.must(t, "dpkg -i /mnt/swarmd_*.deb && swarmd status")
	m.await(t, "SUDO_UID=1000 SUDO_GID=1000 swarmd backup save /mnt/club.backup && stat -c owner=%u /mnt/club.backup",
		0, "owner=1000")

	const backups = "/srv/Ann's 100% $HOME"
	m.must(t, `swarmd backup schedule "$1" --keep 2 --yes`, backups)
	m.await(t, "systemctl list-timers", 0, "swarmd-backup.timer")
	m.must(t, "for night in 1 2 3; do systemctl start swarmd-backup || exit; done")
	m.must(t, `set -- "$1"/* && test $# = 2 && swarmd backup verify "$2"`, backups)
	m.await(t, "stat -c %U:%a /etc/swarmd/export.key", 0, "root:600")
	m.must(t, `rm -r "$1" && systemctl reset-failed && ! systemctl start swarmd-backup`, backups)
	m.await(t, "swarmd status --check", 1, "scheduled backup failed")
	m.must(t, "swarmd backup schedule --off && ! systemctl is-active swarmd-backup.timer && swarmd status --check")

	// The unit does not let the node write to this directory.
	m.must(t, "systemctl stop swarmd && mv /srv/swarmd /opt && sed -i s,/srv/,/opt/, /etc/swarmd/swarmd.yaml")
	m.await(t, "swarmd status", 3, "systemctl start swarmd")
	m.must(t, "systemctl start swarmd")
	m.await(t, state, 0, gaveUp)
	m.await(t, "journalctl -u swarmd", 0, "ReadWritePaths")

	const restore = "swarmd backup restore /mnt/club.backup --identity /etc/swarmd/backup.key"
	m.await(t, restore, 1, "swarmd reset")
	m.must(t, "swarmd reset --yes && "+restore+" && systemctl start swarmd")
	m.await(t, "swarmd status", 0, "no problems")
	m.await(t, "cat /etc/swarmd/swarmd.yaml", 0, "127.0.0.1:443")

	// The machine joins another cluster, is removed, and joins again.
	const other = " --config /root/other/swarmd.yaml"
	const join = `swarmd join "$(swarmd join-token create` + other + `)" --host 127.0.0.1 --name friend`
	m.must(t, "swarmd reset --yes")
	m.must(t, "systemd-run swarmd create --cluster other --host 127.0.0.1 --port 7800 --out /root/other")
	m.await(t, "swarmd status"+other, 0, "no problems")
	m.must(t, join)
	m.must(t, "swarmd node remove friend --yes"+other)
	m.await(t, state, 0, gaveUp)
	m.await(t, join, 1, "swarmd reset")
	m.must(t, "swarmd reset --yes && "+join)
	m.await(t, "swarmd status", 0, "no problems")
}
