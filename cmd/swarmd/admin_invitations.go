package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

const opRevokeAdmin = "revoke admin key"

// revokeVerb is the command admin revoke.
type revokeVerb struct {
	orderVerb
	yes, keepInvitations bool
}

// endInvitations withdraws the invitations that may be those of a key, if the operator agrees. It returns them, and those that the
// cluster ends with the key.
func (v *revokeVerb) endInvitations(cmd *cobra.Command, revoked directory.AdminKey) (ended []admission.Invitation, err error) {
	if revoked.ExportOnly {
		return nil, nil
	}
	r, err := v.a.roster(cmd.Context(), v.t)
	if err != nil {
		return nil, cli.Fail(opRevokeAdmin, err)
	}
	var unknown []admission.Invitation
	lines := []string{fmt.Sprintf("Key %q may have made these invitations. They end with it, unless you pass --keep-invitations:", revoked.Name)}
	for _, i := range r.Valid(unixms.Of(time.Now())) {
		if i.Admin == admission.Key(revoked.Key) {
			ended = append(ended, i)
		}
		if i.OfUnknownKey() {
			unknown = append(unknown, i)
			lines = append(lines, describeInvitation(i))
		}
	}
	if len(unknown) == 0 || v.keepInvitations {
		return ended, nil
	}
	unasked := &cli.Error{What: opRevokeAdmin + ": confirmation is required", Code: "USE-100", Exit: cli.ExitUsage}
	if err := v.a.confirm(cmd, v.yes, lines, unasked); err != nil {
		return nil, err
	}
	for _, i := range unknown {
		err := v.sign(cmd.Context(), "revoke invite "+i.Key.ID(), func(ctx context.Context, admin *node.Admin, key private.SigningKey) error {
			return admin.ChangeRoster(ctx, key, admission.Change{Verb: admission.Withdraw, Subject: i.Key})
		})
		if err != nil {
			return nil, err
		}
	}
	return append(ended, unknown...), nil
}

func describeInvitation(i admission.Invitation) string {
	admits := count(int(i.Uses-i.Used), "account")
	if i.Steward {
		admits = "a steward"
	}
	return fmt.Sprintf("invitation %s (%s), for %s until %s", i.Key.ID(), cmp.Or(plain.Line(i.Label), "no label"), admits, date(i.Until))
}

func invitationIDs(all []admission.Invitation) []string {
	ids := []string{}
	for _, i := range all {
		ids = append(ids, i.Key.ID())
	}
	return ids
}
