package loadgen

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The namespaces that a ledger writes to: one for unconditional appends, and one where each store is conditional
// on the last head that its writer saw.
const (
	ledgerPlain = envelope.Application + iota
	ledgerChain
)

// ledgerLife is the TTL of a ledger's stores, in seconds: longer than any run.
const ledgerLife = 7 * 24 * 3600

// Ledger is a load that records every answer, so that tests which inject faults can compare the cluster's
// final state with its acknowledgements.
type Ledger struct {
	Pause time.Duration // of a writer after each store; set before Write
	books []*book
}

// Entry is an answered store. A conditional store (Chain) requires the head After; it was either Stored as
// Seq, or Seq is the head that it found.
type Entry struct {
	Writer       int
	Chain        bool
	After        envelope.Seq
	Stored       bool
	Seq          envelope.Seq
	Began, Ended time.Time
	body         []byte
}

// book is one mailbox and its writers.
type book struct {
	id       ident.MailboxID
	owner    private.SigningKey // of id: signs only the genesis
	key      private.SigningKey // the authority, which all writers have
	writers  []*device
	mu       sync.Mutex
	entries  []Entry
	progress *sync.Cond
}

// NewLedger prepares a number of mailboxes with three writers each, and keeps their state in dir.
func NewLedger(cluster *directory.ClusterFile, dir string, mailboxes int) (*Ledger, error) {
	l := new(Ledger)
	for i := range mailboxes {
		b := new(book)
		b.progress = sync.NewCond(&b.mu)
		for _, k := range []*private.SigningKey{&b.owner, &b.key} {
			_, drawn, err := ed25519.GenerateKey(rand.Reader)
			if err != nil {
				return nil, fault.Wrap(fault.Internal, "make mailbox", err)
			}
			if *k, err = private.SigningKeyOf(drawn); err != nil {
				return nil, err
			}
		}
		b.id = b.owner.Public()
		for w := range 3 {
			d, err := newDevice(cluster, filepath.Join(dir, fmt.Sprintf("%d-%d", i, w)), b.id)
			if err != nil {
				return nil, err
			}
			b.writers = append(b.writers, d)
		}
		l.books = append(l.books, b)
	}
	return l, nil
}

// Run keeps the writers' networks alive until ctx ends.
func (l *Ledger) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, b := range l.books {
		for _, w := range b.writers {
			g.Go(func() error { return w.net.Run(ctx) })
		}
	}
	return g.Wait()
}

// Write has each writer store one envelope at a time until stop is closed, and then completes the stores in
// flight. It retries when a mailbox is full, because an earlier attempt may have succeeded. Errors: any
// unexpected refusal; Unavailable when ctx ends.
func (l *Ledger) Write(ctx context.Context, stop <-chan struct{}) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, b := range l.books {
		if err := createMailbox(b.writers[0].net, b.id, b.key.Public(), func(ops ...envelope.Op) error {
			_, _, err := b.writers[0].do(ctx, b.owner, ops...)
			return err
		}); err != nil {
			return err
		}
		for i := range b.writers {
			g.Go(func() error { return b.write(ctx, i, l.Pause, stop) })
		}
	}
	return g.Wait()
}

// write alternates between the two namespaces.
func (b *book) write(ctx context.Context, writer int, pause time.Duration, stop <-chan struct{}) error {
	var head envelope.Seq
	for n := 0; ; n++ {
		select {
		case <-stop:
			return nil
		default:
		}
		e := Entry{Writer: writer, Chain: n%2 == 1, After: head, body: make([]byte, 200)}
		binary.BigEndian.PutUint32(e.body, uint32(writer))
		binary.BigEndian.PutUint32(e.body[4:], uint32(n))
		_, _ = rand.Read(e.body[8:])
		put := envelope.Store{Namespace: ledgerPlain, TTL: ledgerLife, Body: e.body}
		if e.Chain {
			put.Namespace, put.IfHead = ledgerChain, &head
		}
		e.Began = time.Now()
		results, _, err := b.writers[writer].do(ctx, b.key, put)
		for fault.KindOf(err) == fault.Limited && ctx.Err() == nil { // full disks; an earlier try may be stored
			time.Sleep(again)
			results, _, err = b.writers[writer].do(ctx, b.key, put)
		}
		e.Ended = time.Now()
		var f *fault.Error
		switch {
		case err == nil:
			e.Stored, e.Seq = true, results[0].Seq
		case e.Chain && errors.As(err, &f) && f.Kind == fault.Stale:
			e.Seq = envelope.Seq(f.Head)
		default:
			return err
		}
		if e.Chain {
			head = e.Seq
		}
		b.mu.Lock()
		b.entries = append(b.entries, e)
		b.progress.Broadcast()
		b.mu.Unlock()
		time.Sleep(pause)
	}
}

