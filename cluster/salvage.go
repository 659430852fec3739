package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A replica that may hold the only copy of acknowledged mail is renamed instead of deleted. A background job
// then stores again each of its messages that the cluster does not have. The job is idempotent, and starts
// over after a restart until it has written its report into the copy.

const (
	// forkedInfix marks a copy with entries that its group has lost, suspectInfix one that may have some.
	forkedInfix, suspectInfix = ".forked-", ".suspect-"
	// reportFile marks a copy as salvaged. Status shows its text for as long as the copy exists.
	reportFile = "report.txt"

	salvageWorkers = 16
	salvageRetry   = time.Minute
)

// retire moves a closed replica's directory aside for salvage, if it exists.
func (n *Node) retire(group ident.SwarmID, infix string) (path string, err error) {
	dir := n.replicaDir(group)
	if !exists(dir) {
		return "", nil
	}
	path = dir + infix + n.now().UTC().Format(asideTime)
	if err := safefile.Rename(dir, path); err != nil {
		return "", fault.Wrap(fault.Internal, "set aside replica of swarm "+group.String(), err)
	}
	notify.Wake(n.retired)
	return path, nil
}

// retiredCopies returns the directories that retire has made.
func (n *Node) retiredCopies() (out []string) {
	for _, pattern := range []string{"directory*", "swarms/*"} {
		for _, infix := range []string{forkedInfix, suspectInfix} {
			names, _ := fs.Glob(os.DirFS(n.cfg.Dir), pattern+infix+"*") // fails only for a malformed pattern
			for _, name := range names {
				out = append(out, filepath.Join(n.cfg.Dir, name))
			}
		}
	}
	return out
}

// salvageProblems reports the copies that had entries which the cluster lost.
func (n *Node) salvageProblems() (out []string) {
	for _, dir := range n.retiredCopies() {
		name, _ := filepath.Rel(n.cfg.Dir, dir) // it is below
		report, err := os.ReadFile(filepath.Join(dir, reportFile))
		switch {
		case err == nil:
			out = append(out, fmt.Sprintf("%s; to dismiss this, delete %s in the data directory", report, name))
		case strings.Contains(name, forkedInfix):
			out = append(out, name+" has committed entries that the other replicas lost; its mail is being "+
				"stored again")
		}
	}
	return out
}

// runSalvage salvages each retired copy, until ctx ends.
func (n *Node) runSalvage(ctx context.Context) error {
	for ctx.Err() == nil {
		var again <-chan time.Time
		for _, dir := range n.retiredCopies() {
			if exists(filepath.Join(dir, reportFile)) {
				continue
			}
			if err := n.salvage(ctx, dir); err != nil && ctx.Err() == nil {
				n.cfg.Logger.Error("cannot salvage a replica", "dir", dir, "err", err)
				again = time.After(salvageRetry)
			}
		}
		select {
		case <-n.retired:
		case <-again:
		case <-ctx.Done():
		}
	}
	return nil
}

// salvage stores the missing mail of the copy in dir again, and writes the report. It deletes a suspect copy
// of which nothing was missing.
func (n *Node) salvage(ctx context.Context, dir string) error {
	name, _, _ := strings.Cut(filepath.Base(dir), ".")
	forked := strings.Contains(filepath.Base(dir), forkedInfix)
	report := "directory: committed entries were lost, probably to a restore from an old disk image; repeat " +
		"recent changes to nodes, limits and signers"
	if id, err := strconv.ParseUint(name, 10, 31); err == nil {
		stored, failed, err := n.salvageMail(ctx, ident.SwarmID(id), dir, forked)
		if err == nil && !forked && stored+failed > 0 { // it was a fork after all, so all its entries count
			var more int64
			forked = true
			more, failed, err = n.salvageMail(ctx, ident.SwarmID(id), dir, forked)
			stored += more
		}
		if err != nil && !errors.Is(err, fault.Corrupt) {
			return err
		}
		report = fmt.Sprintf("swarm %d: committed entries were lost, probably to a restore from an old disk "+
			"image; messages stored again: %d, refused: %d", id, stored, failed)
		if err != nil {
			report += "; the rest of the copy is damaged"
		}
		forked = forked || stored+failed > 0
	}
	if !forked {
		return os.RemoveAll(dir)
	}
	n.cfg.Logger.Warn("replica is salvaged", "dir", dir, "report", report)
	return safefile.Replace(filepath.Join(dir, reportFile), []byte(report))
}

