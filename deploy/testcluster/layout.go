package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// The size and the first port in docker-compose.yml.
const (
	defaultNodes = 5
	defaultPort  = 17700
)

// Limits of a layout. Its ports are offsets from the first: 0 to 9 for clients, 10 to 19 for status pages, and 80 and
// 81 for browsers.
const (
	minNodes   = 3
	maxNodes   = 10
	pageOffset = 10
	portSpan   = 81
	minPort    = 1024
	maxPort    = 65535 - portSpan
)

// nodeConfig is the configuration file in a node's container.
const nodeConfig = "/node/swarmd.yaml"

// A layout is the nodes and the ports of a cluster.
type layout struct {
	founders int   // "swarmd init" makes node-1 to this one
	added    []int // the numbers of the nodes that joined later
	port     int   // of node-1, for clients
}

// nodes returns the numbers of all nodes.
func (l layout) nodes() []int {
	var numbers []int
	for n := range l.founders {
		numbers = append(numbers, n+1)
	}
	return append(numbers, l.added...)
}

func (l layout) clientAddr(number int) string { return fmt.Sprintf("127.0.0.1:%d", l.port+number-1) }

func (l layout) pageAddr(number int) string {
	return fmt.Sprintf("127.0.0.1:%d", l.port+pageOffset+number-1)
}

// nodeName returns the name of a node, which is also that of its service and its volume.
func nodeName(number int) string { return fmt.Sprintf("node-%d", number) }

// nodeNumber is the inverse of nodeName. It returns 0 for any other name.
func nodeNumber(name string) int {
	number, err := strconv.Atoi(strings.TrimPrefix(name, "node-"))
	if err != nil || number < 1 || name != nodeName(number) {
		return 0
	}
	return number
}

// peerName returns a node's name on the network of the nodes.
func peerName(number int) string { return fmt.Sprintf("peer-%d", number) }

// dockerName returns the engine's name for a volume or a network of the compose file.
func (c *cluster) dockerName(name string) string { return c.project + "_" + name }

// nodeVolumes returns the numbers of the nodes that have a volume, in order.
func (c *cluster) nodeVolumes(ctx context.Context) ([]int, error) {
	names, err := c.docker(ctx, "volume", "ls", "--quiet")
	if err != nil {
		return nil, err
	}
	var numbers []int
	for name := range strings.FieldsSeq(names) {
		name, own := strings.CutPrefix(name, c.dockerName(""))
		if number := nodeNumber(name); own && number > 0 {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// readLayout reads the layout from the configurations in the volumes, which outlast the containers and are the same
// for every checkout. It has no founders if there is no cluster.
func (c *cluster) readLayout(ctx context.Context) (layout, error) {
	var l layout
	volumes, err := c.nodeVolumes(ctx)
	if err != nil {
		return l, err
	}
	for _, number := range volumes {
		if number <= l.founders {
			continue
		}
		founders, port, err := c.readConfig(ctx, number)
		switch {
		case errors.Is(err, errEmptyVolume): // an interrupted command has left it
		case err != nil:
			return l, fmt.Errorf("read the configuration of %s: %w", nodeName(number), err)
		case founders == 0:
			l.added = append(l.added, number)
		default:
			l.founders = founders
			l.port = port - (number - 1)
		}
	}
	return l, nil
}

var errEmptyVolume = errors.New("the volume has no configuration")

// readConfig returns a node's published port, and the number of founders if it is one of them.
func (c *cluster) readConfig(ctx context.Context, number int) (founders, port int, err error) {
	out, err := c.execute(ctx, command{
		args: []string{"docker", "run", "--rm", "--pull", "never", "--network", "none",
			"--volume", c.dockerName(nodeName(number)) + ":/node:ro",
			c.image(), "config", "explain", "--json", "--config", nodeConfig},
		env: []string{enginePlatform},
	})
	if err != nil && strings.Contains(err.Error(), nodeConfig+" does not exist") {
		return 0, 0, errEmptyVolume
	}
	if err != nil {
		return 0, 0, err
	}
	var config struct {
		Keys []struct {
			Key   string
			Value json.RawMessage
		}
	}
	if err := json.Unmarshal([]byte(out), &config); err != nil {
		return 0, 0, err
	}
	var addrs []string
	for _, k := range config.Keys {
		switch k.Key {
		case "bootstrap_expect":
			err = errors.Join(err, json.Unmarshal(k.Value, &founders))
		case "advertise.client":
			err = errors.Join(err, json.Unmarshal(k.Value, &addrs))
		}
	}
	if err != nil {
		return 0, 0, err
	}
	for _, addr := range addrs {
		if published, err := netip.ParseAddrPort(addr); err == nil {
			return founders, int(published.Port()), nil
		}
	}
	return 0, 0, fmt.Errorf("advertise.client is %q, want a published port among them", addrs)
}
