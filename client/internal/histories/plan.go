package histories

import (
	"cmp"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

func (c *Histories) planHistory(tx *store.Tx, to ident.DeviceID,
	files []attachments.StoredFile, filesLimit int64) (*core.Transfer, error) {
	refs, messages, conversations, top := tx.PlanHistory()
	if err := tx.Err(); err != nil {
		return nil, err
	}
	m, err := c.newManifest(to)
	if err != nil {
		return nil, err
	}
	m.Messages, m.Conversations, m.Top = uint32(messages), uint32(conversations), uint64(top)
	for _, r := range refs {
		if r.Kind == store.RefPeer {
			m.People++
		}
	}
	chunks := chunksOf(refs)
	chunks = append(chunks, c.planFiles(m, files, filesLimit)...)
	if len(chunks) > history.MaxChunks/2 {
		return nil, fault.New(fault.Limited, "send history", "has %d chunks, want at most %d", len(chunks),
			history.MaxChunks/2)
	}
	tx.AddHistoryOut(to, m.Encode(), chunks)
	t := outTransfer(m, &store.HistoryOut{})
	return &t, tx.Err()
}

// newManifest returns the manifest of a transfer to a device, with a new mailbox.
func (c *Histories) newManifest(to ident.DeviceID) (m *history.Manifest, err error) {
	m = &history.Manifest{To: to, From: c.core.Keys.Device(), MadeAt: c.core.NowMS()}
	rand.Read(m.Transfer[:])
	m.Seed, err = private.Draw(rand.Reader)
	return m, err
}

// chunksOf divides refs into chunks. There is at least one.
func chunksOf(refs []store.Ref) [][]store.Ref {
	chunks, size := [][]store.Ref{{}}, 0
	for _, r := range divideChanges(refs) {
		last := len(chunks) - 1
		size += r.Size
		if size > history.ChunkTarget && len(chunks[last]) > 0 {
			chunks, size = append(chunks, nil), r.Size
			last++
		}
		chunks[last] = append(chunks[last], r)
	}
	return chunks
}

// planFiles returns the chunks that announce files, in their order, and records in m how much is included and left out.
func (c *Histories) planFiles(m *history.Manifest, files []attachments.StoredFile, limit int64) (chunks [][]store.Ref) {
	share := int64(min(bundleSize, c.files.Share()))
	if m.Repair {
		limit = min(limit, RepairFiles)
	}
	room := int64(0)
	included := smallest(files, limit)
	m.FilesLeft = uint32(len(files) - len(included))
	for _, f := range files {
		if !included[f.ID] {
			continue
		}
		m.FileBytes += uint64(f.Bytes)
		for at := int64(0); at < f.Bytes; {
			if room == 0 {
				chunks, room = append(chunks, nil), share
			}
			n := min(room, f.Bytes-at)
			last := &chunks[len(chunks)-1]
			*last = append(*last, store.Ref{Kind: store.RefFile, File: f.ID, At: at, Size: int(n)})
			at, room = at+n, room-n
		}
	}
	return chunks
}

// smallest returns the smallest files that together have at most limit bytes.
func smallest(files []attachments.StoredFile, limit int64) map[store.FileID]bool {
	files = slices.Clone(files)
	slices.SortStableFunc(files, func(a, b attachments.StoredFile) int { return cmp.Compare(a.Bytes, b.Bytes) })
	included := map[store.FileID]bool{}
	for _, f := range files {
		if f.Bytes > limit {
			break
		}
		limit -= f.Bytes
		included[f.ID] = true
	}
	return included
}
