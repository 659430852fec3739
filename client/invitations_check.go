package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

const checkAdmissionTimeout = 5 * time.Second

// CheckAdmission asks a node of cfg.Cluster whether [Create] would be admitted, and does not use up cfg.Invitation. The
// answer is advice from a single node. Errors: Denied with [ErrNotAdmitted]; any other error means that the answer is not
// known.
func (cfg Config) CheckAdmission(ctx context.Context) error {
	const op = "check invitation"
	invitation, err := cfg.invitation(ctx)
	if err != nil {
		return err
	}
	if cfg.Cluster == nil {
		return fault.New(fault.Invalid, op, "the configuration has no cluster")
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, profile.PhraseFile)); err == nil {
		return fault.New(fault.Exists, op, "the profile has an unfinished account, which may have used it")
	}
	through, err := cfg.ChooseProxy()
	if err != nil {
		return err
	}
	secret, err := private.Draw(rand.Reader)
	if err != nil {
		return err
	}
	question := admission.Change{Verb: admission.Ask, Cluster: cfg.Cluster.ID}
	if invitation.Admits() {
		secret, question.Subject = invitation.Secret, invitation.Key()
	}
	signed := question.Sign(secret.Signing())

	ctx, cancel := context.WithTimeout(ctx, checkAdmissionTimeout)
	defer cancel()
	route := newRoute(cfg, through)
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return route.dial(ctx, addr) }
	refusal, err := rpc.AskNodes(ctx, cfg.Cluster.Link().Bootstrap, dial,
		func(ctx context.Context, conn grpc.ClientConnInterface) (*fault.Error, error) {
			err := rpc.Enroll(ctx, conn, signed)
			if refusal, ok := errors.AsType[*fault.Error](err); ok {
				return refusal, nil // asking another node would show it the address too
			}
			return nil, err
		})
	switch {
	case refusal == nil:
		return err
	case refusal.Kind == fault.Denied || refusal.Kind == fault.Unauthenticated:
		return fault.NotAdmitted(fault.Denied, op, "%s", refusal.Detail).WithReason(refusal.Reason)
	}
	return refusal
}