// Await returns once every mailbox has answered n more stores.
func (l *Ledger) Await(ctx context.Context, n int) error {
	for _, b := range l.books {
		stop := context.AfterFunc(ctx, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.progress.Broadcast()
		})
		b.mu.Lock()
		for until := len(b.entries) + n; len(b.entries) < until && ctx.Err() == nil; {
			b.progress.Wait()
		}
		b.mu.Unlock()
		stop()
	}
	return ctx.Err()
}

// Entries returns the answers for each mailbox, in the order in which they arrived.
func (l *Ledger) Entries() [][]Entry {
	out := make([][]Entry, len(l.books))
	for i, b := range l.books {
		b.mu.Lock()
		out[i] = append(out[i], b.entries...)
		b.mu.Unlock()
	}
	return out
}

// Check reads all mailboxes and returns the first inconsistency: an acknowledged store that is missing,
// duplicated, moved or altered, a store that was never made, or replicas that differ. It waits for silent or
// lagging replicas until ctx ends.
func (l *Ledger) Check(ctx context.Context) error {
	for i, b := range l.books {
		if err := b.check(ctx); err != nil {
			return fmt.Errorf("mailbox %d: %w", i, err)
		}
	}
	return nil
}

func (b *book) check(ctx context.Context) error {
	b.mu.Lock()
	entries := b.entries
	b.mu.Unlock()
	var last envelope.Seq
	for _, e := range entries {
		if e.Stored {
			last = max(last, e.Seq)
		}
	}
	var got []envelope.Envelope
	for _, ns := range []envelope.Namespace{ledgerPlain, ledgerChain} {
		page, _, err := b.writers[0].retrieve(ctx, b.key, ns, 0, last)
		if err != nil {
			return err
		}
		got = append(got, page...)
	}
	if err := fits(entries, got); err != nil {
		return err
	}
	return b.compare(ctx, last)
}

// fits compares a mailbox's envelopes with the acknowledged stores.
func fits(entries []Entry, got []envelope.Envelope) error {
	acknowledged := make(map[envelope.Seq]*Entry)
	for i := range entries {
		e := &entries[i]
		if !e.Stored {
			continue
		}
		if acknowledged[e.Seq] != nil {
			return fmt.Errorf("two stores were acknowledged as number %d", e.Seq)
		}
		acknowledged[e.Seq] = e
	}
	for _, e := range got {
		a := acknowledged[e.Seq]
		if a == nil || a.Chain != (e.Namespace == ledgerChain) || !bytes.Equal(a.body, e.Body) {
			return fmt.Errorf("number %d of namespace %#x is not what was acknowledged, or is there twice",
				e.Seq, e.Namespace)
		}
		delete(acknowledged, e.Seq)
	}
	for seq, e := range acknowledged {
		return fmt.Errorf("number %d, acknowledged at %s, is gone", seq, e.Ended.Format(time.TimeOnly))
	}
	return nil
}

// compare checks that the digests of all replicas match, a page at a time.
func (b *book) compare(ctx context.Context, last envelope.Seq) error {
	ask := envelope.Digest{Namespaces: []envelope.Namespace{ledgerPlain, ledgerChain}, UpTo: last}
	for {
		res, err := b.agreed(ctx, &envelope.Request{Mailbox: b.id, Authority: b.key.Public(), MinSeq: last,
			Ops: []envelope.Op{ask}})
		if err != nil || !res.More || res.Seq >= last {
			return err
		}
		ask.After, ask.Sum = res.Seq, res.Running
	}
}

// agreed sends r to every replica and returns their common result, or an error if they differ.
func (b *book) agreed(ctx context.Context, r *envelope.Request) (first envelope.Result, err error) {
	var asked []ident.NodeID
	for {
		var by ident.NodeID
		sign := signer(b.key)
		resp, err := b.writers[0].net.Ask(ctx, b.id, r.Encode(), func(to ident.NodeID, tag [32]byte,
			at unixms.Time, label string, body []byte) envelope.Signed {
			by = to
			return sign(to, tag, at, label, body)
		}, asked...)
		switch {
		case len(asked) > 0 && fault.KindOf(err) == fault.NotFound:
			return first, nil
		case fault.KindOf(err) == fault.Unavailable && ctx.Err() == nil:
			time.Sleep(again)
			continue
		case err != nil:
			return first, err
		case resp.Results[0].Err != nil:
			return first, resp.Results[0].Err
		}
		got := resp.Results[0]
		if len(asked) == 0 {
			first = got
		} else if got.Running != first.Running || got.Seq != first.Seq || got.More != first.More {
			return first, fmt.Errorf("node %s has other stores than node %s", by.Short(), asked[0].Short())
		}
		asked = append(asked, by)
	}
}
