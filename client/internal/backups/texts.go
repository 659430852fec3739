package backups

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// partSize is the planned size of a part. The newest is uploaded again by every round.
	partSize = 12 << 10
	// recordSize is about what a message takes in a part, besides its body.
	recordSize = 50
	// profilesSize limits the pictures of other accounts, which are uploaded again whenever a name changes.
	profilesSize = 1 << 20
)

func spanOf(e catalog.Entry) (from, to unixms.Time) { return unixms.Time(e.From), unixms.Time(e.To) }

// watch returns a cheap number that changes with the records that belong in e. It is never unchecked.
func watch(tx *store.Tx, e catalog.Entry) uint64 {
	if e.Kind == catalog.Names {
		return (tx.SumNames() + tx.SumLastingRemovals()) | 1
	}
	return tx.Watch(spanOf(e)) | 1
}

// subject returns the Subject of an entry with this device's records.
func subject(tx *store.Tx, e catalog.Entry) (s [16]byte) {
	if e.Kind == catalog.Names {
		binary.BigEndian.PutUint64(s[:], tx.SumNames())
		binary.BigEndian.PutUint64(s[8:], tx.SumLastingRemovals())
	} else {
		binary.BigEndian.PutUint64(s[:], tx.LastingSum(spanOf(e)))
	}
	return s
}

// check marks a part as seen if it has exactly this device's records, and otherwise as unchecked if it was seen.
func (r *round) check(e catalog.Entry) error {
	return r.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		was, seen := r.seen[e.Object.ID()]
		switch now := watch(tx, e); {
		case tx.Err() != nil, now == was:
		case subject(tx, e) == e.Subject && tx.Err() == nil:
			r.see(e, now)
		case seen:
			r.see(e, unchecked)
		}
		return tx.Err()
	})
}

// texts is one pass over the messages, from the newest to the oldest.
type texts struct {
	*round
	room int64 // below 0: the rest is left out
	left int   // messages
}

// writeTexts rewrites the parts that differ from this device's records, and fills the gaps between them. Call merge
// first. Its last changes stay in the batch.
func (r *round) writeTexts(ctx context.Context) error {
	t := &texts{round: r, room: r.limit()}
	names := catalog.Entry{Kind: catalog.Names}
	if all := r.entries(catalog.Names); len(all) > 0 {
		names = all[0]
	}
	if err := t.write(ctx, names); err != nil {
		return err
	}
	end := int64(catalog.End)
	for _, e := range r.entries(catalog.Part) {
		if r.withheld(e) {
			if err := t.keep(ctx, e); err != nil {
				return err
			}
			continue
		}
		if err := t.write(ctx, catalog.Entry{Kind: catalog.Part, From: e.To, To: end}); err != nil {
			return err
		}
		if err := t.write(ctx, e); err != nil {
			return err
		}
		end = e.From
	}
	if err := t.write(ctx, catalog.Entry{Kind: catalog.Part, From: r.floor, To: end}); err != nil {
		return err
	}
	r.noteLeft(&r.Summary.MessagesLeft, t.left, "the oldest messages and the files")
	return nil
}

// write brings a part up to date, or fills a gap if e has no object.
func (t *texts) write(ctx context.Context, e catalog.Entry) error {
	gap := e.Object == catalog.Object{}
	if gap && e.Kind == catalog.Part && e.From >= e.To {
		return ctx.Err()
	}
	if !gap {
		if err := t.check(e); err != nil {
			return err
		}
		if t.seen[e.Object.ID()] != unchecked && int64(e.Object.Size) <= t.room {
			t.room -= int64(e.Object.Size)
			return ctx.Err()
		}
		t.drop(e.Object)
	}
	pieces, err := t.cut(e)
	if err != nil {
		return err
	}
	var uploads []upload
	for _, piece := range slices.Backward(pieces) {
		u, err := t.pack(piece)
		if err != nil {
			return err
		}
		if u.data != nil {
			uploads = append(uploads, u)
		}
		if gap { // the pieces of a part must replace it in one commit
			if err := cmp.Or(ctx.Err(), t.add(ctx, uploads...)); err != nil {
				return err
			}
			uploads = nil
		}
	}
	return t.add(ctx, uploads...)
}

// cut divides the span of e into parts, oldest first. The last takes the remainder, as new messages do.
func (t *texts) cut(e catalog.Entry) (pieces []catalog.Entry, err error) {
	piece := catalog.Entry{Kind: e.Kind, From: e.From, To: e.To}
	if e.Kind == catalog.Names {
		return []catalog.Entry{piece}, nil
	}
	var last unixms.Time
	bytes := 0
	err = t.core.View(func(tx *store.Tx) error {
		from, to := spanOf(e)
		tx.EachLasting(from, to, func(placed unixms.Time, size int) {
			if bytes > 0 && bytes+recordSize+size > partSize && placed > last {
				piece.To = int64(placed)
				pieces = append(pieces, piece)
				piece, bytes = catalog.Entry{Kind: e.Kind, From: int64(placed), To: e.To}, 0
			}
			piece.Messages++
			bytes, last = bytes+recordSize+size, placed
		})
		return tx.Err()
	})
	if piece.Messages > 0 {
		pieces = append(pieces, piece)
	}
	return pieces, err
}

// pack returns the upload of a part. It has no data if the part is empty or is left out.
func (t *texts) pack(e catalog.Entry) (u upload, err error) {
	if t.room < 0 {
		t.left += int(e.Messages)
		return u, nil
	}
	var records []byte
	err = t.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		u.watch, e.Subject = watch(tx, e), subject(tx, e)
		if e.Kind == catalog.Names {
			records = append(histories.PackNames(tx), histories.PackProfiles(tx, int(min(profilesSize, t.limit()/16)))...)
			return tx.Err()
		}
		from, to := spanOf(e)
		var messages int
		records, messages = t.histories.PackLasting(tx, from, to)
		e.Messages = uint32(messages)
		return tx.Err()
	})
	if err != nil || len(records) == 0 {
		return u, err
	}
	data := t.compressor.Compress(records)
	t.room -= int64(len(data))
	if t.room < 0 {
		t.left += int(e.Messages)
		return u, nil
	}
	u.entry, u.data = e, data
	return u, nil
}

// noteLeft sets a count of the summary, and tells the user when something begins to be left out.
func (r *round) noteLeft(count *uint32, left int, what string) {
	if r.Summary.MessagesLeft+r.Summary.FilesLeft == 0 && left > 0 {
		r.core.Announce(core.Event{Kind: core.EventNotice, Text: "the backup has no more space on the cluster, so " +
			what + " are left out: ask the operator for more",
			Reason: reason.Of(reason.BackupFull)})
	}
	*count = uint32(left)
}
