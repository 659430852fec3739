package main

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/internal/clictx"
)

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
	m.version = dockerVersion("windows", "amd64")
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

	m.version = dockerVersion("linux", "arm64")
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
	for _, args := range []string{"up", "up --web", "up", "--web up"} {
		linked := strings.Contains(m.want(args, 0), "http://localhost:17780/#cluster")
		included := m.built["image/usr/share/swarmd/web/sw.js"] != nil
		served := !strings.Contains(string(m.built["Dockerfile"]), "NO_APP")
		if want := args != "up"; linked != want || included != want || served != want {
			t.Errorf("%s: got linked %t, included %t, served %t, want %t", args, linked, included, served, want)
		}
	}
}

func TestProfilesLastAsLongAsTheirCluster(t *testing.T) {
	m := newMachine(t)
	m.want("up", 0, "-p ada send ben hello")
	m.wantCall("-p ada contact add id-of-ben --nick ben", true)
	m.wantCall("-p ben contact add id-of-ada --nick ada", true)
	m.failures = map[string]error{" down": errors.New("volume is in use")}
	m.want("down", exitFailed, "volume is in use")
	m.failures = nil
	m.want("up", 0)
	m.wantCall("-p ada", false)
	m.identity = "2"
	m.want("up", 0, "The cluster is new")
	m.wantCall("-p ada init", true)
	path, err := clictx.Resolve(m.home(), "")
	if got, _ := os.ReadFile(path); err != nil || string(got) != m.identity {
		t.Errorf("the current context: got the cluster file %q, %v, want %q", got, err, m.identity)
	}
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
	m.want("up", 0, "go run ../cmd/sessionctl --home compose/out/testhome", "go run ./testcluster down")
}

var errPortTaken = errors.New("listen tcp4 127.0.0.1:17702: bind: address already in use")

func TestTakenPortStopsTheClusterAndKeepsItsData(t *testing.T) {
	m := newCluster(t)
	m.failures = map[string]error{" up ": errPortTaken}
	m.want("up", exitFailed, "a port is in use", "17702")
	m.wantCall(" down", true)
	m.wantCall("--volumes", false)
}

func TestClusterReturnsAfterItsNetworksWerePruned(t *testing.T) {
	m := newCluster(t)
	for _, remedy := range []string{"up", "heal"} {
		for _, b := range m.boxes {
			b.exit(0)
			b.pruned = true
		}
		m.want("start 1", exitFailed, "heal")
		m.want(remedy, 0)
		m.wantCall("--volumes", false)
		m.wantBroken()
	}
}

func TestNodeThatIsNeverReadyShowsItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.unwell = "node-5"
		m.want("up", exitFailed, "not ready after 2m0s: node-5\nfirst of node-5\n", "node-5 reports: the disk is full")
	})
}

func TestInterruptEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.unwell = "node-5"
		m.stdout, m.stderr = io.Discard, io.Discard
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
	for _, args := range []string{"", "start", "up --wbe", "down --web", "down node-1", "slow 3", "halt 3", "--web",
		"exec 1", "partition 1,2", "partition 1 2 3", "test --devices two"} {
		m.want(args, exitUsage, "Usage:")
		m.wantCall("docker", false)
	}
	for _, args := range []string{"up --nodes 0", "up --nodes 11", "up --port 80", "up --port 65500", "slow 3 200", "slow 3 0s",
		"logs --since yesterday", "logs --since=-1m", "exec 1 --"} {
		m.want(args, exitUsage, "want ")
		m.wantCall("docker", false)
	}
	m.project = "My Lab"
	m.want("up", exitFailed, "COMPOSE_PROJECT_NAME")
	m.wantCall("docker", false)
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

func TestPodmanNamesItsPlatformInOneField(t *testing.T) {
	for _, version := range []string{
		`{"Client": {"OsArch": "linux/arm64", "Os": "linux"}}`,
		`{"Client": {"OsArch": "darwin/amd64", "Os": "darwin"}, "Server": {"OsArch": "linux/arm64", "Os": "linux"}}`,
	} {
		m := newMachine(t)
		m.version = version
		m.want("up", 0, "for linux/arm64")
	}
}

func TestInterruptedIntroductionIsCompleted(t *testing.T) {
	m := newMachine(t)
	m.failures = map[string]error{"-p ben contact add": errors.New("interrupted")}
	m.want("up", exitFailed)
	m.failures = nil
	m.want("up", 0)
	m.wantCall(" init ", false)
	m.wantCall("-p ben contact add", true)
}

func TestEachProjectHasItsOwnImage(t *testing.T) {
	m := newCluster(t)
	first := m.images["starling/swarmd:test-compose"]
	m.project = "second"
	m.out = t.TempDir()
	m.program = "2"
	m.want("up", 0)
	m.wantCall("COMPOSE_PROJECT_NAME=second ", true)
	if got := m.images["starling/swarmd:test-second"]; got == "" || got == first {
		t.Errorf("got the images %v, want another for the second project", m.images)
	}
	file, err := os.ReadFile(m.composeFile())
	if want := "image: starling/swarmd:test-${COMPOSE_PROJECT_NAME:-compose}\n"; err != nil || strings.Count(string(file), want) != strings.Count(string(file), "image:") {
		t.Errorf("got %v, want %q for each service in:\n%s", err, want, file)
	}
	m.want("down", 0)
	if len(m.images) != 1 || m.images["starling/swarmd:test-compose"] != first {
		t.Errorf("after down: got the images %v, want only the first project's, unchanged", m.images)
	}
}
