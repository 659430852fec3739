package e2e

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// boot makes a machine's root: a private overlay of this machine's, so that packages can be installed in it.
// Its arguments are an empty directory and the directory that all machines share.
const boot = `set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mount -t proc proc root/proc
mount --rbind /dev root/dev
mount -t tmpfs tmpfs root/run
mount --bind "$2" root/mnt
ip link set lo up
exec chroot root bash -c 'cd /mnt; echo up; while :; do sleep 1000 & wait; done'`

// systemctl stands in for systemd. It runs the installed unit's command as the unit's user.
const systemctl = `#!/bin/sh
value() { sed -n "s/^$1=//p" /usr/lib/systemd/system/swarmd.service; }
start() {
  user=$(value User)
  setpriv --reuid $user --regid $user --clear-groups $(value ExecStart) >>/run/swarmd.log 2>&1 &
  echo $! >/run/swarmd.pid
  until swarmd health --live >/dev/null 2>&1; do kill -0 $! && sleep 0.1 || exit; done
}
stop() {
  pid=$(cat /run/swarmd.pid) && rm /run/swarmd.pid && kill $pid
  while kill -0 $pid 2>/dev/null; do sleep 0.1; done
}
case "$*" in
daemon-reload | "enable --now swarmd-backup.timer" | "restart --no-block swarmd-backup.service") ;;
"enable --now swarmd") start ;;
"disable --now swarmd"*) stop ;;
"try-restart swarmd") if [ -e /run/swarmd.pid ]; then stop; start; fi ;;
*) exit 1 ;;
esac`

// A machine has its own files, processes and network, and no route to anything but the other machines.
type machine struct {
	name  string
	init  *testenv.Process
	inner string // the ID of its first process, if init only supervises that
}

// startMachines returns machines on one switch, each known to all as NAME.test.
func startMachines(t *testing.T, shared string, names ...string) map[string]*machine {
	hosts := "127.0.0.1 localhost\n"
	for i, name := range names {
		hosts += fmt.Sprintf("10.77.0.%d %s.test\n", i+1, name)
	}
	hub := startMachine(t, "switch", shared)
	hub.must(t, "ip link add br0 type bridge && ip link set br0 up")
	machines := make(map[string]*machine)
	for i, name := range names {
		m := startMachine(t, name, shared)
		mustRun(t, shared, nil, "nsenter", "-n", "-t", hub.pid(), "ip", "link", "add", fmt.Sprint("port", i),
			"up", "master", "br0", "type", "veth", "peer", "name", "eth0", "netns", m.pid())
		m.must(t, `ip addr add "$1" dev eth0 && ip link set eth0 up && printf %s "$2" >/etc/hosts &&
			mkdir -p /run/systemd/system /run/home && printf %s "$3" >/usr/local/sbin/systemctl &&
			chmod +x /usr/local/sbin/systemctl`, fmt.Sprintf("10.77.0.%d/24", i+1), hosts, systemctl)
		machines[name] = m
	}
	return machines
}

func startMachine(t *testing.T, name, shared string) *machine {
	cmd := exec.Command("sh", "-c", boot, "sh", t.TempDir(), shared)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, // this needs root
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID}
	out, in, err := os.Pipe()
	check(t, "create a pipe", err)
	t.Cleanup(func() { _ = out.Close() })
	cmd.Stdout, cmd.Stderr = in, in
	m := &machine{name: name, init: testenv.Start(t, cmd)}
	check(t, "close the pipe", in.Close())
	t.Cleanup(func() {
		if log, code := m.run("tail -n 30 /run/swarmd.log"); t.Failed() && code == 0 {
			t.Logf("log of %s:\n%s", name, log)
		}
		m.destroy()
	})
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "up\n" {
		t.Fatalf("start machine %s: %s", name, line)
	}
	return m
}

func (m *machine) pid() string { return cmp.Or(m.inner, fmt.Sprint(m.init.Pid())) }

// destroy ends all processes of the machine, and with them its files.
func (m *machine) destroy() { _ = m.init.Stop(os.Kill) }

// run runs a shell script as root in the shared directory, and returns its output and exit code.
func (m *machine) run(script string, args ...string) (string, int) {
	if m.init.Exited() {
		return "the machine is destroyed", -1 // its process ID may be another's by now
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"-t", m.pid(), "-m", "-n", "-p", "-r", "-w",
		"sh", "-c", script, "sh"}, args...)...)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/run/home"}
	cmd.WaitDelay = time.Second
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (m *machine) must(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, code := m.run(script, args...)
	if code != 0 {
		t.Fatalf("%s$ %s: exit code %d:\n%s", m.name, script, code, out)
	}
	return out
}

// await repeats a script until it exits with code and prints text.
func (m *machine) await(t *testing.T, script string, code int, text string) {
	t.Helper()
	waitFor(t, fmt.Sprintf("%s$ %s to exit %d with %q", m.name, script, code, text), func() error {
		out, got := m.run(script)
		if got != code || !strings.Contains(out, text) {
			return fmt.Errorf("exit code %d:\n%s", got, out)
		}
		t.Logf("%s$ %s\n%s", m.name, script, out)
		return nil
	})
}