// salvageMail counts the missing messages of a copy that were stored again, and those that were refused.
func (n *Node) salvageMail(ctx context.Context, id ident.SwarmID, dir string, forked bool) (stored,
	failed int64, err error) {
	store, err := mailstore.Open(filepath.Join(dir, "mail"), mailstore.Options{Budget: &n.memtables})
	if err != nil {
		return 0, 0, err
	}
	defer store.Close()
	// The state says what was stored, and the log has the senders' signatures. After a fork the entries behind
	// the known commit index count too: the last of them may have been acknowledged.
	commands, err := consensus.ReplayLog(consensus.Config{Group: id, Dir: filepath.Join(dir, "raft"),
		FSM: newSwarmFSM(store, n.now), Logger: n.cfg.Logger}, forked)
	if err != nil {
		return 0, 0, err
	}
	requests := indexStores(commands)
	var ok, refused atomic.Int64
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(salvageWorkers)
	err = store.Mailboxes(func(m ident.MailboxID) bool {
		workers.Go(func() error {
			return n.eachMissing(ctx, store, m, forked, func(e envelope.Envelope) error {
				err := n.storeAgain(ctx, m, e, requests[envelope.HashOf(m, e.Namespace, e.Key, e.Body)])
				if err == nil {
					ok.Add(1)
				} else {
					refused.Add(1)
				}
				return ctx.Err()
			})
		})
		return ctx.Err() == nil
	})
	err = cmp.Or(workers.Wait(), err)
	return ok.Load(), refused.Load(), err
}

// indexStores maps the hash of each envelope that a signed request in commands stores to that request.
func indexStores(commands [][]byte) map[envelope.Hash]*statemachine.Ingress {
	out := make(map[envelope.Hash]*statemachine.Ingress)
	for _, p := range commands {
		if q, req, stores := decodeStores(p); len(stores) > 0 && req.Authority != [32]byte{} {
			for _, s := range stores {
				out[envelope.HashOf(req.Mailbox, s.Namespace, s.Key, s.Body)] = &q.Ingress
			}
		}
	}
	return out
}

// decodeStores returns the request in a command, and those of its operations that store a message.
func decodeStores(command []byte) (q *statemachine.Request, req *envelope.Request, stores []envelope.Store) {
	c, _ := statemachine.DecodeCommand(command)
	q, ok := c.(*statemachine.Request)
	if !ok {
		return nil, nil, nil
	}
	req, err := envelope.DecodeRequest(q.Signed.Bytes)
	if err != nil {
		return nil, nil, nil
	}
	for _, op := range req.Ops {
		if s, ok := op.(envelope.Store); ok && slices.Contains(statemachine.MailNamespaces, s.Namespace) {
			stores = append(stores, s)
		}
	}
	return q, req, stores
}

// eachMissing calls f, in order, with each message of a mailbox in store that the cluster does not have.
func (n *Node) eachMissing(ctx context.Context, store *mailstore.Store, m ident.MailboxID, forked bool,
	f func(envelope.Envelope) error) error {
	for after, more := envelope.Seq(0), true; more; {
		page, err := store.ReadAfter(m, statemachine.MailNamespaces, after, lookupBatch, 0)
		if err != nil {
			return err
		}
		missing, err := n.missingMail(ctx, m, page.Envelopes, forked)
		if err != nil {
			return err
		}
		for _, e := range missing {
			if err := f(e); err != nil {
				return err
			}
		}
		after, more = page.Seq, page.More
	}
	return nil
}
