package core

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// loss classifies the data that a replica lacks, in increasing order of severity.
type loss int

const (
	lostNothing loss = iota
	// lostToken is no proof of a restore: one node may have acknowledged the token without storing it. The
	// device recovers anyway, but does not alarm the user.
	lostToken
	lostMail
	lostKeys // the mailbox does not exist, or does not know this device's authority
)

// findLoss returns the least loss that any replica reports.
func (c *Core) findLoss(ctx context.Context) (loss, error) {
	for {
		g := c.generation()
		found, err := c.askForLoss(ctx)
		// Replicas refuse a key that this device has replaced meanwhile.
		if found == lostNothing && err == nil || c.generation() == g {
			return found, err
		}
	}
}

// askForLoss is findLoss with the present authority. The first query is a plain read, so an intact mailbox costs no Raft entry.
func (c *Core) askForLoss(ctx context.Context) (loss, error) {
	key, err := c.Keys.Authority()
	if err != nil {
		return lostNothing, err
	}
	r, confirmed := c.lossQuery()
	resp, _, err := c.Request(ctx, PurposeInbox, r, key)
	if err != nil && !refuses(err) || err == nil && lossOf(r, resp, confirmed) == lostNothing {
		return lostNothing, err
	}
	// The delete removes nothing, but makes the request a write. A replica that has just started and lags
	// cannot answer it from its own state.
	r.Ops = append(r.Ops, envelope.DeleteBefore{Namespace: envelope.Sync})
	least := lostKeys
	for asked := []ident.NodeID(nil); least > lostNothing; {
		var by ident.NodeID
		resp, by, err = c.askRetrying(ctx, r, key, asked...)
		switch {
		case len(asked) > 0 && noOtherReplica(by, err), len(asked) > 1 && errors.Is(err, fault.Unavailable):
			return least, nil
		case errors.Is(err, fault.NotFound) && !noOtherReplica(by, err):
		case err != nil:
			return lostNothing, fault.Wrap(fault.Unavailable, "check mailbox", err)
		default:
			least = min(least, lossOf(r, resp, confirmed))
		}
		asked = append(asked, by)
	}
	return least, nil
}

// lossQuery returns the request that lossOf evaluates, and the cursor that two replicas have confirmed.
func (c *Core) lossQuery() (r *envelope.Request, confirmed envelope.Seq) {
	r = &envelope.Request{Mailbox: c.Mailbox, Mode: envelope.Each, Ops: []envelope.Op{envelope.Info{}}}
	c.View(func(tx *store.Tx) error {
		tail, _ := UnconfirmedOf(tx)
		confirmed = tail.From
		for w := range slices.Chunk(metaUnchecked.Get(tx), landmarkSize) {
			if len(w) == landmarkSize && c.NowMS() < unixms.Time(binary.BigEndian.Uint64(w[34:])) {
				r.Ops = append(r.Ops, envelope.Has{Namespace: envelope.Namespace(binary.BigEndian.Uint16(w)),
					Hash: envelope.Hash(w[2:34])})
			}
		}
		return nil
	})
	return r, confirmed
}

func lossOf(r *envelope.Request, resp *envelope.Response, confirmed envelope.Seq) (found loss) {
	info := resp.Results[0].Info
	if err := resp.Results[0].Err; err != nil && err.Kind == fault.NotFound {
		return lostKeys
	} else if info == nil {
		return lostNothing
	}
	// Only the current authority learns NextSeq. The delete distinguishes a superseded key from an unknown
	// one.
	last := resp.Results[len(resp.Results)-1].Err
	switch {
	case info.NextSeq == 0 && (last == nil || last.Kind != fault.Stale):
		return lostKeys
	case info.NextSeq != 0 && info.NextSeq <= confirmed:
		return lostMail
	}
	// A crowded inbox evicts strangers' messages and forgets their hashes.
	crowded := info.NextSeq == 0 || info.Count >= envelope.MaxStrangers || info.Bytes >= envelope.MaxStrangerBytes/2 ||
		info.Filled >= 50
	for i, op := range r.Ops {
		switch has, ok := op.(envelope.Has); {
		case !ok, resp.Results[i].Existed, has.Namespace == envelope.Inbox && crowded:
		case has.Namespace == envelope.Vault:
			found = max(found, lostToken)
		default:
			found = lostMail
		}
	}
	return found
}
