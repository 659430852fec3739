package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// States of a container. The others, such as "exited" and "created", mean that it is down.
const (
	running    = "running"
	paused     = "paused"
	restarting = "restarting"
)

// exitKilled is the exit code of a container that got SIGKILL.
const exitKilled = 137

// askTimeout limits one question to a node.
const askTimeout = 15 * time.Second

// A node is a container of the project.
type node struct {
	name      string // of the service
	number    int    // 0 if the service is no node
	container string // its name
	state     string
	exitCode  int
	page      string              // the address of its status page
	aliases   map[string][]string // by network of the compose file; absent if it is disconnected
	injects   bool                // it accepts "swarmd fault"

	// Set by askFaults.
	fault  injected
	silent bool // it runs, but does not answer
}

// injected is the output of "swarmd fault show".
type injected struct {
	Cut     bool     `json:"cut"`
	From    []string `json:"from"` // host names
	DelayMS int64    `json:"delay_ms"`
	Loss    float64  `json:"loss"`
	ClockMS int64    `json:"clock_ms"`
}

// String describes the faults, or returns "" if there are none.
func (f injected) String() string {
	var parts []string
	if f.Cut {
		parts = append(parts, "cut off")
	}
	if names := f.fromNodes(); len(names) > 0 {
		parts = append(parts, "cut off from "+strings.Join(names, ", "))
	}
	if f.DelayMS != 0 {
		parts = append(parts, fmt.Sprint("slowed by ", time.Duration(f.DelayMS)*time.Millisecond))
	}
	if f.Loss != 0 {
		parts = append(parts, fmt.Sprintf("losing %.4g%% of its packets", 100*f.Loss))
	}
	if f.ClockMS != 0 {
		parts = append(parts, fmt.Sprint("off the clock by ", time.Duration(f.ClockMS)*time.Millisecond))
	}
	return strings.Join(parts, " and ")
}

// fromNodes returns f.From with one name for each node.
func (f injected) fromNodes() []string {
	return slices.DeleteFunc(slices.Clone(f.From), func(host string) bool {
		number, isPeer := strings.CutPrefix(host, "peer-")
		return isPeer && slices.Contains(f.From, "node-"+number)
	})
}

func (n *node) isDown() bool { return n.state != running && n.state != paused && n.state != restarting }

// wantedAliases returns the name that the node needs on each network.
func (n *node) wantedAliases() map[string]string {
	return map[string]string{"clients": n.name, "peers": peerName(n.number)}
}

// lostNetworks returns the networks on which the others cannot find the node. A container that was disconnected and
// connected again has lost its alias.
func (n *node) lostNetworks() []string {
	wanted := n.wantedAliases()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(wanted)), func(network string) bool {
		return slices.Contains(n.aliases[network], wanted[network])
	})
}

// stateText completes the sentence "node-3 is ..." with the state of its container.
func (n *node) stateText() string {
	switch {
	case !n.isDown():
		return n.state
	case n.exitCode == exitKilled:
		return "killed"
	}
	return "stopped"
}

// faults completes the sentence "node-3 is ..." with all that heal would undo, or returns "".
func (n *node) faults() string {
	var parts []string
	if n.isDown() || n.state == paused {
		parts = append(parts, n.stateText())
	}
	for _, network := range n.lostNetworks() {
		parts = append(parts, fmt.Sprintf("disconnected from the network %q", network))
	}
	if text := n.fault.String(); text != "" {
		parts = append(parts, text)
	}
	return strings.Join(parts, " and ")
}

// summary completes the sentence "node-3 is ..." with its faults, or else its state.
func (n *node) summary() string {
	text := cmp.Or(n.faults(), n.state)
	if n.silent {
		text += ", but does not answer"
	}
	return text
}

// inspection is the part of "docker inspect" that a node needs.
type inspection struct {
	Name  string
	State struct {
		Status   string
		ExitCode int
	}
	Config struct {
		Env    []string
		Labels map[string]string
	}
	HostConfig struct {
		PortBindings map[string][]struct{ HostPort string }
	}
	NetworkSettings struct {
		Networks map[string]struct{ Aliases []string }
	}
}

