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

// saveEvery is after how many chunks it is written down how far a file has come: as many may leave again
// after a crash, which changes nothing.
const saveEvery = 16

// uploading is one attempt to store the chunks of a file.
type uploading struct {
	c       *Attachments
	in      io.ReaderAt
	message ident.MessageID // one that has the file
	boxes   []box
	mu      sync.Mutex
	file    store.SentFile // Stored is written down
	have    []bool
	unsure  map[ack][]int // chunks that one node says it stored, and no other yet
}

// box is a mailbox that chunks go to.
type box struct {
	onetime.Box
	asked   bool          // another replica has been asked about it; under uploading.mu
	left    int           // chunks that are not stored yet; likewise
	opening chan struct{} // closed once the request that makes it is leaving
	opened  chan struct{} // closed once it exists; nil: not begun
}

// openFrom begins to make a mailbox and those that are filled beside it. A failure ends g.
func (u *uploading) openFrom(ctx context.Context, g *errgroup.Group, first int) {
	for i := first; i < min(first+sealedfile.Stripe, len(u.boxes)); i++ {
		if b := &u.boxes[i]; b.opened == nil {
			b.opening, b.opened = make(chan struct{}), make(chan struct{})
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

// signalingSigner reports when a request is signed, which happens once its circuit stands.
type signalingSigner struct {
	account.Signer
	signed func()
}

func (s signalingSigner) Sign(message []byte) [64]byte {
	defer s.signed()
	return s.Signer.Sign(message)
}

// chunk stores a chunk and returns who said that it is stored.
func (u *uploading) chunk(ctx context.Context, i int, to *box) (by ident.NodeID, err error) {
	sealed := make([]byte, sealedfile.Length(u.file.Size, i))
	if _, err := u.in.ReadAt(sealed, int64(i)*sealedfile.SealedSize); err != nil {
		return by, onDisk("send file", err)
	}
	<-to.opening // at the latest when ctx has ended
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

// stored notes that a node says that it stored a chunk. Now and then it is written down how far the file has
// come, and another replica is asked: so little is left to ask when the last chunk is there.
func (u *uploading) stored(ctx context.Context, i int, by ident.NodeID) error {
	u.mu.Lock()
	u.have[i] = true
	due := u.prefix() >= u.file.Stored+saveEvery
	w, ask := u.doubt(i, by)
	b := &u.boxes[w.mailbox]
	if b.left--; len(ask) < envelope.MaxOps && b.asked && b.left > 0 {
		ask = nil
	} else {
		b.asked = true // the first question builds the circuit that the last one needs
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

// prefix is how many chunks are stored from the first on.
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

// tell tells how far the file has come.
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
