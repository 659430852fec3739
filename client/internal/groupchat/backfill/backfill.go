// Package backfill gets a recovered member the messages that the group wrote while it waited for readmission, if the admin
// that readmitted it lacks their keys. So it does for an only admin, whose spare keys open no messages.
//
// The member asks a few others (borrow.go). They check its recovery and return, and send the day keys (lend.go), with
// which it reads that period once.
package backfill

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A Backfiller borrows and lends the day keys of an account's groups.
type Backfiller struct {
	*member.Engine
	messages *messages.Messages
	admin    *admin.Admin
}

// New returns a Backfiller.
func New(e *member.Engine, m *messages.Messages, a *admin.Admin) *Backfiller {
	return &Backfiller{e, m, a}
}

// Receive applies a request for day keys or its answer, and reports whether r is either.
func (c *Backfiller) Receive(tx *store.Tx, g *member.Group, from ident.AccountID, r *bodyv1.GroupReturn) bool {
	switch {
	case r.GetWantsDayKeys():
		c.applyRequest(tx, g, from)
	case len(r.GetDayKeys()) > 0:
		c.applyAnswer(tx, g, from, r.GetDayKeys())
	default:
		return false
	}
	return true
}
