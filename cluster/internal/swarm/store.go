package swarm

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// openStore opens a replica's mailbox store, and repairs it if necessary. may says which envelopes that may give up.
// Errors: those of mailstore.Open and mailstore.Repair.
func (svc *Service) openStore(ctx context.Context, id ident.SwarmID, o mailstore.Options,
	may mailstore.Sources) (*mailstore.Store, error) {
	raft := svc.sup.RaftDir(id)
	dir := supervisor.MailDirOf(raft)
	// A replica that is rebuilt needs no space for the envelopes that are intact in its predecessor.
	if aside := svc.sup.LastCopyAside(id); aside != "" && !o.Exists && !supervisor.Exists(dir) {
		if err := mailstore.Borrow(dir, filepath.Join(aside, "mail")); err != nil {
			svc.cfg.Logger.Warn("cannot reuse the mail of the previous replica", "swarm", id, "err", err)
		}
	}
	if err := removeLastCopies(svc.sup.ReplicaDir(id)); err != nil {
		return nil, fault.Wrap(fault.Internal, "open replica of swarm "+id.String(), err)
	}
	o.Disk, o.Budget, o.Logger = svc.disk, &svc.memtables, svc.cfg.Logger
	o.Peers = func() []mailstore.Peer { return svc.storePeers(id) }
	may.Kept, o.Applied = consensus.NewestKept(raft)
	if _, suspect := svc.suspect.Load(id); !suspect && !may.Accepted {
		store, err := mailstore.Open(dir, o)
		if !errors.Is(err, fault.Corrupt) {
			return store, err
		}
		svc.suspect.Store(id, true)
		svc.cfg.Logger.Error("mailbox store is damaged, repairing it", "swarm", id, "err", err)
		svc.sup.SetDegraded(id, "its mailboxes here were damaged and are being repaired: "+err.Error())
	}
	log := consensus.RemainsOf(raft)
	_, may.Log = log.Reach(o.Applied)
	alone, _ := log.Reach(0)
	may.LogAlone = alone >= max(o.Applied, 1) || may.Log && o.Applied == 0
	may.OnLoss = func(loss mailstore.Loss) error { return svc.sup.ReportLoss(id, describeLoss(loss)) }
	if err := mailstore.Repair(ctx, dir, o, may); err != nil {
		return nil, err
	}
	svc.suspect.Delete(id)
	o.Applied = 0
	return mailstore.Open(dir, o)
}
