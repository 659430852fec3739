package node

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/webgate"
)

// Status is one node's view of its cluster, for swarmd status, the status page and scripts. Times are Unix
// milliseconds.
type Status struct {
	Node             string          `json:"node"`
	Name             string          `json:"name"`
	Cluster          string          `json:"cluster"`
	Ready            bool            `json:"ready"`
	NotReady         string          `json:"not_ready,omitempty"` // the reason
	UptimeMS         int64           `json:"uptime_ms"`
	DirectoryVersion uint64          `json:"directory_version"`
	ValidUntil       int64           `json:"valid_until"`
	DiskBytes        uint64          `json:"disk_bytes"`
	Cut              bool            `json:"cut,omitempty"` // test switch
	Nodes            []NodeStatus    `json:"nodes"`
	Swarms           []SwarmStatus   `json:"swarms"`
	Moves            []string        `json:"moves"` // descriptions of the replica and slot moves in progress
	Slots            *SlotMove       `json:"slots_moving,omitempty"`
	Problems         []StatusProblem `json:"problems"`

	Placement Placement `json:"placement"`

	Limits map[string]uint64 `json:"limits"` // directory.Limits, by their names
	// KeepDaysSet is false while keep-days has the default of release 0.7, which rises when all nodes are upgraded.
	KeepDaysSet bool `json:"keep_days_set"`

	Users       int             `json:"users"`       // known to the cluster, and not revoked
	Caveats     []string        `json:"caveats"`     // what the cluster is too small to provide
	Suggestions []StatusProblem `json:"suggestions"` // improvements of a cluster that works
	Ports       []PortCheck     `json:"ports"`
	Blocked     int             `json:"blocked_ports"` // on running nodes

	// The newest backup that a node which answers has recorded. Both are absent if there is none.
	LastBackup  int64  `json:"last_backup,omitempty"`
	BackupAgeMS *int64 `json:"backup_age_ms,omitempty"`

	// As in cluster.Status.
	BackupsDaily bool  `json:"backups_daily,omitempty"`
	BackupsOff   bool  `json:"backups_off,omitempty"`
	LastLoss     int64 `json:"last_loss,omitempty"`
	LastPeerLoss int64 `json:"last_peer_loss,omitempty"`

	Web *webgate.State `json:"web,omitempty"` // this node's web endpoint
}

// PortCheck is the result of probing one port of a node from another node.
type PortCheck struct {
	Node     string `json:"node,omitempty"` // empty for an address in the configuration's join
	From     string `json:"from"`
	Addr     string `json:"addr"`
	Protocol string `json:"protocol"` // "tcp" or "udp"
	Purpose  string `json:"purpose"`  // "clients", "nodes", "gossip" or "calls"
	Open     bool   `json:"open"`
}

// NodeStatus is one node.
type NodeStatus struct {
	ID               string   `json:"id"`
	Name             string   `json:"name,omitempty"` // the last that it reported
	PeerAddr         string   `json:"peer_addr"`
	ClientAddrs      []string `json:"client_addrs"`
	Web              string   `json:"web,omitempty"` // its web endpoint: https://HOST, or wss://HOST without the app
	Roles            []string `json:"roles"`
	State            string   `json:"state"`
	Zone             string   `json:"zone,omitempty"`
	Operator         string   `json:"operator,omitempty"`
	Reachable        bool     `json:"reachable"`
	Slow             bool     `json:"slow,omitempty"` // not reachable in time, but still connected
	DiskBytes        uint64   `json:"disk_bytes"`
	FreeBytes        uint64   `json:"free_bytes"` // on its disk; 0 if unknown
	DirectoryVersion uint64   `json:"directory_version"`
	Leads            int      `json:"leads"` // swarms led

	// Both are Name if that is a plain word which means no other node.
	DisplayName string `json:"display_name"` // otherwise Name, made safe to print, and the short ID
	Arg         string `json:"arg"`          // selects it in a command; otherwise the short ID

	Version string `json:"version,omitempty"` // of its program, if it has answered

	RosterBehind bool `json:"roster_behind,omitempty"` // it answered, and lacks a change of the users or invitations

	NodePlacement
}

// SlotMove is a move of slots between swarms.
type SlotMove struct {
	SlotRange
	From   uint32 `json:"from"`
	To     uint32 `json:"to"`
	Behind int    `json:"behind"` // slots that move after these
}

// SlotRange is the slots First to Last.
type SlotRange struct {
	First int `json:"first"`
	Last  int `json:"last"`
}

// Count returns the number of slots.
func (r SlotRange) Count() int { return r.Last - r.First + 1 }

// SwarmStatus is one swarm; ID 0 is the directory.
type SwarmStatus struct {
	ID       uint32          `json:"id"`
	Config   uint64          `json:"config"`
	Slots    int             `json:"slots"`
	Ranges   []SlotRange     `json:"ranges"`            // of slots
	Leader   string          `json:"leader"`            // node; empty: none known
	Joining  string          `json:"joining,omitempty"` // node that is gaining a replica
	Leaving  string          `json:"leaving,omitempty"` // node that is losing its replica
	Replicas []ReplicaStatus `json:"replicas"`          // including the joining and the leaving one

	LeaderName string `json:"leader_name"` // the leader's DisplayName
}

