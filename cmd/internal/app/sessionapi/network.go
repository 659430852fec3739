package sessionapi

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// NetStatus is the cluster as a client sees it; kind net.status.
type NetStatus struct {
	Nodes       int       `json:"nodes"`
	Swarms      int       `json:"swarms"`
	Version     uint64    `json:"version"`
	Circuits    []Circuit `json:"circuits"`
	ClockSkewMS int64     `json:"clock_skew_ms"`
	Notes       []string  `json:"notes"`
	Caveats     []string  `json:"caveats,omitempty"` // what the cluster is too small to provide
	Proxy       string    `json:"proxy,omitempty"`   // through which the nodes are reached, with its password masked
	Mailbox     Mailbox   `json:"mailbox,omitzero"`
}

// Mailbox is the swarm that stores the account's mailbox.
type Mailbox struct {
	Swarm     uint32    `json:"swarm"`
	Replicas  []Replica `json:"replicas"`
	Available bool      `json:"available"`
	Problem   string    `json:"problem,omitempty"` // why it is unavailable; absent if the device cannot tell
}

// Replica is a node that stores the account's mailbox.
type Replica struct {
	ID    string `json:"id"`
	Addr  string `json:"addr,omitempty"`
	State string `json:"state"` // serving, waiting, unreachable, silent or unknown
}

// MailboxOf returns the document for the state of a mailbox.
func MailboxOf(m client.MailboxStatus) Mailbox {
	doc := Mailbox{Swarm: m.Swarm, Replicas: []Replica{}, Available: m.Available}
	if m.Err != nil {
		doc.Problem = m.Err.Error()
	}
	for _, r := range m.Replicas {
		doc.Replicas = append(doc.Replicas, Replica{ID: r.ID.String(), Addr: r.Addr, State: r.State})
	}
	return doc
}

// Circuit is a path of three relays that is in use.
type Circuit struct {
	Purpose string   `json:"purpose"`
	Path    []string `json:"path"`
	AgeMS   int64    `json:"age_ms"`
	RTTMS   float64  `json:"rtt_ms"`
}

// NetStatusOf returns the document for the cluster as a client sees it.
func NetStatusOf(n client.NetStatus) NetStatus {
	doc := NetStatus{Nodes: n.Nodes, Swarms: n.Swarms, Version: n.Version, Circuits: []Circuit{},
		ClockSkewMS: n.ClockSkew.Milliseconds(), Notes: []string{},
		Caveats: n.Caveats, Proxy: n.Proxy, Mailbox: MailboxOf(n.Mailbox)}
	for _, c := range n.Circuits {
		doc.Circuits = append(doc.Circuits,
			Circuit{Purpose: c.Purpose, Path: pathIDs(c.Path), AgeMS: c.Age.Milliseconds(),
				RTTMS: Milliseconds(c.RTT)})
	}
	doc.Notes = append(doc.Notes, n.Notes...)
	return doc
}

func pathIDs(path [3]ident.NodeID) []string {
	if path == ([3]ident.NodeID{}) {
		return nil
	}
	return []string{path[0].String(), path[1].String(), path[2].String()}
}

// Contexts are the clusters that this machine knows by name; kind context.list.
type Contexts struct {
	Current  string    `json:"current"`
	Contexts []Context `json:"contexts"`
}

// Context is a named cluster; kind context.
type Context struct {
	Name      string `json:"name"`
	Current   bool   `json:"current"`
	Path      string `json:"path"`
	Cluster   string `json:"cluster,omitempty"`
	ClusterID string `json:"cluster_id,omitempty"`
}

// Cluster describes a reachable cluster; kind cluster.
type Cluster struct {
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	Version   uint64 `json:"version"`
	Nodes     int    `json:"nodes"`
	Swarms    int    `json:"swarms"`
}

// NetExport is the file of the account's cluster; kind net.export.
type NetExport struct {
	File string `json:"file"` // its text, for swarmd create --continue
}
