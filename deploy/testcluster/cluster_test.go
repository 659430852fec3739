package main

import (
	"archive/tar"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// A machine is a checkout with a fake go, docker and Compose.
type machine struct {
	*cluster
	t        *testing.T
	platform string           // of the engine
	program  string           // the compiler's output
	identity string           // the cluster file that Compose writes
	healthy  []string         // services
	failures map[string]error // by a part of the command line

	calls []string // of the last run
	label string   // of the image
	built files
	modes map[string]int64
}

func newMachine(t *testing.T) *machine {
	root := t.TempDir()
	m := &machine{t: t, platform: "linux/amd64", program: "1", identity: "1", healthy: nodes}
	m.cluster = &cluster{root: root, workDir: root, project: "compose", execute: m.answer}
	m.out = m.composePath("out")
	m.buildWeb = func(_ context.Context, o webapp.BuildOptions) (string, error) {
		return "", write(filepath.Join(o.Out, "sw.js"), "app")
	}
	dockerfile, err := os.ReadFile("../compose/Dockerfile")
	if err := errors.Join(err, write(m.composePath("Dockerfile"), string(dockerfile))); err != nil {
		t.Fatal(err)
	}
	return m
}

func write(name, text string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
}

func (m *machine) answer(_ context.Context, c command) (string, error) {
	line := strings.Join(slices.Concat(c.env, c.args), " ")
	m.calls = append(m.calls, line)
	has := func(part string) bool { return strings.Contains(line, part) }
	after := func(arg string) []string { return c.args[slices.Index(c.args, arg)+1:] }
	for part, err := range m.failures {
		if has(part) {
			return "", err
		}
	}
	switch {
	case has("go env"):
		return "linux\namd64\n1", nil
	case has("go build"):
		return "", write(after("-o")[0]+"swarmd", m.program)
	case has("docker version"):
		return m.platform, nil
	case has("docker images") && after("--filter")[0] == "label="+m.label:
		return "0123", nil
	case has("docker build"):
		m.label = after("--label")[0]
		return "", m.unpack(tar.NewReader(c.stdin))
	case has("docker ps"):
		return strings.Join(m.healthy, "\n"), nil
	case has(" up "):
		return "", write(m.clusterFile(), m.identity)
	case has(" logs "):
		return "log of " + strings.Join(after("--tail")[1:], " "), nil
	case has("swarmd link"):
		return `{"web_link": "http://localhost:17780/#cluster"}`, nil
	}
	return "", nil
}

func (m *machine) unpack(r *tar.Reader) error {
	m.built, m.modes = files{}, map[string]int64{}
	for {
		h, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		m.modes[h.Name] = h.Mode
		if m.built[h.Name], err = io.ReadAll(r); err != nil {
			return err
		}
	}
}

// want runs a command line, checks its exit code and parts of its output, and returns the output.
func (m *machine) want(args string, exit int, parts ...string) string {
	m.t.Helper()
	var out strings.Builder
	m.stdout, m.stderr, m.calls = &out, &out, nil
	if got := m.run(m.t.Context(), strings.Fields(args)); got != exit {
		m.t.Fatalf("%s: got exit code %d, want %d:\n%s", args, got, exit, &out)
	}
	for _, part := range parts {
		if !strings.Contains(out.String(), part) {
			m.t.Errorf("%s: want %q in:\n%s", args, part, &out)
		}
	}
	return out.String()
}

func (m *machine) wantCall(part string, want bool) {
	m.t.Helper()
	if calls := strings.Join(m.calls, "\n"); strings.Contains(calls, part) != want {
		m.t.Errorf("want a call with %q: %t, got:\n%s", part, want, calls)
	}
}

func TestUnusableDockerIsExplained(t *testing.T) {
	for want, failures := range map[string]map[string]error{
		"not installed":   {"docker": exec.ErrNotFound},
		"does not answer": {"docker version": errors.New("cannot connect")},
		"may not use":     {"docker version": errors.New("connect: permission denied")},
		"find Compose":    {"compose version": exec.ErrNotFound},
	} {
		m := newMachine(t)
		m.failures = failures
		for _, args := range []string{"up", "down"} {
			m.want(args, exitFailed, want, "go run ./cmd/swarmd dev")
			m.wantCall("go build", false)
		}
	}
	m := newMachine(t)
	m.platform = "windows/amd64"
	m.want("up", exitFailed, "Linux containers")
}

func TestEitherComposeIsUsed(t *testing.T) {
	for missing, used := range map[string]string{"docker compose ": "docker-compose", "docker-compose ": "docker compose"} {
		m := newMachine(t)
		m.failures = map[string]error{missing: exec.ErrNotFound}
		m.want("up", 0)
		m.wantCall(used+" --project-name compose --file", true)
	}
}

func TestProgramsAreCompiledForTheEngine(t *testing.T) {
	m := newMachine(t)
	m.want("up", 0)
	m.wantCall("CGO_ENABLED=0", false)

	m.failures = map[string]error{"-static": errors.New("cannot find -lc")}
	m.want("up", 0)
	m.wantCall("GOOS=linux GOARCH=amd64 CGO_ENABLED=0", true)

	m.platform = "linux/arm64"
	m.want("up", 0)
	m.wantCall("GOOS=linux GOARCH=arm64 CGO_ENABLED=0", true)
	m.wantCall("CGO_ENABLED=1", false)
}

func TestImageIsCompleteWithoutARegistry(t *testing.T) {
	m := newMachine(t)
	m.want("up", 0)
	dockerfile := string(m.built["Dockerfile"])
	if !strings.HasPrefix(dockerfile, "FROM scratch") || strings.Count(strings.ToUpper(dockerfile), "FROM") != 1 {
		t.Errorf("the Dockerfile needs another image:\n%s", dockerfile)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(m.built["image/etc/ssl/certs/ca-certificates.crt"]) {
		t.Error("the image has no root certificates")
	}
	for name, want := range map[string]int64{"image/usr/": 0o755, "image/usr/bin/swarmd": 0o755, "image/tmp/": 0o1777} {
		if got := m.modes[name]; got != want {
			t.Errorf("%s: got mode %o, want %o", name, got, want)
		}
	}
}

func TestImageIsBuiltOnlyAfterAChange(t *testing.T) {
	m := newMachine(t)
	m.want("up", 0)
	m.want("up", 0)
	m.wantCall("docker build", false)
	m.program = "2"
	m.want("up", 0)
	m.wantCall("docker build", true)
	m.wantCall(" down", false)
}

func TestWebAppFollowsTheFlag(t *testing.T) {
	m := newMachine(t)
	for _, args := range []string{"up", "up --web", "up"} {
		linked := strings.Contains(m.want(args, 0), "http://localhost:17780/#cluster")
		included := m.built["image/usr/share/swarmd/web/sw.js"] != nil
		served := !strings.Contains(string(m.built["Dockerfile"]), "NO_APP")
		if want := args == "up --web"; linked != want || included != want || served != want {
			t.Errorf("%s: got linked %t, included %t, served %t, want %t", args, linked, included, served, want)
		}
	}
}

func TestProfilesLastAsLongAsTheirCluster(t *testing.T) {
	m := newMachine(t)
	createAlice := func() {
		m.want("up", 0, "-p alice init")
		if err := write(filepath.Join(m.home(), "profiles", "alice", "keys"), ""); err != nil {
			t.Fatal(err)
		}
	}
	createAlice()
	m.failures = map[string]error{" down": errors.New("volume is in use")}
	m.want("down", exitFailed, "volume is in use")
	m.failures = nil
	if out := m.want("up", 0); strings.Contains(out, "-p alice init") {
		t.Errorf("want Alice kept, got:\n%s", out)
	}
	m.identity = "2"
	createAlice()
	m.want("down", 0)
	m.want("down", 0)
	m.wantCall("down --volumes", true)
	if left, err := os.ReadDir(m.out); err != nil || len(left) > 0 {
		t.Errorf("got files %v, %v, want none", left, err)
	}
}

func TestCommandsFitTheWorkingDirectory(t *testing.T) {
	m := newMachine(t)
	m.workDir = filepath.Join(m.root, "deploy")
	m.want("up", 0, "go run ../cmd/sessionctl --cluster compose/out/cluster.json", "go run ./testcluster down")
}

func TestTakenPortStopsTheClusterAndKeepsItsData(t *testing.T) {
	m := newMachine(t)
	m.failures = map[string]error{" up ": errors.New("listen tcp4 127.0.0.1:17702: bind: address already in use")}
	m.want("up", exitFailed, "a port is in use", "17702")
	m.wantCall(" down", true)
	m.wantCall("--volumes", false)
}

func TestNodeThatIsNeverReadyShowsItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.healthy = nodes[:4]
		m.want("up", exitFailed, "not ready after 2m0s: node-5\nlog of node-5\n")
	})
}

func TestInterruptEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.healthy, m.stderr = nil, io.Discard
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := m.run(ctx, []string{"up"}); got != exitInterrupted {
			t.Errorf("got exit code %d, want %d", got, exitInterrupted)
		}
		m.wantCall(" logs ", false)
	})
}

func TestWrongArgumentsRunNothing(t *testing.T) {
	m := newMachine(t)
	for _, args := range []string{"", "start", "up --wbe", "down --web", "down node-1"} {
		m.want(args, exitUsage, "Usage:")
		m.wantCall("docker", false)
	}
}

// docker-compose 1.29 ignores pull_policy, so a service must also build its image or wait for init, which does.
func TestComposeFilesNeverPull(t *testing.T) {
	for _, name := range []string{"docker-compose.yml", "host.yml"} {
		var file struct {
			Services map[string]struct {
				Build      any
				PullPolicy string         `yaml:"pull_policy"`
				DependsOn  map[string]any `yaml:"depends_on"`
			}
		}
		text, err := os.ReadFile("../compose/" + name)
		if err := errors.Join(err, yaml.Unmarshal(text, &file)); err != nil || len(file.Services) == 0 {
			t.Fatalf("%s: got %d services, %v", name, len(file.Services), err)
		}
		for service, s := range file.Services {
			if s.PullPolicy != "never" || s.Build == nil && s.DependsOn["init"] == nil {
				t.Errorf("%s: service %s may pull its image", name, service)
			}
		}
	}
}

func TestAnotherProjectLeavesTheProfilesAlone(t *testing.T) {
	m := newMachine(t)
	m.want("up", 0)
	first := m.project
	m.project = "second"
	m.want("up", exitFailed, "STARLING_OUT")
	m.want("down", exitFailed, "STARLING_OUT")
	if _, err := os.Stat(m.home()); err != nil {
		t.Errorf("the first project's profiles: %v", err)
	}
	m.project = first
	m.want("down", 0)
	m.project = "second"
	m.want("up", 0)
}