// ReplicaStatus is one replica of a swarm.
type ReplicaStatus struct {
	Node    string `json:"node"`
	Name    string `json:"name"`  // the node's DisplayName
	Known   bool   `json:"known"` // it answered
	Leader  bool   `json:"leader"`
	Applied uint64 `json:"applied"`
	Lag     uint64 `json:"lag"`

	Stopped bool `json:"stopped,omitempty"` // damage keeps it closed
	// While it fetches a snapshot: the bytes that it has of those that it lacked, and an estimate.
	FetchedBytes    uint64 `json:"fetched_bytes,omitempty"`
	FetchTotalBytes uint64 `json:"fetch_total_bytes,omitempty"`
	FetchLeftMS     int64  `json:"fetch_left_ms,omitempty"`
}

// StatusProblem describes something that needs an operator's attention.
type StatusProblem struct {
	What string `json:"what"`
	Try  string `json:"try"`
	Node string `json:"node,omitempty"` // the node that has the problem, if it is one node's
	ID   string `json:"id,omitempty"`   // as in cluster.Problem
}

// Status polls the other nodes, for at most a few seconds, and returns the cluster's status.
func (n *Node) Status(ctx context.Context) Status { return n.status(ctx, (*cluster.Node).Status) }

func (n *Node) status(ctx context.Context, poll func(*cluster.Node, context.Context) cluster.Status) Status {
	s := Status{
		Node: n.id.String(), Name: n.cfg.Name, Cluster: n.file.Name,
		UptimeMS: time.Since(n.started).Milliseconds(),
		Cut:      n.faults.IsCut(), Nodes: []NodeStatus{}, Swarms: []SwarmStatus{},
		Problems: []StatusProblem{}, Suggestions: []StatusProblem{},
		Moves: []string{}, Limits: map[string]uint64{},
		Caveats: []string{}, Ports: []PortCheck{}, Placement: Placement{CannotLose: []WeakPoint{}},
	}
	c, err := n.running()
	if err == nil {
		err = c.Ready()
	}
	s.Ready = err == nil
	if err != nil {
		s.NotReady = err.Error()
	}
	if c == nil {
		return s
	}
	s.add(poll(c, ctx))
	s.reportAdmins(n.adminKeys(c))
	if s.LastBackup != 0 {
		s.BackupAgeMS = new(max(0, c.Now().UnixMilli()-s.LastBackup))
	}
	s.remindOfBackups(n.madeAt.Load(), c.Now())
	s.Web = n.endpoint.Load().state()
	if s.Web != nil && s.Web.Problem != "" {
		s.Problems = append(s.Problems, StatusProblem{What: "web endpoint " + s.Web.URL + ": " + s.Web.Problem,
			Try: "swarmd web status"})
	}
	n.reportLostWeb(&s)
	return s
}

// Whole completes the commands that the problems suggest. program is the name of swarmd, and target the flag
// that selects the node, such as "--ops 127.0.0.1:7703". An ops listener is read-only, so commands that
// change the cluster get the node's configuration instead.
func (s *Status) Whole(program, target string) {
	for _, list := range [][]StatusProblem{s.Problems, s.Suggestions} {
		for i := range list {
			rest, ok := strings.CutPrefix(list[i].Try, "swarmd ")
			if !ok {
				continue
			}
			at := target
			if strings.HasPrefix(target, "--ops ") && !shows.MatchString(rest) {
				at = ""
			}
			list[i].Try = strings.TrimSpace(program + " " + rest + " " + at)
		}
	}
}

// shows matches the commands that an ops listener can serve.
var shows = regexp.MustCompile(`^(status|web status|(node|swarm|signer) (list|show))\b`)

