package node

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/text/input"
)

// lostWebFile, in the data directory, holds the address of the web endpoint that a cluster had before a restore,
// if the restored node does not continue it. It lasts until the node's web settings change.
const lostWebFile = "lost-web"

// mainEndpoint returns the web endpoint that phones depend on most: one that serves the app, and preferably own. It
// returns "" if d lists none.
func mainEndpoint(d *directory.Directory, own string) string {
	addrs := []string{own}
	for _, n := range d.Nodes {
		if n.State != directory.Removed {
			addrs = append(addrs, n.ClientAddrs...)
		}
	}
	return cmp.Or(directory.AppURL(addrs), cmp.Or(directory.WebAddrs(addrs)...))
}

// reportLostWeb adds a problem to s while no node serves the endpoint that lostWebFile names.
func (n *Node) reportLostWeb(s *Status) {
	text, err := input.ReadFile(filepath.Join(n.cfg.DataDir, lostWebFile), 1<<10)
	lost := string(text)
	served := func(n NodeStatus) bool { return n.Web == lost && n.State != stateName(directory.Removed) }
	if _, valid := directory.WebSocketURL(lost); err != nil || !valid || slices.ContainsFunc(s.Nodes, served) {
		return
	}
	s.Problems = append(s.Problems, StatusProblem{
		What: "phones used the web endpoint " + lost + " before the restore, and no node serves it now",
		Try:  EnableWebCommand(lost)})
}

func (n *Node) forgetLostWeb() {
	_ = os.Remove(filepath.Join(n.cfg.DataDir, lostWebFile)) // there is usually none
}

// EnableWebCommand returns the command that makes a node serve the web endpoint with the given announcement.
func EnableWebCommand(announcement string) string {
	host, port, _ := net.SplitHostPort(directory.WebHostPort(announcement))
	command := "swarmd web enable --host " + host
	if port != "443" {
		command += " --port " + port
	}
	if directory.AppURL([]string{announcement}) == "" {
		command += " --no-app"
	}
	return command
}
