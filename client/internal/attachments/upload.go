package attachments

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Unfinished returns the keys of the files that Process has to upload, or to delete from the nodes because their messages were
// deleted for everyone. A command waits only for the deletions, and for what the cluster may have lost: no user repeats that.
func (c *Attachments) Unfinished(tx *store.Tx) map[string]bool {
	keys := map[string]bool{}
	for _, f := range tx.SentFiles() {
		if status := c.wanted(tx, f); f.StoredAt == 0 || status != wanted {
			mayBeLost := status == wanted && c.predatesLoss(tx, f)
			keys[hex.EncodeToString(f.ID[:])] = status == unsent || status == deleted || mayBeLost
		}
	}
	return keys
}

// predatesLoss reports whether a message with a file was written before the last loss of data that this device has noticed.
func (c *Attachments) predatesLoss(tx *store.Tx, f store.SentFile) bool {
	return slices.ContainsFunc(tx.SentFileUses(f.ID), func(id ident.MessageID) bool {
		m, ok := tx.MessageOf(c.core.Me, id)
		return ok && m.SentAt < core.MetaRestoredAt.Get(tx)
	})
}

// Reupload verifies the files that were uploaded for current messages, and uploads what the nodes have lost.
func (c *Attachments) Reupload(tx *store.Tx, fx *core.Effects) {
	for _, f := range tx.SentFiles() {
		if !c.expiredByOrder(tx, f) {
			c.verifyAgain(tx, f)
		}
	}
	fx.Then(c.core.Wake)
}

// verifyAgain has Process verify an uploaded file, if this device could replace its lost chunks.
func (c *Attachments) verifyAgain(tx *store.Tx, f store.SentFile) {
	gone := expired(f, c.core.NowMS())
	f.StoredAt = 0
	if _, err := os.Stat(c.path(f.ID)); err == nil && !gone && c.wanted(tx, f) == wanted {
		tx.SaveSentFile(f)
	}
}

// fileStatus says whether a file is still needed on the nodes.
type fileStatus int

const (
	wanted  fileStatus = iota // a recipient may fetch it
	unsent                    // its message was withdrawn before it was sent
	deleted                   // its message was deleted for everyone
	over                      // it has expired on the nodes
)

// wanted derives a file's status from its messages. A message removed only locally still needs the file.
func (c *Attachments) wanted(tx *store.Tx, f store.SentFile) fileStatus {
	if c.over(tx, f) {
		return over
	}
	out := deleted
	for _, id := range tx.SentFileUses(f.ID) {
		forAll := false
		for _, ch := range tx.Changes(id, c.core.Me) {
			forAll = forAll || ch.Kind == store.ChangeDelete
		}
		m, ok := tx.MessageOf(c.core.Me, id)
		switch {
		case forAll:
		case ok && !m.Deleted || f.StoredAt != 0:
			return wanted
		default:
			out = unsent
		}
	}
	return out
}

// Process makes one attempt at the file with one of the keys of Unfinished.
func (c *Attachments) Process(ctx context.Context, key string) error {
	var id store.FileID
	if _, err := hex.Decode(id[:], []byte(key)); err != nil {
		return err
	}
	before, err := c.attemptInTurn(ctx, id)
	if refusal := new(tooLargeError); errors.As(err, refusal) {
		err = c.awaitLimit(ctx, id, refusal.error)
	}
	now, ok, _ := c.find(id)
	if err == nil || !ok || ctx.Err() != nil {
		c.stopped(id)
	}
	if ok && now.Stored != before {
		return jobs.AfterProgress(err)
	}
	return err
}

func (c *Attachments) find(id store.FileID) (f store.SentFile, ok bool, what fileStatus) {
	c.core.View(func(tx *store.Tx) error {
		if f, ok = tx.SentFile(id); ok {
			what = c.wanted(tx, f)
		}
		return nil
	})
	return f, ok, what
}

// A file needs two circuits for each mailbox that it is using, and all must fit into the pool. Small files have one
// mailbox, and turns of their own so that a photo passes videos.
const (
	maxSmallUploads = 8
	maxLargeUploads = 3
)

// attemptInTurn is attempt, after waiting for earlier files. An attempt that stalls ends, and so gives up its turn.
func (c *Attachments) attemptInTurn(ctx context.Context, id store.FileID) (before int, err error) {
	turns := c.smallUploads
	if f, _, status := c.find(id); f.Mailboxes > 1 && status == wanted {
		turns = c.largeUploads
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	return c.attempt(ctx, id)
}

// attempt makes one attempt, and returns how many chunks were stored before it.
func (c *Attachments) attempt(ctx context.Context, id store.FileID) (before int, err error) {
	f, ok, what := c.find(id)
	switch {
	case !ok:
		return 0, nil
	case what == over:
		return 0, c.drop(f)
	case what != wanted:
		for i := range f.Mailboxes {
			if err := boxOf(f, i).Empty(ctx, c.core); err != nil {
				return f.Stored, err
			}
		}
		os.Remove(c.path(id))
		return f.Stored, c.drop(f)
	case f.StoredAt != 0:
		return 0, nil
	}
	err = c.upload(ctx, f)
	if errors.Is(err, fault.Invalid) && int64(f.Size) > c.Limit() { // the limit was lowered while the file waited
		return f.Stored, tooLargeError{err}
	}
	if errors.Is(err, fault.Limited) || errors.Is(err, fault.Invalid) || errors.Is(err, fault.NotFound) {
		err = errors.Join(err, c.note(f, err))
	}
	return f.Stored, err
}

// drop deletes a file's upload record. Messages that still wait for the file are released, and the outbox
// decides their fate.
func (c *Attachments) drop(f store.SentFile) error {
	return broken(c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		uses := tx.SentFileUses(f.ID)
		tx.DropSentFile(f.ID)
		for _, id := range uses {
			c.out.Release(tx, fx, id)
		}
		return tx.Err()
	}))
}

