package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// Placement describes how safely and how evenly the data is placed.
type Placement struct {
	Spread      bool        `json:"spread"`            // enough operators or zones are confirmed for none to have a majority
	CannotLose  []WeakPoint `json:"cannot_lose"`       // among the nodes that are running
	Avoidable   int         `json:"avoidable"`         // zones and operators on which the cluster depends needlessly
	Unconfirmed int         `json:"unconfirmed_nodes"` // whose labels await a confirmation
	Space       *Space      `json:"space,omitempty"`
}

// WeakPoint is a node, zone or operator that the cluster cannot lose.
type WeakPoint struct {
	Kind      string   `json:"kind"` // "node", "zone" or "operator"
	Name      string   `json:"name"`
	Nodes     []string `json:"nodes"`
	Slots     int      `json:"slots"`           // that would stop
	OnlyCopy  int      `json:"only_copy_slots"` // that have no replica elsewhere
	Directory bool     `json:"directory"`       // it could not be signed
	Clients   bool     `json:"clients"`         // they would find too few relays
}

// Space describes the limit on the cluster's data.
type Space struct {
	Node      string `json:"node"`       // whose disk fills first
	RoomBytes uint64 `json:"room_bytes"` // of further data until then
	What      string `json:"what"`
}

// NodePlacement holds a node's fields of a Placement, besides its zone and operator.
type NodePlacement struct {
	Weight     uint16  `json:"weight"`
	Confirmed  bool    `json:"confirmed"`             // an admin has set its operator, zone and weight
	Proposed   *Labels `json:"proposed,omitempty"`    // labels that await a confirmation
	Slots      int     `json:"slots"`                 // in its replicas, once the moves in progress have completed
	DiskWeight uint16  `json:"disk_weight,omitempty"` // the weight that matches its disk
	Excluded   bool    `json:"excluded,omitempty"`    // it gets no replicas until its operator or zone is confirmed
}

const confirmAll = "swarmd node confirm --all"

// addPlacement adds the placement, after the nodes and moves.
func (s *Status) addPlacement(p cluster.Placement) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		id, _ := ident.ParseNodeID(n.ID)
		np := p.Nodes[id]
		n.NodePlacement = NodePlacement{np.Weight, np.Confirmed, labelsOf(np.Proposed), np.Slots, np.DiskWeight, np.Distrusted}
	}
	s.Placement.Spread, s.Placement.Avoidable = p.Spread, len(p.Avoidable)
	for _, w := range p.WeakPoints {
		s.Placement.CannotLose = append(s.Placement.CannotLose, s.weakPoint(w))
	}
	if p.Space != nil {
		s.addSpace(p.Space)
	}
	for _, w := range p.Avoidable {
		s.Problems = append(s.Problems, s.avoidableProblem(s.weakPoint(w)))
	}
	s.reportLabels()
}

// reportLabels names the nodes whose labels are not confirmed, and those that lack a name which others have.
func (s *Status) reportLabels() {
	var unconfirmed, noOperator, noZone []NodeStatus
	placed := slices.DeleteFunc(slices.Clone(s.Nodes), func(n NodeStatus) bool { return n.State == stateName(directory.Removed) })
	operators := slices.ContainsFunc(placed, func(n NodeStatus) bool { return n.Confirmed && n.Operator != "" })
	zones := slices.ContainsFunc(placed, func(n NodeStatus) bool { return n.Confirmed && n.Zone != "" })
	for _, n := range placed {
		switch {
		case n.Proposed != nil:
			unconfirmed = append(unconfirmed, n)
		case operators && n.Operator == "":
			noOperator = append(noOperator, n)
		case zones && n.Zone == "":
			noZone = append(noZone, n)
		}
	}
	report := func(nodes []NodeStatus, what, flag string) {
		if len(nodes) == 0 {
			return
		}
		s.Placement.Unconfirmed += len(nodes)
		p := StatusProblem{What: "no admin has confirmed the " + what + " of " + someOf(nodes), Try: confirmAll}
		if flag != "" {
			p.Try = "swarmd node confirm " + nodes[0].Arg + " " + flag + " NAME"
		}
		if slices.ContainsFunc(nodes, func(n NodeStatus) bool { return n.Excluded }) {
			p.What += ", so no replicas move there"
			s.Problems = append(s.Problems, p)
		} else {
			p.What += ", so placement cannot rely on that"
			s.Suggestions = append(s.Suggestions, p)
		}
	}
	report(unconfirmed, "declared operator, zone and weight", "")
	report(noOperator, "operator", "--operator")
	report(noZone, "zone", "--zone")
}

