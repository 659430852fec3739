package dirstate

import (
	"bytes"
	"crypto/ed25519"
	"math"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	labelOrder  = "starling/v1/operator-order\x00"
	labelTicket = "starling/v1/join-ticket\x00"

	// MaxTicketLife is the longest lifetime of a ticket.
	MaxTicketLife = time.Hour
	// orderSlack is how far the operator's clock may be off that of the directory's leader.
	orderSlack = 15 * time.Minute
	maxTickets = 64
)

// Verb is the kind of an order.
type Verb uint8

// The verbs. Drain, Undrain and Remove apply to a node, Admit and Revoke to a ticket, Limit to the cluster.
const (
	Drain   Verb = 1 // the node's replicas move to others; it stays a relay
	Undrain Verb = 2 // cancels Drain, and Remove if the node has not left yet
	// like Drain; once the node has no replica and is not a signer, it is removed permanently
	Remove Verb = 3
	Admit  Verb = 4 // lets nodes join
	Revoke Verb = 5 // cancels the remaining uses of a ticket
	Limit  Verb = 6 // changes the cluster's parameters

	// Verbs that move slots, which Order.Slots identifies.
	Split     Verb = 7  // half of From's slots go to a new swarm
	Merge     Verb = 8  // all of From's slots go to To, and From is retired
	MoveSlots Verb = 9  // First to Last go to To
	Halt      Verb = 10 // cancels all pending slot transfers

	// Verbs that remove Node and Others although no other node can take their replicas. They need protocol 4.
	Shrink Verb = 11 // like Remove, but each swarm gives up one such replica
	Lost   Verb = 12 // removes the nodes at once; they must not be signers

	Confirm Verb = 13 // sets the labels of the nodes in Confirmations
)

func (v Verb) movesSlots() bool   { return v >= Split && v <= Halt }
func (v Verb) removesNodes() bool { return v == Shrink || v == Lost }

// ServesRemoval reports whether c's order removes nodes, or is one of the steps that lead there or back.
func (c *Operate) ServesRemoval() bool {
	o, ok := decodeOrder(c.Order)
	return ok && slices.Contains([]Verb{Drain, Undrain, Remove, Shrink, Lost, Halt}, o.Verb)
}

// Ticket lets nodes join an existing cluster. It is the directory's part of a join token.
type Ticket struct {
	// public key of the secret in a join token; zero: the cluster secret is enough
	Key   [32]byte
	Until unixms.Time
	Nodes uint16 // how many more nodes may join
	// confirmed for those nodes; zero: none
	Labels directory.Labels
}

// TicketProof proves that a node has the secret of a ticket.
type TicketProof struct {
	Key       [32]byte
	Signature [64]byte // by that key, over label and descriptor, so that no other node can reuse it
}

// Order is an operator's instruction to one cluster. Serials must increase, so an order cannot be replayed.
type Order struct {
	Cluster ident.ClusterID
	Serial  uint64 // Unix milliseconds when it was issued
	Verb    Verb
	Node    ident.NodeID
	Ticket  Ticket
	Params  directory.Params // for Limit: the complete parameters
	Slots   Transfer         // for the verbs that move slots
	Others  []ident.NodeID   // for Shrink and Lost: further nodes, fewer than MaxOrderNodes

	Confirmations []Confirmation // for Confirm: at most MaxConfirmations
}

// Encode returns version u8 | cluster 32 | serial u64 | verb u8 | node 32 | ticket, followed by the
// parameters for Limit, the transfer for verbs about slots, the other nodes, the ticket's labels or the confirmations.
func (o *Order) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(commandVersion)
	b.AddBytes(o.Cluster[:])
	b.AddUint64(o.Serial)
	b.AddUint8(uint8(o.Verb))
	b.AddBytes(o.Node[:])
	o.Ticket.append(&b)
	if o.Verb == Limit {
		o.Params.AppendAll(&b)
		if o.Params.Options != (directory.Options{}) {
			o.Params.Options.Append(&b)
		}
	}
	if o.Verb.movesSlots() {
		o.Slots.append(&b)
	}
	for _, id := range o.Others {
		b.AddBytes(id[:])
	}
	if o.Verb == Admit && o.confirms() {
		o.Ticket.Labels.Append(&b)
	}
	for _, c := range o.Confirmations {
		c.append(&b)
	}
	return b.BytesOrPanic()
}

