package people

import (
	"bytes"
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Every message that notifies carries the key of its sender's push tags. The recipient can then have a push node
// ignore that sender, who notices nothing.

// notifies is content.Notifies for a body that is sent to p.
func (c *People) notifies(p *Person, body []byte) (notifies, call bool) {
	if p.Account == c.core.Me || !c.core.Pushes() {
		return false, false
	}
	if _, joining := content.AboutJoining(body); joining {
		return true, false
	}
	return content.Notifies(body)
}

// MarkForPush says in put whether and how the encoded body that it stores in p's inbox should notify. Call it outside a
// transaction.
func (c *People) MarkForPush(put *envelope.Store, p *Person, raw []byte) {
	put.Wake = c.tag(p, raw)
	if put.Wake == nil || !c.core.CarriesNotes() {
		return
	}
	body, _ := content.DecodeBody(raw)
	readers := core.Load(c.core, func(tx *store.Tx) []pushwire.Key { return c.readerKeys(tx, p.Account) })
	put.Note = pushwire.DirectNote(core.NoteRandomness(), *put.Wake, content.PreviewOf(body), readers)
}

// tag returns the push tag for the store of an encoded body in p's inbox, or nil if it should not notify.
func (c *People) tag(p *Person, body []byte) *envelope.Tag {
	switch notifies, call := c.notifies(p, body); {
	case !notifies:
		return nil
	case call && !p.Access.IsZero():
		return c.core.NewTag(p.Account.Key(), new(pushwire.InboxCallKey(p.Access)))
	}
	if group, joining := content.AboutJoining(body); joining {
		var random [16]byte
		rand.Read(random[:])
		return new(pushwire.NewTag(random, pushwire.JoinKey(group), nil))
	}
	return c.core.NewTag(p.Account.Key(), nil)
}

// withTagKey appends the key of this account's tags to an encoded body that notifies p, or that greets p. The first message
// after a greeting then has a name.
func (c *People) withTagKey(p *Person, body []byte, greets bool) ([]byte, error) {
	if notifies, _ := c.notifies(p, body); !notifies && !greets {
		return body, nil
	}
	key := c.core.TagKey(p.Account.Key())
	return proto.MarshalOptions{}.MarshalAppend(body[:len(body):len(body)], &bodyv1.Body{TagKey: key[:]})
}

// LearnTagKey stores the key in a verified message.
func (c *People) LearnTagKey(tx *store.Tx, sender ident.AccountID, key []byte) {
	if name := metaTagKey.For(sender.String()); len(key) == len(pushwire.Key{}) && !bytes.Equal(name.Get(tx), key) {
		name.Set(tx, key)
	}
}

// TagKeyOf returns the key of an account's tags, and whether the account's other devices have it.
func (c *People) TagKeyOf(tx *store.Tx, id ident.AccountID) (key pushwire.Key, shared, ok bool) {
	b, shared := c.core.Docs(tx).Get(devicesync.PushTagKey, string(id[:]))
	if !shared {
		b = metaTagKey.For(id.String()).Get(tx)
	}
	if len(b) != len(key) {
		return key, false, false
	}
	return pushwire.Key(b), shared, true
}
