package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// simulatedShell runs commands in fake time, on a simulated network.
type simulatedShell struct {
	t    *testing.T
	w    *swarmtest.World
	home string
}

func (s simulatedShell) try(line string) (code int, output string) {
	var out bytes.Buffer
	both := cli.NewOutput(&out)
	a := newApp(strings.NewReader(""), both, both)
	a.Dial, a.Dir = s.w.Dialer("user"), s.home
	global := []string{"--home", s.home, "--cluster", filepath.Join(s.home, "cluster.json"), "--yes"}
	code = a.run(s.t.Context(), append(global, strings.Fields(line)...))
	return code, out.String()
}

// do runs a command that must succeed, and returns a field of its result.
func (s simulatedShell) do(line, field string) string {
	s.t.Helper()
	code, out := s.try("--json " + line)
	if code != 0 {
		s.t.Fatalf("%s: exit code %d: %s", line, code, out)
	}
	var result map[string]any
	for document := range strings.Lines(out) {
		_ = json.Unmarshal([]byte(document), &result) // other lines are warnings
	}
	value, _ := result[field].(string)
	return value
}

func leafCommands(c *cobra.Command) (names []string) {
	for _, sub := range c.Commands() {
		if !sub.HasSubCommands() && !sub.Hidden && sub.Deprecated == "" {
			names = append(names, commandName(sub))
		}
		names = append(names, leafCommands(sub)...)
	}
	return names
}

// TestNoCommandOutlastsItsTimeout runs the lines of testdata/timeouts.txt on a network that drops all packets.
func TestNoCommandOutlastsItsTimeout(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	const timeout, grace = 3 * time.Second, time.Second // in fake time
	list, err := os.ReadFile("testdata/timeouts.txt")
	if err != nil {
		t.Fatal(err)
	}
	untested := leafCommands(newApp(nil, io.Discard, io.Discard).rootCommand())
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		cluster, err := w.ClusterFile().Encode()
		if err != nil {
			t.Fatal(err)
		}
		write := func(name string, content []byte) {
			if err := os.WriteFile(filepath.Join(s.home, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("cluster.json", cluster)
		write("photo.png", photo())
		write("voice.ogg", voice())
		write("secret.txt", []byte("correct horse\n"))
		bob := s.do("-p bob init --name Bob", "account_id")
		write("phrase.txt", []byte(s.do("-p other init --name Other", "recovery_phrase")))
		device := s.do("init --name Alice", "device_id")
		invitation, _, err := admission.NewLink(rand.Reader, w.ClusterFile().Link(), "", 1, unixms.Of(time.Now()))
		if err != nil {
			t.Fatal(err)
		}
		s.do("contact add "+bob+" --nick bob", "")
		s.do("group create team", "")
		values := strings.NewReplacer("BOB", bob, "DEVICE", device, "INVITATION", invitation.Text(),
			"MESSAGE", s.do("send bob hello", "id"))
		w.Net.Partition("user")

		for line := range strings.Lines(string(list)) {
			line, exempt := strings.CutPrefix(strings.TrimSpace(line), "exempt ")
			if line == "" || line[0] == '#' {
				continue
			}
			untested = slices.DeleteFunc(untested, func(name string) bool {
				return strings.HasPrefix(line+" ", name+" ") || exempt && strings.HasPrefix(name, line+" ")
			})
			if exempt {
				continue
			}
			began := time.Now()
			code, out := s.try(values.Replace(line) + " --timeout " + timeout.String())
			if took := time.Since(began); took > timeout+grace {
				t.Errorf("%s: took %v, want at most %v: %s", line, took, timeout, out)
			}
			if code == cli.ExitUsage || code == cli.ExitBug || strings.Contains(out, "deadline exceeded") {
				t.Errorf("%s: exit code %d: %s", line, code, out)
			}
		}
		for _, name := range untested {
			t.Errorf("testdata/timeouts.txt lacks the command %s", name)
		}
	})
}
