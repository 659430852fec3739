package takeover

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// certReaders is the number of members whose certificates are read at a time.
const certReaders = 16

// guestsOf returns the accounts that a successor of old invites.
func (c *TakeOvers) guestsOf(old *groups.Census) (accounts []ident.AccountID) {
	for _, m := range old.Members {
		if m.Account != c.Core.Me {
			accounts = append(accounts, m.Account)
		}
	}
	return accounts
}

// doubted returns the guests that were recovered within member.RecoveryDoubt. They may be thieves with the phrase, so their
// invitations are sent to nobody, and they ask like any recovered member.
func (c *TakeOvers) doubted(ctx context.Context, old *groups.Census) (all []ident.AccountID, err error) {
	guests := c.guestsOf(old)
	recovered := make([]time.Time, len(guests))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(certReaders)
	for i, id := range guests {
		reads.Go(func() (err error) {
			ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
			defer stop()
			recovered[i], err = c.admin.RecoveredAt(ctx, id)
			if people.Answered(err) {
				return nil
			}
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	for i, id := range guests {
		if c.Core.Net.Now().Sub(recovered[i]) < member.RecoveryDoubt {
			all = append(all, id)
		}
	}
	return all, nil
}
