package model

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/retry"
)

// continueCluster loses all nodes, and continues the cluster empty. For mail and files, that is a restore to the beginning of the
// history. The users of all devices, also of removed ones, accept the new link as soon as they are online.
func continueCluster(m *model, _ *call) {
	m.noteWitnesses()
	m.withDevicesOff(func() {
		m.world.Continue(m.t, m.world.NodeHost(0), false)
		m.reconnectVanished()
		m.faults.restore = nil
		m.rollbacks = append(m.rollbacks, rollback{lost: span{m.devices()[0].born, time.Now()}, continued: true})
	})
}

// acceptLink gives a running device the link of a continued cluster, unless it has that.
func (d *device) acceptLink(ctx context.Context, file *directory.ClusterFile) {
	for d.ClusterFile().RootKey() != file.RootKey() && ctx.Err() == nil {
		if d.AcceptNewLink(ctx, file.Link().String()) != nil {
			_ = retry.Sleep(ctx, 5*time.Second) // the loop checks ctx
		}
	}
}

// idIn returns the ID by which an account knows g.
func (g *group) idIn(a *account) client.GroupID {
	if ids := g.laterIDs[a]; len(ids) > 0 {
		return ids[len(ids)-1]
	}
	return g.id
}

func (g *group) hasID(id string) bool {
	for _, ids := range g.laterIDs {
		if slices.ContainsFunc(ids, func(later client.GroupID) bool { return later.String() == id }) {
			return true
		}
	}
	return g.id.String() == id
}

// findSuccessor reports whether d has come to know g by the ID of a successor, and records that. To an account that was no
// member when g moved, the successor is a new conversation. That replaces one that it has only once it accepts the invitation.
func (m *model) findSuccessor(d *device, g *group, hasEarlier bool) bool {
	moved := m.continuedAt().After(g.created.at) || m.founderOf(g) != nil
	if !moved || g.member(d.account).admitted.IsZero() {
		return false
	}
	all, err := d.Groups(m.t.Context())
	m.must("list groups of "+d.name, err)
	for _, v := range all {
		isFirstID := slices.ContainsFunc(m.groups, func(other *group) bool { return other.id == v.ID })
		known := isFirstID || slices.Contains(g.laterIDs[d.account], v.ID)
		if known || hasEarlier && v.Status == client.GroupInvited {
			continue
		}
		if v.Name == g.name || slices.Contains(g.titles, v.Name) {
			if g.laterIDs == nil {
				g.laterIDs = map[*account][]client.GroupID{}
			}
			g.laterIDs[d.account] = append(g.laterIDs[d.account], v.ID)
			return true
		}
	}
	return false
}

// answerOffers acts as a user who is asked about the successor that an admin has founded, because the device has missed that
// admin's promotion.
func (o *oracle) answerOffers() {
	for _, g := range o.groups {
		for _, d := range o.members {
			stranded := o.views[d].groups[g].Stranded
			isOfferer := func(a *account) bool { return stranded != nil && a.id == stranded.OfferedBy }
			if !slices.ContainsFunc(o.admins(g), isOfferer) {
				continue
			}
			_ = o.operate(d.name+" follows "+g.name, d, func(ctx context.Context) error { // the oracle finds a failure
				return d.Group(g.idIn(d.account)).Accept(ctx)
			})
		}
	}
}
