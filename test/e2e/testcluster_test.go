package e2e

import (
	"net/http"
	"os"
	"strings"
	"testing"
)

func TestFirstRunInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts five containers; run with -containers")
	}
	c := new(compose)
	c.prepare(t)
	c.pasteMessage(t, c.testcluster(t, "up"))
	wantWebApp(t, false)

	first := c.container(t, 0)
	c.testcluster(t, "up")
	if c.container(t, 0) != first {
		t.Error("a second up replaced the containers")
	}

	printed := c.testcluster(t, "up", "--web")
	if !strings.Contains(printed, "http://localhost:17780/") || strings.Contains(printed, " init ") {
		t.Errorf("want a link to the web app and no new accounts, got:\n%s", printed)
	}
	wantWebApp(t, true)
	c.pasteMessage(t, printed)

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
