package statemachine

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// maxChunks bounds the blobs that one command deletes, and so the time for which it delays requests.
const maxChunks = 256

// SmallBlob is the largest size of a blob that may be a device link or a group's invitation.
const SmallBlob = 16 << 10

// Chunk identifies a blob.
type Chunk struct {
	Mailbox ident.MailboxID
	Seq     envelope.Seq
}

// ExpireFiles deletes those of the chunks that its order covers. The leader finds them, so that no replica searches
// while it applies. Replicas check the order's signature before they append the command.
type ExpireFiles struct {
	Stamp
	Order  directory.FileOrder
	Chunks []Chunk
}

func (c *ExpireFiles) command() (commandKind, Stamp) { return kindExpireFiles, c.Stamp }

func (c *ExpireFiles) body(b *cryptobyte.Builder) {
	b.AddBytes(c.Order.Encode())
	for _, chunk := range c.Chunks {
		b.AddBytes(chunk.Mailbox[:])
		b.AddUint64(uint64(chunk.Seq))
	}
}

func (c *ExpireFiles) read(s *cryptobyte.String) bool {
	if !c.Order.Read(s) || c.Order.DryRun {
		return false
	}
	for !s.Empty() && len(c.Chunks) < maxChunks {
		var chunk Chunk
		if !s.CopyBytes(chunk.Mailbox[:]) || !s.ReadUint64((*uint64)(&chunk.Seq)) {
			return false
		}
		c.Chunks = append(c.Chunks, chunk)
	}
	return true
}

func (m *Machine) expireFiles(c *ExpireFiles) (res Result) {
	for _, chunk := range c.Chunks {
		if err := m.owns(chunk.Mailbox); err != nil { // its slot has frozen or moved since the search
			return Result{Err: err}
		}
	}
	for _, chunk := range c.Chunks {
		box := m.mailbox(chunk.Mailbox)
		if box == nil {
			continue
		}
		e, ok := m.header(box.owner, envelope.Blobs, chunk.Seq)
		if !ok || !covers(&c.Order, &e) {
			continue
		}
		// The hash goes too, or a sender who resumes an upload would be told that the chunk is stored.
		m.forget(box, e.hash, dup{chunk.Seq, envelope.Blobs, e.expiry})
		res.Expired++
		m.removeLoneMarker(box)
		m.save(box)
		if m.spent(box) {
			res.Events = append(res.Events, m.drop(box))
		}
	}
	return res
}

// removeLoneMarker removes the envelope that created a one-time mailbox if nothing else is left. Clients then find
// the mailbox gone, as after its expiry.
func (m *Machine) removeLoneMarker(box *mailbox) {
	if box.count != 1 || box.certsHead() != 0 {
		return
	}
	seq := box.head(envelope.Days).seq
	if marker, ok := m.header(box.owner, envelope.Days, seq); ok {
		m.remove(box, envelope.Days, seq, &marker)
	}
}

// covers reports whether an order applies to a blob. Large blobs count as files whatever their shape, or a modified
// client could disguise its own.
func covers(o *directory.FileOrder, e *header) bool {
	isFile := e.length > SmallBlob || sealedfile.Shape{Key: e.key, Length: e.length}.IsChunk()
	return isFile && e.expiry != 0 && o.From <= e.storedAt && e.storedAt < o.Until
}
