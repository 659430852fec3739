package client

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A new user tells the steward who invited it which of the roster's users it is. See package admission.

// AsksPseudonym reports whether an invitation asks a new user for its pseudonym. See [CreateOptions.TellPseudonym].
func AsksPseudonym(invitation string) bool {
	l, err := admission.ParseLink(invitation)
	return err == nil && l.AsksPseudonym()
}

// A disclosure is what a new user keeps of an invitation that asks for the pseudonym.
type disclosure struct {
	Steward    ident.AccountID `json:"steward"`
	Token      []byte          `json:"token"`
	Commitment [32]byte        `json:"commitment"`
}

// oweDisclosure makes tellSteward answer an invitation.
func (c *Client) oweDisclosure(l *admission.Link) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaDisclosure.Set(tx, disclosure{Steward: l.Inviter, Token: l.Token, Commitment: l.Commitment()})
		return tx.Err()
	})
}

func owesPseudonym(tx *store.Tx) bool {
	_, owed := metaDisclosure.Lookup(tx)
	return owed
}

// tellSteward queues the proof of the pseudonym, if that is owed and the invitation is a steward's.
func (c *Client) tellSteward(ctx context.Context) error {
	var d disclosure
	var owed bool
	if err := c.core.View(func(tx *store.Tx) error {
		d, owed = metaDisclosure.Lookup(tx)
		return tx.Err()
	}); err != nil || !owed {
		return err
	}
	confirmed, err := c.confirmCommitment(ctx, d.Commitment)
	if err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		_, owed := metaDisclosure.Lookup(tx) // another call may have been faster
		metaDisclosure.Drop(tx)
		if !owed || !confirmed || c.people.Blocked(tx, d.Steward) {
			return tx.Err()
		}
		proof := admission.ProvePseudonym(c.core.Identity().Key, c.core.Cluster.ID, c.core.Me, d.Steward)
		fx.Kick(d.Steward)
		return c.queueQuiet(tx, d.Steward,
			&bodyv1.Body{Kind: &bodyv1.Body_Invited{Invited: &bodyv1.Invited{Token: d.Token, Pseudonym: proof}}}, fx.Now)
	})
}

const confirmTimeout = 10 * time.Second

// confirmCommitment reports whether two nodes state that the account came by a steward's invitation with a commitment. One is
// enough where the client can dial only one, or the cluster is too small to hide anything from one.
func (c *Client) confirmCommitment(ctx context.Context, commitment [32]byte) (bool, error) {
	ctx, cancel := stall.WithTimeout(ctx, confirmTimeout+2*c.core.ProxyTime())
	defer cancel()
	var asked []ident.NodeID
	for {
		confirmed, alone := false, false
		err := c.core.Net.AskGuard(ctx, func(ctx context.Context, guard ident.NodeID, conn grpc.ClientConnInterface) error {
			alone = slices.Contains(asked, guard)
			if !c.core.InviteOnly() {
				return nil
			}
			s, err := rpc.FetchStanding(ctx, conn, admission.Pass(c.core.Identity().Key, guard))
			if err == nil {
				confirmed = s.Commitment == commitment
				asked = append(asked, guard)
			}
			return err
		}, asked...)
		if err != nil || !confirmed {
			return false, err
		}
		if alone || len(asked) >= min(2, c.core.Net.Directory().ShortestPath()) {
			return true, nil
		}
	}
}

// notePseudonym records the key that an invitee has proven. The first one counts.
func (c *Client) notePseudonym(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	key, proven := admission.OpenPseudonym(m.Body.GetInvited().GetPseudonym(), c.core.Cluster.ID, m.Sender, c.core.Me)
	_, greeted := metaGreeting.For(m.Sender.String()).Lookup(tx)
	_, known := c.core.Docs(tx).Get(devicesync.InviteePseudonym, string(m.Sender[:]))
	if !proven || known || !m.From.Approved && !greeted {
		return tx.Err()
	}
	if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.InviteePseudonym, string(m.Sender[:]), key[:]); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// invitees returns the accounts that have proven their keys.
func (c *Client) invitees() (map[admission.Key]ident.AccountID, error) {
	accounts := map[admission.Key]ident.AccountID{}
	return accounts, c.core.View(func(tx *store.Tx) error {
		for _, subject := range c.core.Docs(tx).Subjects(devicesync.Invitations) {
			key, _ := c.core.Docs(tx).Get(devicesync.InviteePseudonym, subject)
			if len(key) == len(admission.Key{}) && len(subject) == len(ident.AccountID{}) {
				accounts[admission.Key(key)] = ident.AccountID([]byte(subject))
			}
		}
		return tx.Err()
	})
}
