package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// checkWeb connects to the web endpoints of all nodes as a browser would, and adds the results to s. It returns notes
// on the limits of phones' calls, which are no faults.
func checkWeb(ctx context.Context, s *node.Status) (notes []string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var nodes []node.NodeStatus
	for _, n := range s.Nodes {
		if n.Web != "" && n.State != "removed" {
			nodes = append(nodes, n)
		}
	}
	errs, callErrs := make([]error, len(nodes)), make([]error, len(nodes))
	var probing sync.WaitGroup
	for i, n := range nodes {
		probing.Go(func() {
			var id ident.NodeID
			if errs[i] = id.UnmarshalText([]byte(n.ID)); errs[i] == nil {
				errs[i] = webgate.Probe(ctx, n.Web, id, nil)
			}
			if errs[i] == nil {
				callErrs[i] = webgate.ProbeTURN(ctx, n.Web, nil)
			}
		})
	}
	probing.Wait()
	for i, n := range nodes {
		s.Ports = append(s.Ports, node.PortCheck{Node: n.ID, From: s.Node, Addr: n.Web, Protocol: "tcp",
			Purpose: "browsers", Open: errs[i] == nil})
		if errs[i] != nil {
			s.Problems = append(s.Problems, node.StatusProblem{
				What: plain.Line("browsers cannot reach node " + n.Title() + " at " + n.Web + ": " + errs[i].Error()),
				Try:  "swarmd web status   # on that node"})
		}
		if callErrs[i] != nil {
			notes = append(notes, plain.Line(explainPhoneCalls(s, n, callErrs[i])))
		}
	}
	return notes
}

// explainPhoneCalls describes what phones lose at a node whose web endpoint carries no calls.
func explainPhoneCalls(s *node.Status, n node.NodeStatus, cause error) string {
	if errors.Is(cause, webgate.ErrNoCalls) {
		return "phones cannot call through node " + n.Title() + ": calls.enabled is off there"
	}
	why := "its web endpoint does not carry calls: " + cause.Error()
	if errors.Is(cause, webgate.ErrOnlyHTTP) {
		why = "a reverse proxy carries no calls at " + n.Web +
			"; to change that, give the node the port and a certificate of its own"
	}
	if slices.ContainsFunc(s.Ports, func(p node.PortCheck) bool {
		return p.Node == n.ID && p.Purpose == "calls" && !p.Open
	}) {
		return "phones cannot call through node " + n.Title() + ": its UDP port is blocked, and " + why
	}
	return "phones can call through node " + n.Title() + " only from networks that let UDP reach " +
		cmp.Or(n.ClientAddrs...) + ": " + why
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