// containers returns the containers of the nodes and of the service init, in order.
func (c *cluster) containers(ctx context.Context) ([]*node, error) {
	ids, err := c.docker(ctx, "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project="+c.project)
	if err != nil || ids == "" {
		return nil, err
	}
	out, err := c.docker(ctx, append([]string{"inspect"}, strings.Fields(ids)...)...)
	if err != nil {
		return nil, err
	}
	var inspections []inspection
	if err := json.Unmarshal([]byte(out), &inspections); err != nil {
		return nil, fmt.Errorf("read the output of docker inspect: %w", err)
	}
	var all []*node
	for _, i := range inspections {
		n := c.nodeOf(i)
		oneOff := i.Config.Labels["com.docker.compose.oneoff"] == "True"
		if !oneOff && (n.number > 0 || n.name == "init") { // a node of host.yml can be in the same project
			all = append(all, n)
		}
	}
	slices.SortFunc(all, func(a, b *node) int { return a.number - b.number })
	return all, nil
}

func (c *cluster) nodeOf(i inspection) *node {
	name := i.Config.Labels["com.docker.compose.service"]
	n := &node{
		name:      name,
		number:    nodeNumber(name),
		container: strings.TrimPrefix(i.Name, "/"),
		state:     i.State.Status,
		exitCode:  i.State.ExitCode,
		aliases:   map[string][]string{},
		injects:   slices.Contains(i.Config.Env, "SWARMD_TEST_FAULTS=true"),
	}
	for _, binding := range i.HostConfig.PortBindings["7703/tcp"] {
		n.page = "http://127.0.0.1:" + binding.HostPort + "/"
	}
	for network, endpoint := range i.NetworkSettings.Networks {
		n.aliases[strings.TrimPrefix(network, c.dockerName(""))] = endpoint.Aliases
	}
	return n
}

// nodes returns the nodes in order, without their injected faults. It fails if there are none.
func (c *cluster) nodes(ctx context.Context) ([]*node, error) {
	if c.arch == "" {
		if err := c.findEngine(ctx); err != nil {
			return nil, err
		}
	}
	all, err := c.containers(ctx)
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(all, func(n *node) bool { return n.number == 0 })
	if len(nodes) == 0 {
		return nil, fmt.Errorf("the Compose project %q has no nodes\ntry: %s up", c.project, c.self())
	}
	return nodes, nil
}

// survey returns the nodes with their injected faults.
func (c *cluster) survey(ctx context.Context) ([]*node, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(nodes, func(n *node) bool { return n.injects }) {
		return nil, fmt.Errorf("the nodes run without test_faults\n"+
			"try: %s up   # keeps the cluster's data", c.self())
	}
	var asking sync.WaitGroup
	for _, n := range nodes {
		if n.state == running {
			asking.Go(func() { c.askFaults(ctx, n) })
		}
	}
	asking.Wait()
	return nodes, ctx.Err()
}

func (c *cluster) askFaults(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	out, err := c.swarmd(ctx, n, "fault", "show", "--json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &n.fault)
	}
	n.silent = err != nil
}

// typedNode matches the ways to name a node on the command line.
var typedNode = regexp.MustCompile(`(?i)^(?:node-?)?(\d+)$`)

// choose returns the named nodes, each once.
func choose(nodes []*node, names []string) ([]*node, error) {
	var chosen []*node
	for _, name := range names {
		number := 0
		if match := typedNode.FindStringSubmatch(name); match != nil {
			number, _ = strconv.Atoi(match[1]) // one that is too large matches no node
		}
		i := slices.IndexFunc(nodes, func(n *node) bool { return n.number == number })
		if i < 0 {
			return nil, usagef("no node is called %q: the cluster has %s", name, strings.Join(namesOf(nodes), ", "))
		}
		if !slices.Contains(chosen, nodes[i]) {
			chosen = append(chosen, nodes[i])
		}
	}
	return chosen, nil
}

func namesOf(nodes []*node) []string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.name)
	}
	return names
}

// bestInformed returns the node that best knows the cluster: one without faults, or else any that answers, or else nil.
func bestInformed(nodes []*node) *node {
	var found *node
	for _, n := range nodes {
		if n.state != running || n.silent {
			continue
		}
		if n.faults() == "" {
			return n
		}
		if found == nil {
			found = n
		}
	}
	return found
}