func decodeOrder(p []byte) (*Order, bool) {
	s := cryptobyte.String(p)
	o := new(Order)
	var version uint8
	header := s.ReadUint8(&version) && version == commandVersion && s.CopyBytes(o.Cluster[:]) &&
		s.ReadUint64(&o.Serial) && o.Serial <= maxTime && s.ReadUint8((*uint8)(&o.Verb)) &&
		s.CopyBytes(o.Node[:]) && o.Ticket.read(&s)
	return o, header && o.readArguments(&s) && s.Empty()
}

// readArguments reads the part of an order that depends on its verb.
func (o *Order) readArguments(s *cryptobyte.String) bool {
	switch {
	case o.Verb == Limit:
		if !o.Params.Read(s) || !o.Params.ReadBounds(s) {
			return false
		}
		return s.Empty() || o.Params.Options.Read(s)
	case o.Verb.movesSlots():
		return o.Slots.read(s)
	case o.Verb.removesNodes():
		return o.readOthers(s)
	case o.Verb == Admit && !s.Empty():
		return o.Ticket.Labels.Read(s) && o.Ticket.Labels.Weight > 0
	case o.Verb == Confirm:
		return o.readConfirmations(s)
	}
	return true
}

func (o *Order) readOthers(s *cryptobyte.String) bool {
	for !s.Empty() {
		var id ident.NodeID
		if !s.CopyBytes(id[:]) {
			return false
		}
		o.Others = append(o.Others, id)
	}
	return true
}

// append writes key 32 | until u64 | nodes u16.
func (t *Ticket) append(b *cryptobyte.Builder) {
	b.AddBytes(t.Key[:])
	b.AddUint64(uint64(t.Until))
	b.AddUint16(t.Nodes)
}

func (t *Ticket) read(s *cryptobyte.String) bool {
	return s.CopyBytes(t.Key[:]) && readTime(s, &t.Until) && s.ReadUint16(&t.Nodes)
}

// Operate carries an order. The cluster's admin key signs it, so that no node can forge one. A node's
// key can only order that node's removal.
type Operate struct {
	Now       unixms.Time // the leader's
	Order     []byte      // an encoded Order
	Signature [64]byte
}

func (c *Operate) kind() commandKind {
	if len(c.Order) > math.MaxUint8 {
		return kindOperateLong
	}
	return kindOperate
}

func (c *Operate) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	add := b.AddUint8LengthPrefixed
	if c.kind() == kindOperateLong {
		add = b.AddUint16LengthPrefixed
	}
	add(func(b *cryptobyte.Builder) { b.AddBytes(c.Order) })
	b.AddBytes(c.Signature[:])
}

func (c *Operate) read(s *cryptobyte.String, kind commandKind) bool {
	read := s.ReadUint8LengthPrefixed
	if kind == kindOperateLong {
		read = s.ReadUint16LengthPrefixed
	}
	var order cryptobyte.String
	ok := readTime(s, &c.Now) && read(&order) && s.CopyBytes(c.Signature[:])
	c.Order = order
	return ok && c.kind() == kind
}

// NewOperate signs an order with the cluster's admin key.
func NewOperate(admin private.SigningKey, o *Order) *Operate {
	c := &Operate{Order: o.Encode()}
	c.Signature = admin.Sign(c.message())
	return c
}

// UseTicket adds the proof of a ticket's secret to r.
func (r *Register) UseTicket(secret private.SigningKey) {
	r.Ticket = &TicketProof{Key: secret.Public(),
		Signature: secret.Sign(append([]byte(labelTicket), r.Descriptor...))}
}

