package model

import (
	"context"
	"time"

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
