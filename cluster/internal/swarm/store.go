package swarm

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// outlineProtocol introduced snapshots that are kept as outlines, and digests on request.
const outlineProtocol directory.Protocol = 5

// openStore opens a replica's mailbox store. A damaged store is refilled from the replica's own snapshot and log if
// they have everything. Otherwise it returns Corrupt, so that the replica is rebuilt from the others; the last copy of
// a swarm loses the damaged envelopes instead.
func (svc *Service) openStore(id ident.SwarmID, o mailstore.Options, lastCopy bool) (*mailstore.Store, error) {
	dir := supervisor.MailDirOf(svc.sup.RaftDir(id))
	// A replica that is rebuilt needs no space for the envelopes that are intact in its predecessor.
	if aside := svc.sup.LastCopyAside(id); aside != "" && !supervisor.Exists(dir) {
		if err := mailstore.Borrow(dir, filepath.Join(aside, "mail")); err != nil {
			svc.cfg.Logger.Warn("cannot reuse the mail of the previous replica", "swarm", id, "err", err)
		}
	}
	if err := errors.Join(os.MkdirAll(dir, 0o700), removeLastCopies(svc.sup.ReplicaDir(id))); err != nil {
		return nil, fault.Wrap(fault.Internal, "open replica of swarm "+id.String(), err)
	}
	o.Disk, o.Budget = svc.disk, &svc.memtables
	store, err := mailstore.Open(dir, o)
	if errors.Is(err, fault.Corrupt) {
		if err = svc.repairStore(id, err, lastCopy); err == nil {
			store, err = mailstore.Open(dir, o)
		}
	}
	if err == nil {
		svc.suspect.Delete(id)
	}
	return store, err
}

// repairStore repairs a replica's closed store, in which Open has found damage. Errors: those of mailstore.Repair.
func (svc *Service) repairStore(id ident.SwarmID, damage error, lastCopy bool) error {
	svc.cfg.Logger.Error("mailbox store is damaged, repairing it", "swarm", id, "err", damage)
	raft := svc.sup.RaftDir(id)
	kept, alone := consensus.Sources(raft)
	lost, err := mailstore.Repair(supervisor.MailDirOf(raft), mailstore.Sources{Kept: kept, Log: alone, Replicas: !lastCopy})
	if errors.Is(err, fault.Corrupt) {
		return damage
	}
	if err != nil {
		return err
	}
	svc.sup.SetDegraded(id, "its mailboxes here were damaged and are rebuilt from its log: "+damage.Error())
	if lost > 0 {
		return svc.sup.ReportLoss(id, lost)
	}
	return nil
}
