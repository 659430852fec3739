package starlingtest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestAnotherModuleRunsTheExample(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	t.Parallel()
	const module = "github.com/starling-swarm/starling"
	root, err := filepath.Abs("../..")
	must(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		must(t, err)
		return string(text)
	}
	// With the checkout's requirements and checksums, the go command needs no network.
	mod := strings.Replace(read("go.mod"), "module "+module, "module example.com/mine", 1)
	mod += fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %s => %q\n", module, module, root)
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": mod, "go.sum": read("go.sum"),
		"scenario_test.go": read("examples/scenario/scenario_test.go"), "week_test.go": read("examples/scenario/week_test.go")} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-v", ".", "-cluster", newCluster(t).File())
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOPROXY=off", "GOWORK=off")
	out, err := cmd.CombinedOutput()
	for _, test := range []string{"TestLaptopCatchesUp", "TestBadWeek"} {
		if err != nil || !strings.Contains(string(out), "--- PASS: "+test) {
			t.Fatalf("go test: got %v, want %s to pass\n%s", err, test, out)
		}
	}
}
