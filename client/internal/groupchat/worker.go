package groupchat

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/internal/envelope"
)

// A worker has the loops of one active group.
type worker struct {
	*member.Mailbox
	c     *Groups
	admin *admin.Worker
	join  *join.Worker

	// The follow loop owns these two fields.
	unopenedSlot envelope.Seq // commit whose slot failed to decrypt; the own mailbox was synced since
	noise        time.Time    // last log read for an undecryptable message
}

// loops returns the loops of a new worker: one follows the mailbox, two read the requests to the admins, and one commits.
func (c *Groups) loops(box *member.Mailbox) []member.Loop {
	w := &worker{Mailbox: box, c: c, admin: c.admin.NewWorker(box), join: c.join.NewWorker(box)}
	return []member.Loop{w.follow, w.admin.Administer, w.admin.RunAskReader, w.runChanges}
}
