package attachments

import (
	"context"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// saveEvery is the number of chunks between saves of the upload's progress. After a crash that many may be sent
// again, which is idempotent.
const saveEvery = 16

// uploading is one attempt to store the chunks of a file.
type uploading struct {
	c       *Attachments
	in      io.ReaderAt
	message ident.MessageID // one of the messages with the file
	boxes   []box
	mu      sync.Mutex
	file    store.SentFile // its Stored field is the saved progress
	have    []bool
	unsure  map[ack][]int // chunks that only one node has acknowledged
}

// box is a destination mailbox of an upload.
type box struct {
	onetime.Box
	asked   bool          // a confirmation was requested; guarded by uploading.mu
	left    int           // chunks not stored yet; guarded by uploading.mu
	opening chan struct{} // closed once the request that creates it is being sent
	opened  chan struct{} // closed once it exists; nil before openFrom
}

// openFrom starts creating mailbox first and the others of its stripe. A failure cancels g.
func (u *uploading) openFrom(ctx context.Context, g *errgroup.Group, first int) {
	for i := first; i < min(first+sealedfile.Stripe, len(u.boxes)); i++ {
		if b := &u.boxes[i]; b.opened == nil {
			b.opening, b.opened = make(chan struct{}), make(chan struct{})
			u.c.core.WarmTransfer(b.Mailbox, b.left)
			leaving, genesis := sync.OnceFunc(func() { close(b.opening) }), b.Box
			genesis.Key = signalingSigner{b.Key, leaving}
			g.Go(func() error {
				defer leaving()
				err := genesis.Open(ctx, u.c.core)
				if err == nil {
					close(b.opened)
				}
				return err
			})
		}
	}
}

// signalingSigner reports when a request is signed, which happens once its circuit is built.
type signalingSigner struct {
	account.Signer
	signed func()
}

func (s signalingSigner) Sign(message []byte) [64]byte {
	defer s.signed()
	return s.Signer.Sign(message)
}

// chunk stores a chunk and returns the node that acknowledged it.
func (u *uploading) chunk(ctx context.Context, i int, to *box) (by ident.NodeID, err error) {
	sealed := make([]byte, sealedfile.Length(u.file.Size, i))
	if _, err := u.in.ReadAt(sealed, int64(i)*sealedfile.SealedSize); err != nil {
		return by, onDisk("send file", err)
	}
	<-to.opening // closed at the latest when ctx ends
	select {
	case <-to.opened:
	default:
		if by, err := to.PutBehindOpen(ctx, u.c.core, sealedfile.ChunkKey(i), sealed); err == nil {
			return by, nil
		}
	}
	select {
	case <-to.opened:
	case <-ctx.Done():
		return by, ctx.Err()
	}
	return to.PutUnconfirmed(ctx, u.c.core, sealedfile.ChunkKey(i), sealed)
}

// stored records that a node acknowledged a chunk. It periodically saves the progress and confirms chunks with a
// second replica, so that little is left to confirm after the last chunk.
func (u *uploading) stored(ctx context.Context, i int, by ident.NodeID) error {
	u.mu.Lock()
	u.have[i] = true
	due := u.prefix() >= u.file.Stored+saveEvery
	w, ask := u.doubt(i, by)
	b := &u.boxes[w.mailbox]
	if b.left--; len(ask) < envelope.MaxOps && b.asked && b.left > 0 {
		ask = nil
	} else {
		b.asked = true // the first confirmation builds the circuit that the last one needs
		delete(u.unsure, w)
	}
	u.mu.Unlock()
	u.tell()
	if due {
		if err := u.save(); err != nil {
			return err
		}
	}
	if ask != nil {
		return u.confirm(ctx, w, ask)
	}
	return nil
}

// prefix returns the number of leading chunks that are stored.
func (u *uploading) prefix() int {
	n := u.file.Stored
	for n < len(u.have) && u.have[n] {
		n++
	}
	return n
}

func (u *uploading) save() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.file.Stored = u.prefix()
	return broken(u.c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.SaveSentFile(u.file)
		return nil
	}))
}

// tell reports the upload's progress.
func (u *uploading) tell() {
	u.mu.Lock()
	stored := 0
	for _, is := range u.have {
		if is {
			stored++
		}
	}
	u.mu.Unlock()
	u.c.move(u.file.ID, core.FileProgress{Message: u.message, Outgoing: true, Total: int64(u.file.Size),
		Done: min(int64(stored)*sealedfile.ChunkSize, int64(u.file.Size))})
}
