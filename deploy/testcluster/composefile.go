package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// composeFile is docker-compose.yml with the cluster's layout. An override would not do: it can neither remove a
// service nor replace a port.
func (c *cluster) composeFile() string { return filepath.Join(c.out, ".compose.yml") }

func (c *cluster) writeComposeFile(l layout) error {
	template, err := os.ReadFile(c.composePath("docker-compose.yml"))
	if err != nil {
		return err
	}
	text, err := l.apply(template)
	if err != nil {
		return fmt.Errorf("read docker-compose.yml: %w", err)
	}
	if err := os.MkdirAll(c.out, 0o755); err != nil {
		return err
	}
	return os.WriteFile(c.composeFile(), text, 0o644)
}

// A composeModel has the parts of a compose file that depend on the layout, and keeps the others.
type composeModel struct {
	Services map[string]service
	Volumes  map[string]any
	Other    map[string]any `yaml:",inline"`
}

type service struct {
	Command     []string
	Environment map[string]string `yaml:",omitempty"`
	Networks    map[string]any    `yaml:",omitempty"`
	Ports       []string          `yaml:",omitempty"`
	Volumes     []string
	Other       map[string]any `yaml:",inline"`
}

// apply returns the text of docker-compose.yml, changed to have the layout.
func (l layout) apply(template []byte) ([]byte, error) {
	var m composeModel
	if err := yaml.Unmarshal(template, &m); err != nil {
		return nil, err
	}
	original := maps.Clone(m.Services)
	setup := original["init"]
	for number := 1; number <= defaultNodes; number++ {
		name := nodeName(number)
		if original[name].Networks == nil {
			return nil, fmt.Errorf("it has no service %s with networks", name)
		}
		delete(m.Services, name)
		delete(m.Volumes, name)
		setup.Volumes = slices.DeleteFunc(setup.Volumes, func(v string) bool { return strings.HasPrefix(v, name+":") })
	}
	for _, number := range l.nodes() {
		name := nodeName(number)
		like := min(number, defaultNodes)
		m.Services[name] = original[nodeName(like)].asNode(number, l.port-defaultPort+number-like)
		m.Volumes[name] = map[string]any{}
		setup.Volumes = append(setup.Volumes, name+":"+setupDir(number))
	}
	for i, arg := range setup.Command {
		switch flag, _, _ := strings.Cut(arg, "="); flag {
		case "--nodes":
			setup.Command[i] = fmt.Sprintf("%s=%d", flag, l.founders)
		case "--base-port":
			setup.Command[i] = fmt.Sprintf("%s=%d", flag, l.port)
		}
	}
	m.Services["init"] = setup
	return yaml.Marshal(m)
}

// setupDir returns the path of a node's volume in the service init.
func setupDir(number int) string { return "/cluster/" + nodeName(number) }

// publishedPort matches the ports of this machine in docker-compose.yml.
var publishedPort = regexp.MustCompile(`\b177\d\d\b`)

// asNode returns a copy of s for the given node, with its published ports shifted.
func (s service) asNode(number, shift int) service {
	move := func(text string) string {
		return publishedPort.ReplaceAllStringFunc(text, func(digits string) string {
			port, _ := strconv.Atoi(digits) // the pattern has only digits
			return strconv.Itoa(port + shift)
		})
	}
	s.Volumes = []string{nodeName(number) + ":/node"}
	s.Networks = maps.Clone(s.Networks)
	s.Networks["peers"] = map[string]any{"aliases": []string{peerName(number)}}
	s.Ports = slices.Clone(s.Ports)
	for i, port := range s.Ports {
		s.Ports[i] = move(port)
	}
	s.Environment = maps.Clone(s.Environment)
	for name, value := range s.Environment {
		s.Environment[name] = move(value)
	}
	return s
}