// giveUp fails the messages that wait for a file that cannot be uploaded.
func (c *Attachments) giveUp(f store.SentFile, cause error) error {
	return broken(c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, id := range tx.SentFileUses(f.ID) {
			c.out.Fail(tx, fx, id, cause)
		}
		tx.DropSentFile(f.ID)
		return tx.Err()
	}))
}

// note records the last attempt's error on the messages that wait for a file.
func (c *Attachments) note(f store.SentFile, cause error) error {
	return broken(c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		for _, id := range tx.SentFileUses(f.ID) {
			c.out.NoteWait(tx, fx, id, cause)
		}
		return tx.Err()
	}))
}

func broken(err error) error {
	if err == nil {
		return nil
	}
	return core.WrapStoreError(err)
}

func boxOf(f store.SentFile, i int) onetime.Box {
	seed := private.KeyOf(f.Seed)
	key := sealedfile.MailboxKey(seed, i)
	return onetime.Box{Mailbox: ident.MailboxID(key.Public()), Key: key, Authority: sealedfile.Authority(seed, i),
		Purpose: core.PurposeFile, TTL: f.TTL}
}

// upload stores the chunks of a file that the nodes do not have yet.
func (c *Attachments) upload(ctx context.Context, f store.SentFile) error {
	in, err := os.Open(c.path(f.ID))
	if errors.Is(err, os.ErrNotExist) {
		return c.giveUp(f, fault.New(fault.NotFound, "send file", reason.TextFileGone+": send it again").Because(reason.FileGone))
	}
	if err != nil {
		return onDisk("send file", err)
	}
	defer in.Close()
	lastLoss := core.Load(c.core, core.MetaRestoredAt.Get)
	if f.BegunAt == 0 {
		f.TTL = c.firstTTL(f)
	}
	f.TTL = min(f.TTL, seconds(c.longestUpload()))
	if now := c.core.NowMS(); f.BegunAt == 0 || now.Sub(f.BegunAt) > time.Duration(f.TTL)*time.Second/4 {
		f.BegunAt, f.Stored = now, 0 // upload old chunks again, so that they last as long as the rest
	}
	chunks := sealedfile.Chunks(f.Size)
	up := &uploading{c: c, in: in, file: f, have: make([]bool, chunks), unsure: map[ack][]int{}}
	for i := range f.Mailboxes {
		up.boxes = append(up.boxes, box{Box: boxOf(f, i)})
	}
	for i := range f.Stored {
		up.have[i] = true
		up.doubt(i, ident.NodeID{})
	}
	for i := f.Stored; i < chunks; i++ {
		up.boxes[sealedfile.MailboxOf(f.Size, i, f.Mailboxes)].left++
	}
	c.core.View(func(tx *store.Tx) error {
		for _, id := range tx.SentFileUses(f.ID) {
			up.message = id
		}
		return nil
	})
	up.tell()
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(maxChunks)
	for i := f.Stored; i < len(up.have); i++ {
		to := sealedfile.MailboxOf(f.Size, i, f.Mailboxes)
		if up.boxes[to].opened == nil {
			up.openFrom(first, g, to)
		}
		var leave func()
		if leave, err = c.uploads.enter(first); err != nil {
			break
		}
		g.Go(func() error {
			by, err := up.chunk(first, i, &up.boxes[to])
			leave()
			if err != nil {
				return err
			}
			return up.stored(first, i, by)
		})
	}
	if failed := g.Wait(); failed != nil {
		err = failed
	}
	if err == nil {
		err = up.confirmRest(ctx)
	}
	if err == nil && core.Load(c.core, core.MetaRestoredAt.Get) != lastLoss { // the next attempt verifies all chunks
		err = fault.New(fault.Unavailable, "send file", "the cluster has lost data during the upload")
	}
	if err != nil {
		return errors.Join(err, up.save())
	}
	return broken(c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		f.Stored, f.StoredAt = len(up.have), unixms.Of(fx.Now)
		tx.SaveSentFile(f)
		for _, id := range tx.SentFileUses(f.ID) {
			c.out.Release(tx, fx, id)
		}
		return tx.Err()
	}))
}
