package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// DoubtLasts is how long a doubt covers later ones, and how long the other devices have to answer.
const DoubtLasts = 30 * time.Second

// Doubt records that the account's devices may have different records of their conversations, so that they soon
// compare them. Without a doubt they do so once a day.
func (c *Core) Doubt(tx *store.Tx, fx *Effects) {
	now := unixms.Of(fx.Now)
	if last := MetaDoubtAt.Get(tx); now < last || now.Sub(last) >= DoubtLasts {
		MetaDoubtAt.Set(tx, now)
	}
	fx.Then(c.Doubted.Fire)
}

// droppedEvery limits the doubts of NoteDropped: in a full mailbox something gives way at every store.
const droppedEvery = time.Hour

// NoteDropped records that mail or copies gave way in the own mailbox, which another device may not have fetched.
func (c *Core) NoteDropped(tx *store.Tx, fx *Effects) {
	now := unixms.Of(fx.Now)
	MetaDroppedAt.Set(tx, now)
	if now.Sub(MetaDoubtAt.Get(tx)).Abs() >= droppedEvery {
		c.Doubt(tx, fx)
	}
}
