package node

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/fault"
)

// Checked reports the progress or the result of checking one part of a node's data.
type Checked = cluster.Checked

// checkDisk reads everything that the node has on disk, and answers with a line of JSON for each part.
func (p *parts) checkDisk(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/jsonl")
	flush := http.NewResponseController(w)
	lines := json.NewEncoder(w)
	_ = p.cluster.CheckDisk(r.Context(), func(c Checked) {
		_ = lines.Encode(c) // a client that disconnects cancels the context
		_ = flush.Flush()
	})
}

// CheckDisk makes the node verify all its data. It reports each part when it is done, and its progress once a
// second. Errors: Unavailable (the node does not answer, or has stopped), and ctx's.
func (a *Admin) CheckDisk(ctx context.Context, tell func(Checked)) error {
	const op = "check disk"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.base+"check", nil)
	if err != nil {
		return fault.Wrap(fault.Invalid, op, err)
	}
	res, err := a.http.Do(req)
	if err != nil {
		return noAnswer(op, err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fault.New(fault.Invalid, op, "the node answers %s", res.Status)
	}
	for lines := json.NewDecoder(res.Body); ; {
		var c Checked
		switch err := lines.Decode(&c); {
		case errors.Is(err, io.EOF):
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return fault.Wrap(fault.Unavailable, op, err)
		}
		tell(c)
	}
}

// CheckData verifies the data directory of a stopped node without changing it. Errors: NotFound, Exists (a
// process has it open), and ctx's.
func CheckData(ctx context.Context, dir string, tell func(Checked)) error {
	op := "check data directory " + dir
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetFlag(0))
	ok, err := lock.TryRLock()
	if err != nil {
		return fault.Wrap(kindOfFile(err), op, err)
	}
	if !ok {
		return fault.New(fault.Exists, op, "another process has it open, and does not answer")
	}
	defer func() { _ = lock.Unlock() }()
	return cluster.CheckDir(ctx, dir, tell)
}
