package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// ExpiredFiles sums up the files that an order has counted or deleted.
type ExpiredFiles struct {
	Files   uint64
	Bytes   uint64 // of one copy
	Skipped []SkippedSwarm
}

// SkippedSwarm is a swarm that did not carry out an order, or only a part of it.
type SkippedSwarm struct {
	Swarm ident.SwarmID `json:"swarm"`
	Cause string        `json:"cause"`
}

// expiryBody is the request body for one batch.
type expiryBody struct {
	Order  []byte `json:"order"`
	Cursor []byte `json:"cursor"`
}

func (p *parts) expireFiles(w http.ResponseWriter, r *http.Request) {
	var q expiryBody
	if err := readJSON(w, r, &q); err != nil {
		answer(w, nil, err)
		return
	}
	batch, err := p.cluster.ExpireFiles(r.Context(), q.Order, q.Cursor)
	answer(w, batch, err)
}

// ExpireFiles carries out e in all swarms, and calls progress with the bytes of each batch. After an error, the result
// holds the batches before it. Errors: those of cluster.Node.ExpireFiles.
func (a *Admin) ExpireFiles(ctx context.Context, key private.SigningKey, id ident.ClusterID, e cluster.FileExpiry,
	progress func(bytes uint64)) (ExpiredFiles, error) {
	return sumBatches(func(cursor []byte) (batch cluster.FileBatch, err error) {
		err = a.ask(ctx, http.MethodPost, "files/expire", expiryBody{e.Sign(key, id, time.Now()), cursor}, &batch)
		progress(batch.Bytes)
		return batch, err
	})
}

// ExpireFiles is Admin.ExpireFiles with the cluster's admin key.
func (e *Embedded) ExpireFiles(ctx context.Context, expiry cluster.FileExpiry) (ExpiredFiles, error) {
	_, c, key, err := e.operator()
	if err != nil {
		return ExpiredFiles{}, err
	}
	return sumBatches(func(cursor []byte) (cluster.FileBatch, error) {
		return c.ExpireFiles(ctx, expiry.Sign(key, e.file.ID, time.Now()), cursor)
	})
}

func sumBatches(next func(cursor []byte) (cluster.FileBatch, error)) (ExpiredFiles, error) {
	sum := ExpiredFiles{Skipped: []SkippedSwarm{}}
	for cursor := []byte{}; cursor != nil; {
		batch, err := next(cursor)
		if err != nil {
			return sum, err
		}
		sum.Files += batch.Files
		sum.Bytes += batch.Bytes
		if skipped := (SkippedSwarm{batch.Swarm, batch.Skipped}); skipped.Cause != "" && !slices.Contains(sum.Skipped, skipped) {
			sum.Skipped = append(sum.Skipped, skipped)
		}
		cursor = batch.Next
	}
	return sum, nil
}
