package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFirstRunInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts five containers; run with -containers")
	}
	c := new(compose)
	c.prepare(t)
	printed := c.testcluster(t, "up")
	c.pasteMessage(t, printed)
	wantStatusPage(t, printed)
	c.sessionctl(t, "carol", "init", "--name", "Carol")
	wantWebApp(t, false)

	first := c.container(t, 0)
	c.testcluster(t, "up")
	if c.container(t, 0) != first {
		t.Error("a second up replaced the containers")
	}

	printed = c.testcluster(t, "up", "--web")
	if !strings.Contains(printed, "http://localhost:17780/") || strings.Contains(printed, "create Ada") {
		t.Errorf("want a link to the web app and no new accounts, got:\n%s", printed)
	}
	wantWebApp(t, true)
	c.pasteMessage(t, printed)

	c.remove(t)
}

func TestFaultsAreHealedInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts five containers; run with -containers")
	}
	c := new(compose)
	c.prepare(t)
	printed := c.testcluster(t, "up", "--nodes", "4", "--port", "18700")
	wantStatusPage(t, printed)
	c.wantOutput(t, "add", "added node-5 at 127.0.0.1:18704")
	c.wantOutput(t, "add", "added node-6")
	c.wantOutput(t, "up", "6 nodes", "http://127.0.0.1:18710/")

	c.wantOutput(t, "kill 1", "killed node-1")
	c.wantOutput(t, "cut node-2", "cut node-2")
	c.wantOutput(t, "slow 6 50ms", "slowed node-6")
	c.wantOutput(t, "stop 3", "stopped node-3")
	c.wantOutput(t, "start 3", "started node-3", "node-1 is still killed", "node-2 is still cut off")
	mustRun(t, c.dir, nil, "docker", "pause", c.container(t, 3))
	c.Cut(t, 4)
	c.wantOutput(t, "status", "killed\n", "cut off\n", "paused\n", "disconnected", "slowed by 50ms\n", "node node-3")
	c.wantOutput(t, "logs 2", "test fault set")
	c.testcluster(t, "heal")
	c.wantWell(t, 6)
	c.pasteMessage(t, printed)

	c.wantOutput(t, "partition 1,2 3,4,5,6", "cut node-1, node-2 off from node-3")
	c.wantOutput(t, "status --json", `"from":["node-1","node-2"]`)
	c.wantOutput(t, "exec 1 swarmd fault show", "is cut off from node-3")
	c.wantOutput(t, "logs --since 10m 1", "test fault set")
	c.testcluster(t, "heal")
	c.wantWell(t, 6)

	// As "docker network prune" does to a stopped cluster, which would also delete the networks of others.
	network := strings.Fields(mustRun(t, c.dir, nil, "docker", "inspect", "--format",
		"{{range .NetworkSettings.Networks}}{{.NetworkID}} {{end}}", c.container(t, 1)))
	c.testcluster(t, "stop", "1", "2", "3", "4", "5", "6")
	mustRun(t, c.dir, nil, "docker", append([]string{"network", "rm"}, network...)...)
	c.wantOutput(t, "heal", "deleted network")
	c.wantWell(t, 6)
	c.pasteMessage(t, printed)

	report := filepath.Join(t.TempDir(), "report.xml")
	c.wantOutput(t, "test message --faults --junit "+report, "leader killed", "leader cut off", "2 passed, 0 failed")
	if text, err := os.ReadFile(report); err != nil || !strings.Contains(string(text), `tests="2" failures="0" time=`) {
		t.Errorf("got the report %s, %v, want two tests passed", text, err)
	}
	c.wantWell(t, 6)
	c.remove(t)
}

// wantOutput runs a command of testcluster, and checks parts of its output.
func (c *compose) wantOutput(t *testing.T, args string, parts ...string) {
	t.Helper()
	out := c.testcluster(t, strings.Fields(args)...)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			t.Errorf("%s: want %q in:\n%s", args, part, out)
		}
	}
}

// wantWell checks that the cluster has the given number of nodes, and neither faults nor problems.
func (c *compose) wantWell(t *testing.T, size int) {
	t.Helper()
	out := c.testcluster(t, "status")
	if strings.Count(out, "/  running\n") != size || !strings.Contains(out, "no problems") {
		t.Errorf("want %d nodes without faults or problems, got:\n%s", size, out)
	}
}

// sessionctl runs a command in the cluster's home, without --cluster.
func (c *compose) sessionctl(t *testing.T, profile string, args ...string) {
	t.Helper()
	home := []string{"--home", filepath.Join(c.out, "testhome"), "-p", profile}
	mustRun(t, c.dir, nil, binary(t, "sessionctl"), append(home, args...)...)
}

// wantStatusPage opens the page whose address up has printed.
func wantStatusPage(t *testing.T, printed string) {
	t.Helper()
	_, address, _ := strings.Cut(printed, "Status page: ")
	address, _, _ = strings.Cut(address, "\n")
	client := http.Client{Timeout: patience}
	response, err := client.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if page, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(page), "node-4") {
		t.Errorf("the status page: got %s, %v, want it to list the nodes:\n%s", response.Status, err, page)
	}
}

// remove runs down, and checks that nothing is left.
func (c *compose) remove(t *testing.T) {
	t.Helper()
	c.testcluster(t, "down")
	if left, err := os.ReadDir(c.out); err != nil || len(left) > 0 {
		t.Errorf("after down: got files %v, %v, want none", left, err)
	}
	volumes := mustRun(t, c.dir, nil, "docker", "volume", "ls", "--quiet", "--filter", "name="+project+"_")
	if volumes != "" {
		t.Errorf("after down: got volumes %q, want none", volumes)
	}
}

// pasteMessage runs the commands that testcluster has printed for sending a message.
func (c *compose) pasteMessage(t *testing.T, printed string) {
	t.Helper()
	_, commands, _ := strings.Cut(printed, "Send a message:\n")
	commands, _, _ = strings.Cut(commands, "\n\n")
	if out := mustRun(t, c.dir, nil, "sh", "-ec", commands); !strings.Contains(out, ": hello") {
		t.Errorf("the message did not arrive:\n%s\n%s", commands, out)
	}
}

func wantWebApp(t *testing.T, want bool) {
	t.Helper()
	client := http.Client{Timeout: patience}
	response, err := client.Head("http://localhost:17780/app/starling.wasm")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if served := response.StatusCode == http.StatusOK; served != want {
		t.Errorf("the web app: got %s, want it served: %t", response.Status, want)
	}
}
