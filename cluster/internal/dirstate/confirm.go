package dirstate

import (
	"crypto/ed25519"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A node could invent labels that attract replicas, so placement relies only on those that an admin has confirmed: by a
// founder's certificate, a ticket or an order. They replace the node's own in its entry.

const labelFounder = "starling/v1/founder-labels\x00"

// MaxConfirmations is the number of nodes that fit into one Confirm order.
const MaxConfirmations = 190

// Confirmation assigns labels to a node.
type Confirmation struct {
	Node ident.NodeID
	directory.Labels
}

func (c *Confirmation) append(b *cryptobyte.Builder) {
	b.AddBytes(c.Node[:])
	c.Append(b)
}

func (o *Order) readConfirmations(s *cryptobyte.String) bool {
	for !s.Empty() {
		var c Confirmation
		if !s.CopyBytes(c.Node[:]) || !c.Read(s) || c.Weight == 0 {
			return false
		}
		o.Confirmations = append(o.Confirmations, c)
	}
	return true
}

func (o *Order) confirms() bool { return o.Verb == Confirm || o.Ticket.Labels != directory.Labels{} }

// requireConfirming returns nil if the nodes of d can follow orders with labels. Errors: Invalid with fault.ErrVersion.
func requireConfirming(d *directory.Directory) error {
	return d.Require("confirming operators, zones and weights", directory.PlacementProtocol)
}

// confirm follows a Confirm order.
func (s *State) confirm(o *Order) error {
	for _, c := range o.Confirmations {
		if n, ok := s.Node(c.Node); !ok || n.State == directory.Removed {
			return fault.New(fault.NotFound, "confirm node "+c.Node.Short(), "it is not in the cluster")
		}
	}
	for _, c := range o.Confirmations {
		s.setLabels(c, false)
	}
	s.reconsiderMoves()
	return nil
}

// setLabels confirms the labels of a listed node. unreviewed is set if the admin could not know its own.
func (s *State) setLabels(c Confirmation, unreviewed bool) {
	n, _ := s.Node(c.Node)
	declared, ok := s.annex.Confirmed[c.Node]
	if !ok {
		declared.Labels = n.Labels()
	}
	declared.Unreviewed = unreviewed
	if s.annex.Confirmed == nil {
		s.annex.Confirmed = make(map[ident.NodeID]directory.Declaration)
	}
	s.annex.Confirmed[c.Node] = declared
	n.SetLabels(c.Labels)
}

// keepConfirmed puts the confirmed labels into a node's next entry, and reports whether it declares new ones.
func (s *State) keepConfirmed(listed, next *directory.Node) (changed bool) {
	declared, ok := s.annex.Confirmed[listed.ID]
	if !ok {
		return false
	}
	changed = declared.Labels != next.Labels()
	if changed {
		s.annex.Confirmed[listed.ID] = directory.Declaration{Labels: next.Labels(), Unreviewed: true}
	}
	next.SetLabels(listed.Labels())
	return changed
}

func (c *Confirmation) certified(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelFounder))
	b.AddBytes(cluster[:])
	c.append(&b)
	return b.BytesOrPanic()
}

// CertifyFounder returns the certificate for Register that confirms a founder's labels: labels | signature 64.
func CertifyFounder(admin private.SigningKey, cluster ident.ClusterID, c Confirmation) []byte {
	var b cryptobyte.Builder
	c.Append(&b)
	signature := admin.Sign(c.certified(cluster))
	b.AddBytes(signature[:])
	return b.BytesOrPanic()
}

// founderLabels returns the confirmed labels of a founder, or zero.
func (s *State) founderLabels(n *directory.Node, certificate cryptobyte.String) directory.Labels {
	if s.expect == 1 { // it is the admin's own
		return n.Labels()
	}
	c := Confirmation{Node: n.ID}
	if !c.Read(&certificate) || len(certificate) != ed25519.SignatureSize ||
		!s.Admins().Signed(c.certified(s.cluster), certificate) {
		return directory.Labels{}
	}
	return c.Labels
}

// hasConfirmations reports whether the state has any that nodes before directory.PlacementProtocol cannot read.
func (s *State) hasConfirmations() bool {
	for _, t := range s.tickets {
		if t.Labels != (directory.Labels{}) {
			return true
		}
	}
	return len(s.annex.Confirmed) > 0
}

func (s *State) appendConfirmations(b *cryptobyte.Builder) {
	for _, t := range s.tickets {
		t.Labels.Append(b)
	}
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(s.annex.Encode()) })
}

func (s *State) readConfirmations(in *cryptobyte.String) bool {
	for i := range s.tickets {
		if !s.tickets[i].Labels.Read(in) {
			return false
		}
	}
	var annex cryptobyte.String
	if !in.ReadUint24LengthPrefixed(&annex) {
		return false
	}
	var err error
	s.annex, err = directory.DecodeAnnex(annex)
	return err == nil
}
