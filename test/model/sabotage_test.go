package model

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A sabotage is a fault that is built into the client to show that the oracle finds it.
type sabotage struct {
	name           string
	file, from, to string // the change, in a file below the module's root
	script         string // has no expectations, so only the oracle can fail it
	finding        string
}

var sabotages = []sabotage{
	{"generations never end", "internal/account/sender.go", "in.Verified = !in.Late", "in.Verified = true",
		"thief-without-rotation", "invented"},
	{"no repairs", "client/internal/histories/repair.go", "if len(refs) == 0 {", "if len(refs) >= 0 {",
		"repair-after-expiry", "diverged-message"},
	{"delivered is read", "client/internal/conv/receipts.go", "unixms.Of(fx.Now), store.ChangeDelivered",
		"unixms.Of(fx.Now), store.ChangeRead", "unread", "false-read"},
	{"everything is read", "client/internal/conv/messages.go",
		"envelope.Seq(c.core.Docs(tx).Number(devicesync.ConvReadUpTo, subject))", "envelope.Seq(math.MaxInt64)",
		"unread", "false-unread-count"},
}

// apply returns the path of a build overlay with the sabotage.
func (s sabotage) apply(t *testing.T) string {
	original, err := filepath.Abs(filepath.Join("../..", s.file))
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(original)
	if err != nil || strings.Count(string(source), s.from) != 1 {
		t.Fatalf("find %q once in %s: %v", s.from, s.file, err)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	replacements, _ := json.Marshal(map[string]any{"Replace": map[string]string{original: changed}}) // only strings
	for path, content := range map[string]string{
		changed: strings.Replace(string(source), s.from, s.to, 1),
		overlay: string(replacements),
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return overlay
}

func TestSabotagesStillApply(t *testing.T) {
	for _, s := range sabotages {
		s.apply(t)
	}
}

func TestOracleFindsSabotages(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	for _, s := range sabotages {
		t.Run(s.name, func(t *testing.T) {
			binary := filepath.Join(t.TempDir(), "model.test")
			build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", s.apply(t), "-o", binary)
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("build: %v\n%s", err, out)
			}
			for _, test := range []string{"^TestScripts$", "^TestFixedHistories$"} {
				cmd := exec.CommandContext(t.Context(), binary, "-test.run", test)
				cmd.Env = append(os.Environ(), "MODEL_SCRIPTS=testdata/"+s.script+".txt", "MODEL_SHRINK=0")
				out, err := cmd.CombinedOutput()
				if err == nil || !strings.Contains(string(out), s.finding+": ") {
					t.Errorf("%s: got %v, want a finding of the kind %s:\n%s", test, err, s.finding, out)
				}
			}
		})
	}
}
