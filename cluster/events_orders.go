package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// An order is logged by the node that takes it, and by each signer that applies it, so that a host also sees what
// other admins do. No line has a label, a reason or a user's ID.

// recentOrders keeps an order from being logged again when it is applied, retried or carried out in batches.
type recentOrders struct {
	mu     sync.Mutex
	signed [32]string
	next   int
}

func (r *recentOrders) isNew(signed []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.signed[:], string(signed)) {
		return false
	}
	r.signed[r.next] = string(signed)
	r.next = (r.next + 1) % len(r.signed)
	return true
}

// logOrder logs an order under the name of the key for which signed is true, if there is one.
func (n *Node) logOrder(admins directory.Admins, signed func(directory.Admins) bool, order string, attrs ...any) {
	for _, k := range admins.Keys {
		alone := admins
		alone.Keys = []directory.AdminKey{k}
		if signed(alone) {
			n.cfg.Logger.Info("admin order", append([]any{"key", k.Name, "order", order}, attrs...)...)
			return
		}
	}
}

// logSigned is logOrder for a signature by one of the current keys.
func (n *Node) logSigned(message, signature []byte, order string, attrs ...any) {
	if n.orders.isNew(signature) {
		n.logOrder(n.view.Admins(), func(a directory.Admins) bool { return a.AnySigned(message, signature) }, order, attrs...)
	}
}

// orderNames and changeNames have the commands that give the orders.
var (
	orderNames = map[Verb]string{
		Drain: "node drain", Undrain: "node undrain", Remove: "node remove", dirstate.Shrink: "node remove",
		dirstate.Lost: "node remove --lost", dirstate.Confirm: "node confirm",
		Admit: "join-token create", Revoke: "join-token revoke", Limit: "limit set",
		Split: "swarm split", Merge: "swarm merge", MoveSlots: "swarm move-slots", Halt: "swarm halt",
	}
	changeNames = map[admission.Verb]string{
		admission.Invite: "invite create", admission.InviteInviters: "invite create --can-invite",
		admission.Withdraw: "invite revoke", admission.Revoke: "user revoke", admission.Set: "user set",
		admission.Appoint: "user set --steward", admission.InviteSteward: "invite create --steward", admission.Reverse: "user reverse",
	}
)

// logCommand logs a command that the directory has accepted, if an admin key has signed it.
func (n *Node) logCommand(c dirstate.Command) {
	switch c := c.(type) {
	case *dirstate.Operate:
		if o, message, ok := c.Open(); ok {
			n.logSigned(message, c.Signature[:], orderNames[o.Verb], n.orderAttrs(o)...)
		}
	case *dirstate.Enroll:
		change, err := admission.OpenChange(c.Change)
		if err != nil {
			return
		}
		byActor := func(a directory.Admins) bool { return a.Operates(directory.HexKey(change.Actor)) }
		if admins := n.view.Admins(); byActor(admins) && n.orders.isNew(c.Change) {
			n.logOrder(admins, byActor, changeNames[change.Verb])
		}
	}
}

func (n *Node) orderAttrs(o *Order) []any {
	var nodes []ident.NodeID
	for _, c := range o.Confirmations {
		nodes = append(nodes, c.Node)
	}
	if !o.Node.IsZero() {
		nodes = append([]ident.NodeID{o.Node}, o.Others...)
	}
	switch {
	case len(nodes) > 0:
		return []any{"nodes", n.namesOf(nodes)}
	case o.Verb == Split:
		return []any{"swarm", o.Slots.From}
	case o.Verb == Merge || o.Verb == MoveSlots:
		return []any{"to_swarm", o.Slots.To}
	case o.Verb == Limit:
		var chosen []string
		for _, l := range directory.Limits {
			if value := l.Of(o.Params); value != l.Default {
				chosen = append(chosen, fmt.Sprintf("%s=%d", l.Name, value))
			}
		}
		return []any{"not_default", strings.Join(chosen, " ")}
	}
	return nil
}

// logFileOrder logs an order that ExpireFiles has accepted. Each batch signs it anew, so its period identifies it.
func (n *Node) logFileOrder(order []byte) {
	o, err := directory.DecodeFileOrder(order)
	if err != nil || o.DryRun || !n.orders.isNew(fmt.Append(nil, int64(o.From), int64(o.Until))) {
		return
	}
	attrs := []any{"stored_before", o.Until.Time().UTC()}
	if o.From != 0 {
		attrs = append(attrs, "stored_after", o.From.Time().UTC())
	}
	n.logOrder(n.view.Admins(), func(a directory.Admins) bool { return a.Signed(o.Message(a.Cluster), o.Signature[:]) },
		"files expire", attrs...)
}

// logAuthority logs the changes of the admin keys and the signers.
func (n *Node) logAuthority(last, now *directory.Signed) {
	file := n.cfg.ClusterFile
	for i := len(last.Charters); i < len(now.Charters); i++ {
		c := &now.Charters[i]
		var names []string
		for _, k := range c.Keys {
			names = append(names, k.Name)
		}
		if !c.ByAdmin() {
			n.cfg.Logger.Warn("the signers have replaced the admin keys", "keys", strings.Join(names, ","))
			continue
		}
		n.logOrder(file.Admins(now.Charters[:i]), func(a directory.Admins) bool {
			return slices.ContainsFunc(c.Votes, func(v directory.Signature) bool {
				return v.Signer == directory.AdminSigner && file.ValidCharterVote(a, c, v)
			})
		}, "change admin keys", "keys", strings.Join(names, ","))
	}
	if set := file.Newest(now.Sets); set.Number != file.Newest(last.Sets).Number {
		n.cfg.Logger.Info("signers have changed", "signers", n.namesOf(set.Nodes()))
		n.logAppointment(set)
	}
}

// logAppointment logs a set of signers that an admin key has voted for.
func (n *Node) logAppointment(set *directory.SignerSet) {
	for _, v := range set.Votes {
		if v.Signer == directory.AdminSigner && n.orders.isNew(v.Sig[:]) {
			n.logOrder(n.view.Admins(), func(a directory.Admins) bool { return a.Valid(set, set, v) },
				"appoint signers", "nodes", n.namesOf(set.Nodes()))
		}
	}
}