func (s *State) operate(c *Operate) Result {
	const op = "follow order"
	o, ok := decodeOrder(c.Order)
	if !ok {
		return s.refuse(fault.New(fault.Invalid, op, "is malformed"))
	}
	byAdmin := s.Admins().Signed(c.message(), c.Signature[:])
	switch {
	case !byAdmin && !s.isWithdrawal(o, c):
		return s.refuse(fault.New(fault.Unauthenticated, op, "%s", s.Admins().NotAdmin()))
	case o.Cluster != s.cluster:
		return s.refuse(fault.New(fault.Denied, op, "is for cluster %s, want %s", o.Cluster, s.cluster))
	case unixms.Time(o.Serial).Time().Sub(c.Now.Time()).Abs() > orderSlack:
		return s.refuse(fault.New(fault.Denied, op, "was signed at %s, but the time here is %s: set the "+
			"clocks",
			text(unixms.Time(o.Serial)), text(c.Now)))
	case bytes.Equal(c.Order, s.followed): // a retry after a lost response
		return s.unchanged()
	case o.Serial <= s.ordered:
		return s.refuse(fault.New(fault.Stale, op, "another order was signed at the same time or later"))
	}
	if o.confirms() {
		if err := requireConfirming(s.listing()); err != nil {
			return s.refuse(err)
		}
	}
	var err error
	changed := false
	switch o.Verb {
	case Drain, Undrain, Remove:
		err = s.setIntent(o)
	case Admit, Revoke:
		err = s.ticket(o, max(s.clock, c.Now))
	case Limit:
		err = o.Params.Check()
		if err == nil && o.Params.Options != (directory.Options{}) {
			err = s.require("this setting", directory.OptionsProtocol)
		}
		if err == nil && o.Params.FileDays > directory.FormerFileDays { // earlier replicas refuse that
			err = s.require("file-days above 30", directory.KeepProtocol)
		}
		if err == nil {
			s.adaptRoster(o.Params, c.Now)
			if protocol := s.listing().Protocol(); protocol >= directory.KeepProtocol { // earlier replicas take the order as it is
				o.Params = o.Params.Replacing(s.params, protocol, c.Now)
			}
			s.params = o.Params
			s.applyOrder(o, c)
			return s.commit(c.Now)
		}
	case Split, Merge, MoveSlots:
		_, err = s.transfer(o)
	case Confirm:
		changed, err = true, s.confirm(o)
	case Halt:
		changed = s.halt()
	case Shrink, Lost:
		changed, err = s.shrink(o)
	default:
		err = fault.New(fault.Invalid, op, "verb %d is unknown", o.Verb)
	}
	if err != nil {
		return s.refuse(err)
	}
	if byAdmin { // a node must not be able to make the admin's orders stale
		s.applyOrder(o, c)
	}
	return s.reconcile(c.Now, changed)
}

func (c *Operate) message() []byte { return append([]byte(labelOrder), c.Order...) }

// Open returns the order and the bytes that its signature covers. It verifies nothing.
func (c *Operate) Open() (o *Order, message []byte, ok bool) {
	o, ok = decodeOrder(c.Order)
	return o, c.message(), ok
}

// isWithdrawal reports whether an order removes only the node that has signed it.
func (s *State) isWithdrawal(o *Order, c *Operate) bool {
	n, listed := s.Node(o.Node)
	return listed && (o.Verb == Remove || o.Verb == Shrink) && len(o.Others) == 0 &&
		s.require("", directory.WithdrawalProtocol) == nil && ed25519.Verify(n.Key[:], c.message(), c.Signature[:])
}

func (s *State) applyOrder(o *Order, c *Operate) {
	s.ordered, s.followed = o.Serial, bytes.Clone(c.Order)
}

func text(t unixms.Time) string { return t.Time().UTC().Format("2006-01-02 15:04:05 UTC") }

// setIntent records the operator's order for a node.
func (s *State) setIntent(o *Order) error {
	op := "change node " + o.Node.Short()
	i, ok := s.find(o.Node)
	switch {
	case !ok:
		return fault.New(fault.NotFound, op, "the directory does not list it")
	case s.nodes[i].node.State == directory.Removed:
		return fault.New(fault.Denied, op, "it was removed: it can only join as a new node")
	}
	s.nodes[i].wanted = o.Verb
	if o.Verb == Undrain {
		s.nodes[i].wanted = 0
	}
	return nil
}

