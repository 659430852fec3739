package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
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

// A tableRow is a command line of testdata/outages.txt.
type tableRow struct {
	line  string
	exits []string // by condition
}

// readOutageTable returns the rows of testdata/outages.txt, which must cover every command.
func readOutageTable(t *testing.T) (rows []tableRow) {
	list, err := os.ReadFile("testdata/outages.txt")
	if err != nil {
		t.Fatal(err)
	}
	untested := leafCommands(newApp(nil, io.Discard, io.Discard).rootCommand())
	for text := range strings.Lines(string(list)) {
		words := strings.Fields(text)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		exempt := words[0] == "exempt"
		line := strings.Join(words[1:], " ")
		if !exempt {
			line = strings.Join(words[len(conditions):], " ")
			rows = append(rows, tableRow{line, words[:len(conditions)]})
		}
		untested = slices.DeleteFunc(untested, func(name string) bool {
			return strings.HasPrefix(line+" ", name+" ") || exempt && strings.HasPrefix(name, line+" ")
		})
	}
	for _, name := range untested {
		t.Errorf("testdata/outages.txt lacks the command %s", name)
	}
	return rows
}

// conditions are the states of the cluster in the columns of testdata/outages.txt.
var conditions = []struct {
	name  string
	nodes int
	begin func(simulatedShell)
}{
	{"packets dropped", 1, func(s simulatedShell) { s.w.Net.Partition("user") }},
	{"nodes off", 1, func(s simulatedShell) { s.w.Crash(s.t, 0) }},
	{"mailbox unavailable", 5, func(s simulatedShell) {
		replicas := s.mailbox("default").Replicas[:2]
		for i, n := range s.w.Nodes() {
			if slices.ContainsFunc(replicas, func(r sessionapi.Replica) bool { return r.ID == n.ID.String() }) {
				s.w.Crash(s.t, i)
			}
		}
	}},
	{"quiet", 1, func(simulatedShell) {}},
}

func (s simulatedShell) write(name string, content []byte) {
	if err := os.WriteFile(filepath.Join(s.home, name), content, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// writeCluster saves the file by which commands find the cluster.
func (s simulatedShell) writeCluster() {
	cluster, err := s.w.ClusterFile().Encode()
	if err != nil {
		s.t.Fatal(err)
	}
	s.write("cluster.json", cluster)
}

// prepareOutage makes the profiles and files that testdata/outages.txt uses, and returns the values of its placeholders.
func (s simulatedShell) prepareOutage() *strings.Replacer {
	s.writeCluster()
	s.write("photo.png", photo())
	s.write("voice.ogg", voice())
	s.write("secret.txt", []byte("correct horse\n"))
	bob := s.do("-p bob init --name Bob", "account_id")
	s.write("phrase.txt", []byte(s.do("-p other init --name Other", "recovery_phrase")))
	device := s.do("init --name Alice", "device_id")
	invitation, _, err := admission.NewLink(rand.Reader, s.w.ClusterFile().Link(), "", 1, unixms.Of(time.Now()))
	if err != nil {
		s.t.Fatal(err)
	}
	s.do("contact add "+bob+" --nick bob", "")
	s.do("group create team", "")
	return strings.NewReplacer("BOB", bob, "DEVICE", device, "INVITATION", invitation.Text(),
		"MESSAGE", s.do("send bob hello", "id"))
}

func TestCommandsEndInTimeAndTellOutageFromSilence(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	const timeout, grace = 3 * time.Second, time.Second // in fake time
	rows := readOutageTable(t)
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	for column, condition := range conditions {
		t.Run(condition.name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: condition.nodes, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
				s := simulatedShell{t, w, t.TempDir()}
				values := s.prepareOutage()
				condition.begin(s)
				for _, row := range rows {
					began := time.Now()
					code, out := s.try(values.Replace(row.line) + " --timeout " + timeout.String())
					if took := time.Since(began); took > timeout+grace {
						t.Errorf("%s: took %v, want at most %v: %s", row.line, took, timeout, out)
					}
					if strconv.Itoa(code) != row.exits[column] {
						t.Errorf("%s: got exit code %d, want %s: %q", row.line, code, row.exits[column], out)
					}
					if strings.Contains(out, "deadline exceeded") || strings.Contains(out, "context canceled") {
						t.Errorf("%s: the output names a context's error: %s", row.line, out)
					}
				}
			})
		})
	}
}