func (s *Status) add(c cluster.Status) {
	s.DirectoryVersion, s.DiskBytes = c.DirectoryVersion, c.DiskBytes
	s.LastBackup = int64(c.LastBackup)
	s.LastLoss = int64(c.LastLoss)
	s.LastPeerLoss = int64(c.LastPeerLoss)
	s.BackupsDaily, s.BackupsOff = c.BackupsDaily, c.BackupsOff
	s.Users, s.Blocked, s.Caveats = c.Users, c.Blocked, append(s.Caveats, c.Caveats...)
	for _, p := range c.Ports {
		s.Ports = append(s.Ports, PortCheck{idText(p.Node), idText(p.From), p.Addr, p.Protocol, p.Purpose,
			p.Open})
	}
	s.KeepDaysSet = c.KeepDaysSet
	for _, l := range directory.Limits {
		s.Limits[l.Name] = l.Of(c.Params)
	}
	if !c.ValidUntil.IsZero() {
		s.ValidUntil = c.ValidUntil.UnixMilli()
	}
	leads := make(map[ident.NodeID]int)
	for _, sw := range c.Swarms {
		out := SwarmStatus{ID: uint32(sw.ID), Config: sw.Config, Ranges: []SlotRange{},
			Replicas: []ReplicaStatus{},
			Joining:  idText(sw.Joining), Leaving: idText(sw.Leaving)}
		for _, r := range sw.Slots {
			slots := SlotRange{int(r.First), int(r.Last)}
			out.Slots, out.Ranges = out.Slots+slots.Count(), append(out.Ranges, slots)
		}
		if !sw.Leader.IsZero() {
			out.Leader = sw.Leader.String()
			leads[sw.Leader]++
		}
		for _, r := range sw.Replicas {
			out.Replicas = append(out.Replicas, ReplicaStatus{r.Node.String(), "", r.Known, r.Leads,
				r.Applied, r.Lag, r.Stopped, r.FetchedBytes, r.FetchTotalBytes, r.FetchLeft.Milliseconds()})
		}
		s.Swarms = append(s.Swarms, out)
	}
	for _, n := range c.Nodes {
		s.Nodes = append(s.Nodes, NodeStatus{
			ID: n.ID.String(), Name: n.Name, PeerAddr: n.PeerAddr,
			ClientAddrs: directory.DirectAddrs(n.ClientAddrs), Web: cmp.Or(directory.WebAddrs(n.ClientAddrs)...),
			Roles: rolesOf(n.Roles),
			State: stateName(n.State),
			Zone:  n.Zone, Operator: n.Operator, Reachable: n.Reachable, Slow: n.Slow,
			DiskBytes: n.DiskBytes, FreeBytes: n.FreeBytes, DirectoryVersion: n.Version, Leads: leads[n.ID],
			RosterBehind: n.RosterBehind, DisplayName: n.DisplayName, Arg: n.Arg, Version: n.Release,
		})
	}
	s.nameReplicas()
	for _, p := range c.Problems {
		s.Problems = append(s.Problems, StatusProblem{What: p.What, Try: p.Try, Node: idText(p.Node), ID: p.ID})
	}
	for i := range s.Swarms {
		if move := s.move(&s.Swarms[i]); move != "" {
			s.Moves = append(s.Moves, move)
		}
		for _, r := range s.Swarms[i].Replicas {
			if r.Progress() != "" && r.Node != s.Swarms[i].Joining {
				s.Moves = append(s.Moves, s.Swarms[i].Title()+": "+s.NameOf(r.Node)+" catches up; "+r.Progress())
			}
		}
	}
	if m := c.Moving; m != nil {
		s.Slots = &SlotMove{SlotRange{int(m.First), int(m.Last)}, uint32(m.From), uint32(m.To), int(m.Behind)}
		s.Moves = append(s.Moves, fmt.Sprintf("slots %d to %d are moving from swarm %d to swarm %d; %d "+
			"more will follow",
			m.First, m.Last, m.From, m.To, m.Behind))
	}
	s.addPlacement(c.Placement)
	s.countRelays(c.ShortestPath)
}

// NodeByID returns a node's entry. A node that is not listed is named by its ID.
func (s *Status) NodeByID(id string) NodeStatus {
	for _, n := range s.Nodes {
		if n.ID == id {
			return n
		}
	}
	return NodeStatus{ID: id, DisplayName: Short(id), Arg: Short(id)}
}

// NameOf returns a node's DisplayName, or "-" for the empty ID.
func (s *Status) NameOf(id string) string { return s.NodeByID(id).DisplayName }

// nameReplicas copies the nodes' names to the leaders and replicas.
func (s *Status) nameReplicas() {
	for i := range s.Swarms {
		w := &s.Swarms[i]
		if w.Leader != "" {
			w.LeaderName = s.NameOf(w.Leader)
		}
		for j := range w.Replicas {
			w.Replicas[j].Name = s.NameOf(w.Replicas[j].Node)
		}
	}
}

// countRelays adds a problem if clients cannot build a path, or could not if one more node stopped.
func (s *Status) countRelays(want int) {
	if want == 1 || len(s.Nodes) == 0 { // Caveats covers the first
		return
	}
	relays := 0
	for _, n := range s.Nodes {
		if (n.Reachable || n.Slow) && slices.Contains(n.Roles, "relay") {
			relays++
		}
	}
	switch {
	case relays < want:
		s.Problems = append(s.Problems,
			StatusProblem{What: fmt.Sprintf("clients cannot connect: they need %d relays, "+
				"and %d answer", want, relays), Try: "swarmd node list"})
	case relays == want:
		s.Problems = append(s.Problems,
			StatusProblem{What: fmt.Sprintf("clients cannot connect once one more node "+
				"stops: they need %d relays", want), Try: "swarmd join-token create"})
	}
}

func rolesOf(r directory.Role) []string {
	out := []string{}
	for name, role := range roleNames {
		if r&role != 0 {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

func stateName(s directory.State) string {
	switch s {
	case directory.Alive:
		return "alive"
	case directory.Draining:
		return "draining"
	case directory.Dead:
		return "dead"
	case directory.Removed:
		return "removed"
	}
	return fmt.Sprintf("state %d", s)
}