func (s *Status) weakPoint(w cluster.WeakPoint) WeakPoint {
	out := WeakPoint{Kind: w.Kind, Name: w.Name, Slots: w.Slots, OnlyCopy: w.OnlyCopy, Directory: w.Directory,
		Clients: w.Clients}
	for _, id := range w.Nodes {
		out.Nodes = append(out.Nodes, id.String())
	}
	if w.Kind == cluster.NodeDomain {
		out.Name = s.NodeByID(out.Nodes[0]).Title()
	}
	return out
}

func (s *Status) avoidableProblem(w WeakPoint) StatusProblem {
	what := "the cluster cannot lose " + domainTitle(w.Kind, w.Name) + ": " + w.effect()
	switch {
	case slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return n.Proposed != nil && !n.Confirmed }):
		return StatusProblem{What: what + "; replicas and signers are spread once an admin confirms the nodes", Try: confirmAll}
	case len(s.Moves) > 0 || w.Slots == 0:
		return StatusProblem{What: what + "; replicas and signers are being spread", Try: "swarmd status --watch"}
	}
	return StatusProblem{What: what + "; no node of another " + w.Kind + " can take more replicas", Try: "swarmd node list"}
}

func (s *Status) addSpace(space *cluster.Space) {
	n := s.Nodes[slices.IndexFunc(s.Nodes, func(n NodeStatus) bool { return n.ID == space.Node.String() })]
	what := fmt.Sprintf("about %s more, limited by the disk of %s, which holds %s of the data", humanize.IBytes(space.RoomBytes),
		n.DisplayName, n.Share())
	if d := space.Domain; d != nil {
		what += "; " + domainTitle(d.Kind, d.Name) + " needs a copy of everything, so add space there"
	}
	if limit := s.Limits["file-space-bytes"]; limit > 0 {
		what += "; file-space-bytes refuses files above " + humanize.IBytes(limit) + " in all"
	}
	s.Placement.Space = &Space{Node: n.ID, RoomBytes: space.RoomBytes, What: what}
	if space.Reweigh {
		s.Suggestions = append(s.Suggestions, StatusProblem{What: "the disk of " + n.DisplayName +
			" is small for its share of the data; weights that match the disks make more room", Try: confirmAll + " --weight disk"})
	}
}

func domainTitle(kind, name string) string {
	if kind == cluster.NodeDomain {
		return name
	}
	return kind + " " + LabelText(name)
}

// effect describes the result of losing w.
func (w WeakPoint) effect() string {
	var effects []string
	if w.Slots > 0 {
		effects = append(effects, percent(w.Slots)+" of the mailboxes would stop")
	}
	if w.OnlyCopy > 0 {
		effects = append(effects, percent(w.OnlyCopy)+" have no other copy")
	}
	if w.Directory {
		effects = append(effects, "the directory would stop")
	}
	if w.Clients {
		effects = append(effects, "clients would find too few relays")
	}
	return strings.Join(effects, ", ")
}

// Lines describes the placement. Weak points with the same effect share a line.
func (p Placement) Lines() (lines []string) {
	var effects []string
	titles := make(map[string][]string)
	for _, w := range p.CannotLose {
		effect := w.effect()
		if titles[effect] == nil {
			effects = append(effects, effect)
		}
		titles[effect] = append(titles[effect], domainTitle(w.Kind, w.Name))
	}
	for _, effect := range effects {
		lines = append(lines, "cannot lose "+strings.Join(titles[effect], " or ")+": "+effect)
	}
	if p.Space != nil {
		lines = append(lines, "space: "+p.Space.What)
	}
	return lines
}

// someOf lists the first few nodes.
func someOf(nodes []NodeStatus) string {
	const most = 3
	var names []string
	for _, n := range nodes {
		names = append(names, n.DisplayName)
	}
	if len(names) > most+1 {
		return fmt.Sprintf("%s and %d other nodes", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// percent formats a number of slots, rounded up.
func percent(slots int) string {
	return fmt.Sprintf("%d %%", (100*slots+ident.SlotCount-1)/ident.SlotCount)
}

// Share returns the part of the cluster's data of which the node has a copy.
func (n NodeStatus) Share() string { return percent(n.Slots) }

// Labels returns the node's labels in the directory.
func (n NodeStatus) Labels() Labels { return Labels{n.Operator, n.Zone, n.Weight} }

// Confirmation describes whether the node's labels are confirmed.
func (n NodeStatus) Confirmation() string {
	switch {
	case !n.Confirmed:
		return "not confirmed"
	case n.Proposed != nil:
		return "confirmed, but declares " + n.Proposed.String()
	}
	return "confirmed"
}

// Placement describes the node's labels and share.
func (n NodeStatus) Placement() string {
	return fmt.Sprintf("%s (%s); holds %s of the data", n.Labels(), n.Confirmation(), n.Share())
}
