package node

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/spread"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Labels are cluster.Labels in JSON.
type Labels struct {
	Operator string `json:"operator"`
	Zone     string `json:"zone"`
	Weight   uint16 `json:"weight"`
}

// labelsOf returns nil for zero labels.
func labelsOf(l cluster.Labels) *Labels {
	if l == (cluster.Labels{}) {
		return nil
	}
	return (*Labels)(&l)
}

func (l Labels) String() string {
	return fmt.Sprintf("operator %s, zone %s, weight %d", LabelText(l.Operator), LabelText(l.Zone), l.Weight)
}

// LabelText returns the name of a zone or an operator for display. Nodes choose it, so anything but a plain word is quoted.
func LabelText(name string) string {
	if name != "" && (plain.Arg(name) != name || name == "-") {
		return strconv.Quote(name)
	}
	return cmp.Or(name, "-")
}

// CheckLabels returns the problems of labels that an admin has typed.
func CheckLabels(operator, zone string, weight int) (out Problems) {
	for _, name := range []string{operator, zone} {
		if len(name) > directory.MaxLabel {
			out = append(out, fmt.Sprintf("the name %q has %d bytes, want at most %d", name, len(name), directory.MaxLabel))
		}
	}
	if weight < 1 || weight > directory.MaxWeight {
		out = append(out, fmt.Sprintf("weight %d, want 1 to %d", weight, directory.MaxWeight))
	}
	return out
}

// labels returns the labels of node i, counted from 0.
func (p *Plan) labels(i int) (operator, zone string, weight int) {
	weight = directory.DefaultWeight
	if i < len(p.Operators) {
		operator = strings.TrimSpace(p.Operators[i])
	}
	if i < len(p.Zones) {
		zone = strings.TrimSpace(p.Zones[i])
	}
	if i < len(p.Weights) {
		weight = p.Weights[i]
	}
	return operator, zone, weight
}

// labelled returns the number of nodes with labels.
func (p *Plan) labelled() int { return max(len(p.Operators), len(p.Zones), len(p.Weights)) }

func (p *Plan) labelProblems() (out Problems) {
	count := func(what string, n int) {
		if n != 0 && n != p.Nodes {
			out = append(out, fmt.Sprintf("%d %s for %d nodes: name one for each node", n, what, p.Nodes))
		}
	}
	count("operators", len(p.Operators))
	count("zones", len(p.Zones))
	count("weights", len(p.Weights))
	for i := range p.labelled() {
		out = append(out, CheckLabels(p.labels(i))...)
	}
	return out
}

// certify writes the labels of node i into its configuration, with the admin key's signature.
func (p *Plan) certify(c *Config, i int, admin private.SigningKey, file *directory.ClusterFile) {
	if p.labelled() == 0 {
		return
	}
	c.Operator, c.Zone, c.Weight = p.labels(i)
	confirmation := cluster.Confirmation{Node: file.Bootstrap[i].NodeID,
		Labels: cluster.Labels{Operator: c.Operator, Zone: c.Zone, Weight: uint16(c.Weight)}}
	c.Confirmation = base64.RawURLEncoding.EncodeToString(cluster.CertifyFounder(admin, file.ID, confirmation))
}

// founderCertificate returns nil if there is none, or it is malformed.
func (c *Config) founderCertificate() []byte {
	const maxSize = 256
	b, err := base64.RawURLEncoding.DecodeString(c.Confirmation)
	if err != nil || len(b) == 0 || len(b) > maxSize {
		return nil
	}
	return b
}

// signers returns the indexes of the first signers. New clients trust these for ever, so they are spread from the start.
func (p *Plan) signers() (indexes []int) {
	most := min(p.Nodes, maxSigners)
	most -= 1 - most%2 // an even size adds nothing to Raft's tolerance of failures
	names := make(spread.Domains)
	var nodes []spread.Node
	for i := range p.Nodes {
		operator, zone, _ := p.labels(i)
		nodes = append(nodes, spread.Node{Operator: names.Of(directory.FoldLabel(operator)),
			Zone: names.Of(directory.FoldLabel(zone)), Cost: i})
	}
	rule, _ := spread.SignerRule(nodes)
	if chosen := rule.Signers(most, nodes); chosen != nil {
		return chosen
	}
	return spread.Rule{}.Choose(most, nodes)
}
