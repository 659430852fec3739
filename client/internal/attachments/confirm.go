package attachments

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// ack identifies the mailbox and the node of acknowledgements that a second replica must confirm.
type ack struct {
	mailbox int
	by      ident.NodeID // zero if acknowledged in an earlier attempt
}

// doubt records that only by has acknowledged chunk i, and returns all unconfirmed chunks of that node and
// mailbox. u.mu must be held.
func (u *uploading) doubt(i int, by ident.NodeID) (ack, []int) {
	w := ack{sealedfile.MailboxOf(u.file.Size, i, len(u.boxes)), by}
	u.unsure[w] = append(u.unsure[w], i)
	return w, u.unsure[w]
}

// confirmRest confirms the remaining chunks after all have been sent. Errors: those of confirm.
func (u *uploading) confirmRest(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(sealedfile.Stripe)
	for w, all := range u.unsure {
		for chunks := range slices.Chunk(all, envelope.MaxOps) {
			g.Go(func() error { return u.confirm(ctx, w, chunks) })
		}
	}
	return g.Wait()
}

// confirm returns once a replica other than w.by has the chunks. Otherwise it marks them as not stored, to be
// resent through another node. Errors: Unavailable (a chunk is missing, or no replica answers), ctx's, those of
// the disk.
func (u *uploading) confirm(ctx context.Context, w ack, chunks []int) error {
	mailbox := u.boxes[w.mailbox].Mailbox
	hashes := make([]envelope.Hash, len(chunks))
	buf := make([]byte, sealedfile.SealedSize)
	for n, i := range chunks {
		sealed := buf[:sealedfile.Length(u.file.Size, i)]
		if _, err := u.in.ReadAt(sealed, int64(i)*sealedfile.SealedSize); err != nil {
			return onDisk("send file", err)
		}
		hashes[n] = envelope.HashOf(mailbox, envelope.Blobs, sealedfile.ChunkKey(i), sealed)
	}
	err := u.boxes[w.mailbox].Confirm(ctx, u.c.core, hashes, w.by)
	if err != onetime.ErrUnconfirmed {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, i := range chunks {
		u.have[i] = false
		u.file.Stored = min(u.file.Stored, i)
	}
	return err
}
