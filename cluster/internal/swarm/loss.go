package swarm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/retry"
)

// announceLoss has the directory state a pending loss, and retries until ctx ends. The replica must be serving: devices
// that checked their data before the repair would find nothing missing.
func (r *Replica) announceLoss(ctx context.Context) {
	pending, rollback := r.svc.sup.PendingLoss(r.id)
	if !pending {
		return
	}
	for delay := time.Duration(0); ctx.Err() == nil; {
		viewed := r.svc.view.Changes()
		err := r.submitLoss(ctx, rollback)
		if err == nil {
			if err := r.svc.sup.ClearPendingLoss(r.id); err != nil {
				r.svc.cfg.Logger.Warn("cannot record that a loss is announced", "swarm", r.id, "err", err)
			}
			return
		}
		r.svc.cfg.Logger.Info("devices are not told of the loss yet", "swarm", r.id, "err", err)
		delay = retry.Double(delay, 100*time.Millisecond, time.Minute)
		retry.Wait(ctx, viewed, delay)
	}
}

func (r *Replica) submitLoss(ctx context.Context, rollback bool) error {
	if !r.svc.sup.IsLastCopy(r.id) {
		r.svc.cfg.Logger.Warn("devices are not told of the loss, because the swarm has other replicas", "swarm", r.id)
		return nil
	}
	d, _ := r.svc.view.Current()
	if err := dirstate.RequireLosses(d); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.Timeout)
	defer cancel()
	_, err := r.svc.cfg.Directory.Submit(ctx, dirstate.Encode(dirstate.NewLoss(r.svc.cfg.Identity, d, r.id, rollback)))
	return err
}

// describeLoss counts lost envelopes by the kind of their data, for the operator.
func describeLoss(loss mailstore.Loss) string {
	total, kinds := 0, make(map[string]int)
	for ns, count := range loss {
		total += count
		kinds[kindOfData(ns)] += count
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		parts = append(parts, fmt.Sprintf("%s: %d", kind, kinds[kind]))
	}
	return fmt.Sprintf("envelopes were lost to a damaged disk: %d (%s)", total, strings.Join(parts, ", "))
}

func kindOfData(ns envelope.Namespace) string {
	switch ns {
	case envelope.Inbox, envelope.GroupMail:
		return "messages"
	case envelope.Blobs:
		return "parts of files or history backups"
	case envelope.Certs, envelope.Devices, envelope.Contest:
		return "account keys"
	case envelope.Days:
		return "day keys"
	case envelope.Vault, envelope.Sync:
		return "data shared by devices"
	case envelope.GroupLog, envelope.GroupSlots:
		return "group logs and keys"
	case envelope.Name:
		return "usernames"
	}
	return "other"
}
