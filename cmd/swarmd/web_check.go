package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/webgate"
)

// checkWeb connects to the web endpoints of all nodes as a browser would, and adds the results to s.
func checkWeb(ctx context.Context, s *node.Status) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var nodes []node.NodeStatus
	for _, n := range s.Nodes {
		if n.Web != "" && n.State != "removed" {
			nodes = append(nodes, n)
		}
	}
	errs := make([]error, len(nodes))
	var probing sync.WaitGroup
	for i, n := range nodes {
		probing.Go(func() {
			var id ident.NodeID
			if errs[i] = id.UnmarshalText([]byte(n.ID)); errs[i] == nil {
				errs[i] = webgate.Probe(ctx, n.Web, id, nil)
			}
		})
	}
	probing.Wait()
	for i, n := range nodes {
		s.Ports = append(s.Ports, node.PortCheck{Node: n.ID, From: s.Node, Addr: n.Web, Protocol: "tcp",
			Purpose: "browsers", Open: errs[i] == nil})
		if errs[i] != nil {
			s.Problems = append(s.Problems, node.StatusProblem{
				What: plain.Line("browsers cannot reach node " + n.Short() + " at " + n.Web + ": " + errs[i].Error()),
				Try:  "swarmd web status   # on that node"})
		}
	}
}

// warnAboutRestoredWeb names what a restored node lacks to serve phones as the cluster did.
func warnAboutRestoredWeb(w io.Writer, made *node.Founded) {
	if err := made.Config.CheckWeb(made.Config.Web); err != nil {
		fmt.Fprintf(w, "warning: phones stay offline until the web endpoint %s can start: %s\n",
			made.Config.Web.URL(), plain.Line(err.Error()))
	}
	if made.LostWeb != "" {
		fmt.Fprintf(w, "warning: phones use the web endpoint %s, whose settings are not in this backup; "+
			"point its name at this machine and run: %s\n", made.LostWeb, node.EnableWebCommand(made.LostWeb))
	}
}

// lostEndpoints describes what phones lose if the nodes with the given IDs leave.
func lostEndpoints(s *node.Status, ids []ident.NodeID) (lines []string) {
	var leaving, staying []string
	for _, n := range s.Nodes {
		switch {
		case n.Web == "" || n.State == "removed":
		case slices.ContainsFunc(ids, func(id ident.NodeID) bool { return id.String() == n.ID }):
			leaving = append(leaving, n.Web)
		default:
			staying = append(staying, n.Web)
		}
	}
	for _, web := range leaving {
		var loss string
		switch {
		case len(staying) == 0:
			loss = "No other node has a web endpoint, so all phones go offline."
		case directory.AppURL([]string{web}) != "" && !slices.Contains(staying, web):
			loss = "Phones that have the app from " + web + " get no more updates, and links to it stop working."
		default:
			continue
		}
		lines = append(lines, plain.Line(loss+" To prevent that, point the name at a node that stays, and run there: "+
			node.EnableWebCommand(web)))
	}
	return lines
}
