package service

import (
	"context"
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Limits of looking up invitees.
const (
	parallelLookups = 8
	lookupTime      = 3 * time.Second
)

// withoutDeleted returns the accounts that can be invited, and an error that names the deleted ones. An account that cannot
// be looked up now stays, so that its invitation is queued.
func (s *Service) withoutDeleted(ctx context.Context, c *client.Client, ids []ident.AccountID) (left []ident.AccountID, deleted error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	gone := make([]bool, len(ids))
	var lookups errgroup.Group
	lookups.SetLimit(parallelLookups)
	for i, id := range ids {
		lookups.Go(func() error {
			gone[i] = c.Contact(id).IsDeleted(ctx)
			return nil
		})
	}
	_ = lookups.Wait()
	var names []string
	for i, id := range ids {
		if gone[i] {
			names = append(names, refs.PeerLabel(context.WithoutCancel(ctx), c, id))
		} else {
			left = append(left, id)
		}
	}
	if names == nil {
		return left, nil
	}
	list := strings.Join(names, ", ")
	return left, fault.New(fault.NotFound, "", "not invited, because the account was deleted: %s", list).
		Because(reason.InviteeDeleted, "names", list)
}

// partlyInvited is the error of an operation that has invited all but the deleted accounts. The invitations are sent first.
func (s *Service) partlyInvited(ctx context.Context, what string, deleted error) error {
	if deleted == nil {
		return nil
	}
	return &cli.Error{What: what, Cause: errors.Join(deleted, s.Finish(ctx)), Code: cli.Describe(deleted).Code, Exit: cli.ExitPartly}
}
