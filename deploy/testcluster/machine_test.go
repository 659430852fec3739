package main

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// A machine is a checkout with a fake go, docker, Compose and sessionctl.
type machine struct {
	*cluster
	t        *testing.T
	version  string           // the output of docker version
	program  string           // the compiler's output
	identity string           // the cluster file that Compose writes
	unwell   string           // a node that always reports a problem
	failures map[string]error // by a part of the command line
	e2e      func() error     // stands in for sessionctl e2e run

	mu      sync.Mutex
	boxes   map[string]*box    // by service, which is also the container's name
	volumes map[string]*config // by name in the compose file; nil: empty

	calls  []string          // of the last run
	images map[string]string // the label of each
	built  files
	modes  map[string]int64
}

// A box is a container.
type box struct {
	service
	state    string
	exitCode int
	aliases  map[string][]string // by the engine's name for the network
	fault    injected
	pruned   bool // its network was deleted
}

// config is the part of a node's configuration that determines the layout.
type config struct {
	founders int
	client   string
}

func dockerVersion(os, arch string) string {
	return fmt.Sprintf(`{"Client": {"Os": "darwin", "Arch": "arm64"}, "Server": {"Os": %q, "Arch": %q}}`, os, arch)
}

func newMachine(t *testing.T) *machine {
	root := t.TempDir()
	m := &machine{t: t, version: dockerVersion("linux", "amd64"), program: "1", identity: "1",
		boxes: map[string]*box{}, volumes: map[string]*config{}, images: map[string]string{}}
	m.cluster = &cluster{root: root, workDir: root, project: "compose", execute: m.answer}
	m.out = m.composePath("out")
	m.buildWeb = func(_ context.Context, o webapp.BuildOptions) (string, error) {
		return "", write(filepath.Join(o.Out, "sw.js"), "app")
	}
	for _, name := range []string{"Dockerfile", "docker-compose.yml"} {
		text, err := os.ReadFile("../compose/" + name)
		if err := errors.Join(err, write(m.composePath(name), string(text))); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// newCluster returns a machine after "up".
func newCluster(t *testing.T) *machine {
	m := newMachine(t)
	m.want("up", 0)
	return m
}

func write(name, text string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
}

// words are the arguments of a command.
type words []string

func (w words) after(word string) words { return w[slices.Index(w, word)+1:] }
func (w words) last() string            { return w[len(w)-1] }

func (m *machine) answer(ctx context.Context, c command) (string, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	line := strings.Join(slices.Concat(c.env, c.args), " ")
	has := func(part string) bool { return strings.Contains(line, part) }
	args := words(c.args)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls = append(m.calls, line)
	for part, err := range m.failures {
		if has(part) {
			return "", err
		}
	}
	switch {
	case has("go env"):
		return "linux\namd64\n1", nil
	case has("go build"):
		return "", write(args.after("-o")[0]+"swarmd", m.program)
	case has("compose version"):
		return "", nil
	case has(" --project-name "):
		return m.answerCompose(args.after("--project-directory")[1:])
	case args[0] == "docker":
		return m.answerDocker(c, args[1:])
	case has(" e2e run"):
		m.mu.Unlock() // it calls the fault program
		defer m.mu.Lock()
		return "", m.e2e()
	}
	return m.answerSessionctl(args.after("-p"))
}

func (m *machine) answerSessionctl(args words) (string, error) {
	profile := filepath.Join(m.home(), "profiles", args[0])
	account := fmt.Sprintf(`{"account_id": "id-of-%s"}`, args[0])
	if args[1] == "init" {
		return account, write(profile, "")
	}
	_, err := os.Stat(profile)
	return account, err
}

func (m *machine) answerCompose(args words) (string, error) {
	var file composeModel
	text, err := os.ReadFile(m.composeFile())
	if err := errors.Join(err, yaml.Unmarshal(text, &file)); err != nil {
		return "", err
	}
	switch args[0] {
	case "down":
		maps.DeleteFunc(m.boxes, func(name string, _ *box) bool { return file.Services[name].Command != nil })
		if slices.Contains(args, "--volumes") {
			maps.DeleteFunc(m.volumes, func(name string, _ *config) bool { return file.Volumes[name] != nil })
		}
		return "", nil
	case "rm":
		delete(m.boxes, args.last())
		return "", nil
	}
	for name := range file.Volumes {
		if m.volumes[name] == nil {
			m.volumes[name] = nil
		}
	}
	switch {
	case slices.Contains(args, "--entrypoint"):
		return "", nil
	case slices.Contains(args, "join-token"):
		return "token", nil
	case slices.Contains(args, "join"):
		_, client, _ := strings.Cut(args.after("--client")[0], ",")
		m.volumes[filepath.Base(args.after("--out")[0])] = &config{client: client}
		return "", nil
	case slices.Contains(args, "--no-deps"):
		return "", m.startService(args.last(), file.Services[args.last()])
	}
	if slices.Contains(args, "--force-recreate") {
		clear(m.boxes)
	}
	err = m.runInit(file.Services["init"].Command)
	for name, s := range file.Services {
		if name != "init" && err == nil {
			err = m.startService(name, s)
		}
	}
	return "", err
}

func (m *machine) runInit(args []string) error {
	var founders, port int
	for _, arg := range args {
		_, _ = fmt.Sscanf(arg, "--nodes=%d", &founders)
		_, _ = fmt.Sscanf(arg, "--base-port=%d", &port)
	}
	for i := range founders {
		if m.volumes[nodeName(i+1)] == nil {
			m.volumes[nodeName(i+1)] = &config{founders, fmt.Sprintf("127.0.0.1:%d", port+i)}
		}
	}
	return write(m.clusterFile(), m.identity)
}

// startService starts a node, and fails if its container does not fit its volume.
func (m *machine) startService(name string, s service) error {
	if c := m.volumes[name]; c == nil || !slices.Contains(s.Ports, c.client+":7700") {
		return fmt.Errorf("%s has the configuration %v and the ports %v", name, c, s.Ports)
	}
	b := m.boxes[name]
	if b == nil || !maps.Equal(b.Environment, s.Environment) {
		b = &box{service: s, aliases: map[string][]string{
			m.project + "_clients": {name},
			m.project + "_peers":   {name, s.Networks["peers"].(map[string]any)["aliases"].([]any)[0].(string)},
		}}
		m.boxes[name] = b
	}
	return b.start()
}

func (b *box) start() error {
	if b.state == "paused" {
		return errors.New("cannot start a paused container")
	}
	if b.pruned {
		return errors.New("Error response from daemon: network 5d0c4e not found")
	}
	b.state = "running"
	return nil
}

func (m *machine) answerDocker(c command, args words) (string, error) {
	b := m.boxes[args.last()]
	switch args[0] {
	case "version":
		return m.version, nil
	case "images":
		if args.after("--filter")[0] == "label="+m.images[args.last()] {
			return "0123", nil
		}
	case "build":
		m.images[args.after("--tag")[0]] = args.after("--label")[0]
		return "", m.unpack(tar.NewReader(c.stdin))
	case "image":
		delete(m.images, args.last())
	case "volume":
		return m.answerVolume(args[1:]), nil
	case "network":
		return "", b.answerNetwork(args[1:])
	case "run":
		return m.explainConfig(strings.TrimSuffix(args.after("--volume")[0], ":/node:ro"))
	case "ps":
		return strings.Join(slices.Collect(maps.Keys(m.boxes)), "\n"), nil
	case "inspect":
		return m.inspect(args[1:])
	case "exec":
		return m.answerSwarmd(args[slices.Index(args, "swarmd")-1], args.after("swarmd"))
	case "logs":
		return "", answerLogs(c.stderr, args)
	case "stop":
		b.exit(0)
	case "kill":
		b.exit(137)
	case "start":
		return "", b.start()
	case "unpause":
		b.state = "running"
	}
	return "", nil
}

func (b *box) exit(code int) {
	b.state = "exited"
	b.exitCode = code
	b.fault = injected{}
}

func (m *machine) answerVolume(args words) string {
	if args[0] == "rm" {
		delete(m.volumes, strings.TrimPrefix(args[1], m.project+"_"))
	}
	names := "other_node-9\nother_" + m.project + "_node-8"
	for name := range m.volumes {
		names += "\n" + m.project + "_" + name
	}
	return names
}

func (b *box) answerNetwork(args words) error {
	network := args[len(args)-2]
	if args[0] == "disconnect" {
		delete(b.aliases, network)
		return nil
	}
	if _, connected := b.aliases[network]; connected {
		return errors.New("endpoint already exists")
	}
	b.aliases[network] = args.after("--alias")[:1]
	return nil
}

func (m *machine) explainConfig(volume string) (string, error) {
	c := m.volumes[strings.TrimPrefix(volume, m.project+"_")]
	if c == nil {
		return "", errors.New("read configuration: /node/swarmd.yaml does not exist")
	}
	return fmt.Sprintf(`{"keys": [{"key": "bootstrap_expect", "value": %d},
		{"key": "advertise.client", "value": ["node:7700", %q]}]}`, c.founders, c.client), nil
}

func (m *machine) inspect(names []string) (string, error) {
	type object = map[string]any
	var all []object
	for _, name := range names {
		b := m.boxes[name]
		var env []string
		for key, value := range b.Environment {
			env = append(env, key+"="+value)
		}
		ports, networks := object{}, object{}
		for _, port := range b.Ports {
			parts := strings.Split(port, ":")
			ports[parts[2]+"/tcp"] = []object{{"HostPort": parts[1]}}
		}
		for network, aliases := range b.aliases {
			networks[network] = object{"Aliases": aliases}
		}
		all = append(all, object{
			"Name":            "/" + name,
			"State":           object{"Status": b.state, "ExitCode": b.exitCode},
			"Config":          object{"Env": env, "Labels": object{"com.docker.compose.service": name}},
			"HostConfig":      object{"PortBindings": ports},
			"NetworkSettings": object{"Networks": networks},
		})
	}
	text, err := json.Marshal(all)
	return string(text), err
}

func (m *machine) wantBroken(want ...string) {
	m.t.Helper()
	if got := m.broken(); !slices.Equal(got, want) {
		m.t.Errorf("got faults on %q, want them on %q", got, want)
	}
}

func (m *machine) wantNodes(want int) {
	m.t.Helper()
	if len(m.boxes) != want {
		m.t.Errorf("got containers %v, want %d", slices.Sorted(maps.Keys(m.boxes)), want)
	}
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
	m.arch, m.composeTool = "", nil // each command is a new process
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
