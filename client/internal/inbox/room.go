package inbox

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
)

// Filling reports whether the mail that was fetched since the last check of the quota takes an eighth of the inbox.
func (c *Inbox) Filling(tx *store.Tx) bool {
	quota := uint64(directory.DefaultMailboxBytes)
	if d := c.core.Net.Directory(); d != nil && d.MailboxBytes() > 0 {
		quota = d.MailboxBytes()
	}
	return MetaRoomBytes.Get(tx) >= quota/2/8
}

// countMail records the size and the time of fetched mail. All of it takes room, whether it is shown or not.
func (c *Inbox) countMail(tx *store.Tx, fx *core.Effects, all []opened) {
	var bytes uint64
	var newest *envelope.Envelope
	for i := range all {
		e := &all[i].env
		if e.Namespace != envelope.Inbox {
			continue
		}
		bytes += uint64(e.EncodedSize())
		if core.IsCompared(e) { // no other replica vouches for the time of the rest
			newest = e
		}
	}
	if newest != nil {
		MetaNewestMail.Set(tx, newest.StoredAt)
	}
	if bytes == 0 {
		return
	}
	MetaRoomBytes.Add(tx, bytes)
	if c.Filling(tx) {
		fx.Then(c.core.Wake)
	}
}