// signs reports whether a key is that of a signer of the directory.
func (s *State) signs(key [32]byte) bool { return slices.Contains(s.Signers().Signers, key) }

// ticket adds or revokes a ticket.
func (s *State) ticket(o *Order, now unixms.Time) error {
	s.dropTickets(now)
	at := slices.IndexFunc(s.tickets, func(t Ticket) bool { return t.Key == o.Ticket.Key })
	switch {
	case o.Verb == Revoke && at < 0:
		return fault.New(fault.NotFound, "revoke join token", "no such token: it was used or revoked, or "+
			"has expired")
	case o.Verb == Revoke:
		s.tickets = slices.Delete(s.tickets, at, at+1)
		return nil
	case o.Ticket.Nodes == 0 || o.Ticket.Until <= now || o.Ticket.Until > now.Add(MaxTicketLife+orderSlack):
		return fault.New(fault.Invalid, "admit nodes", "%d nodes until %s: want one or more, within an hour",
			o.Ticket.Nodes, text(o.Ticket.Until))
	case at >= 0:
		s.tickets[at] = o.Ticket
		return nil
	case len(s.tickets) == maxTickets:
		return fault.New(fault.Limited, "admit nodes", "there are %d join tokens already", maxTickets)
	}
	s.tickets = append(s.tickets, o.Ticket)
	return nil
}

func (s *State) dropTickets(now unixms.Time) {
	s.tickets = slices.DeleteFunc(s.tickets, func(t Ticket) bool { return t.Nodes == 0 || t.Until <= now })
}

// Tickets returns the tickets that are valid at the given time.
func (s *State) Tickets(now unixms.Time) []Ticket {
	return slices.DeleteFunc(slices.Clone(s.tickets), func(t Ticket) bool { return t.Until <= now })
}

// admit consumes one use of the ticket that a new node presents, or of one without a key. Errors:
// Unauthenticated.
func (s *State) admit(op string, c *Register, now unixms.Time) (Ticket, error) {
	s.dropTickets(now)
	i, err := s.findTicket(op, c, now)
	if err != nil {
		return Ticket{}, err
	}
	s.tickets[i].Nodes--
	used := s.tickets[i]
	s.dropTickets(now)
	return used, nil
}

// Invited returns nil if a new node may register at the given time. Errors: Unauthenticated.
func (s *State) Invited(c *Register, id ident.NodeID, now unixms.Time) error {
	_, err := s.findTicket("register node "+id.Short(), c, now)
	return err
}

// findTicket returns the ticket that admits a new node.
func (s *State) findTicket(op string, c *Register, now unixms.Time) (int, error) {
	refuse := func(why string) (int, error) {
		return 0, fault.New(fault.Unauthenticated, op, "%s: create one with swarmd join-token create", why)
	}
	var key [32]byte
	if c.Ticket != nil {
		signed := append([]byte(labelTicket), c.Descriptor...)
		if !ed25519.Verify(c.Ticket.Key[:], signed, c.Ticket.Signature[:]) {
			return refuse("its join token was not signed for this node")
		}
		key = c.Ticket.Key
	}
	for _, k := range [][32]byte{key, {}} {
		if i := slices.IndexFunc(s.tickets,
			func(t Ticket) bool { return t.Key == k && t.Until > now }); i >= 0 {
			return i, nil
		}
	}
	if c.Ticket != nil {
		return refuse("its join token was used or revoked, or has expired")
	}
	return refuse("the cluster was founded without this node, which needs a join token")
}

// require returns an error unless all nodes have protocol p. Earlier replicas cannot decode the command that
// needs it, so all replicas then agree in refusing it.
func (s *State) require(feature string, p directory.Protocol) error {
	return s.listing().Require(feature, p)
}

// listing returns a directory with only the nodes and the parameters.
func (s *State) listing() *directory.Directory {
	d := &directory.Directory{Params: s.params}
	for i := range s.nodes {
		d.Nodes = append(d.Nodes, s.nodes[i].node)
	}
	return d
}
