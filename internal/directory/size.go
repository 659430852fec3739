package directory

import (
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Grows reports whether the cluster may be smaller than a full path, and gains signers as nodes join.
func (p Params) Grows() bool { return p.value(optionGrows, 0) != 0 }

// SetGrows makes Grows report true.
func (p *Params) SetGrows() { p.Options[optionGrows] = 1 + 1 }

// InviteOnly reports whether guards serve only the users in the roster.
func (p Params) InviteOnly() bool { return p.value(optionInviteOnly, 0) != 0 }

// UserInvites returns how many unused invitations a user may have made.
func (p Params) UserInvites() int { return int(p.value(optionUserInvites, 0)) }

const defaultGraceDays = 14

// GraceDays returns for how long accounts that the roster lacks may still register once invitations are
// required.
func (p Params) GraceDays() int { return int(p.value(optionGraceDays, defaultGraceDays)) }

// value returns an element of Options, or def if it is not set.
func (p Params) value(index int, def uint64) uint64 {
	if n := p.Options[index]; n != 0 {
		return uint64(n - 1)
	}
	return def
}

// GrowingOptions returns the options of a cluster that begins with one node.
func GrowingOptions() (o Options) {
	// All its accounts register when they are created, so none needs a grace period.
	o[optionGrows], o[optionGraceDays] = 1+1, 0+1
	return o
}

// InviteOnlyFromTheStart returns o for a new cluster that requires invitations. It has no accounts that need a grace period.
func (o Options) InviteOnlyFromTheStart() Options {
	o[optionInviteOnly], o[optionGraceDays] = 1+1, 0+1
	return o
}

// size counts the relays and the signers. Dead nodes count, so that only the operator can shrink a cluster.
func (d *Directory) size() (relays, signers int) {
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.State != Removed {
			if n.Roles&RoleRelay != 0 {
				relays++
			}
			if n.Roles&RoleDirectory != 0 {
				signers++
			}
		}
	}
	return relays, signers
}

// Relays returns the number of relays that were not removed.
func (d *Directory) Relays() int {
	relays, _ := d.size()
	return relays
}

// ShortestPath returns the least number of distinct relays that a path may have. In a cluster that grows it
// is one less than there are, so that a node can restart. While such a cluster has one signer, the nodes that
// joined have not all proved to work, and the founder alone is enough.
func (d *Directory) ShortestPath() int {
	relays, signers := d.size()
	switch {
	case !d.Params.Grows():
		return len(ident.Path{})
	case signers <= 1:
		return 1
	}
	return min(max(relays-1, 1), len(ident.Path{}))
}

// Caveats describes, for operators and users, the guarantees that the cluster is too small to provide.
func (d *Directory) Caveats() (out []reason.Note) {
	copies := MaxReplicas
	for i := range d.Swarms {
		copies = min(copies, len(d.Swarms[i].Replicas))
	}
	switch {
	case !d.Params.Grows():
		return nil
	case copies == 1:
		out = append(out, reason.NoteOf(reason.OneCopy,
			"this cluster keeps one copy of its data: if that disk fails, everything since the last backup is lost"))
	case copies == 2:
		out = append(out, reason.NoteOf(reason.TwoCopies,
			"this cluster keeps two copies of its data, and stops while either node is down"))
	}
	switch d.ShortestPath() {
	case 1:
		out = append(out, reason.NoteOf(reason.NoAnonymity,
			"this cluster is too small for anonymity: its operator can see who writes to whom, and when"))
	case 2:
		out = append(out, reason.NoteOf(reason.TwoRelays, "while a node of this cluster is down or slow, "+
			"paths have two relays instead of three, and those two together can see who writes to whom"))
	}
	return out
}
