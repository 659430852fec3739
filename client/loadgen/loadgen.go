// Package loadgen generates measured load on a cluster through the onion network, without accounts, a
// database or message encryption. It exists for Starling's own benchmarks and tests, and has no stable API.
//
// Stores runs clients that each have their own mailbox, guards and circuits and one store in flight, and
// returns the latency of each acknowledged store. Messages runs a group whose members are all online, and
// returns how long messages and a removal took to reach them. The mailboxes remain until their entries
// expire.
package loadgen

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MaxBody is the largest body that one store can carry.
const MaxBody = envelope.MaxBody

// life is the TTL of stored bodies, in seconds: long enough for the longest run.
const life = 3600

// atOnce bounds how many clients build their first circuit at a time, so that hundreds of them do not time
// out.
const atOnce = 16

// Config describes a run.
type Config struct {
	Cluster *directory.ClusterFile
	Dir     string        // where clients keep guards and the directory
	Clients int           // at least 1
	Size    int           // bytes of a body, 1 to MaxBody
	For     time.Duration // how long to measure, after every client is ready

	// Spent returns the processor time that all processes of the run have used so far. Nil: it is not
	// measured.
	Spent func(context.Context) (time.Duration, error)
}

// Result holds the measurements of a run.
type Result struct {
	Times []time.Duration // of each acknowledged store
	Took  time.Duration   // from the first store to the end of the last
	Spent time.Duration   // processor time used meanwhile
}

// Stores runs the load. Errors are those of the first client that fails.
func Stores(ctx context.Context, cfg Config) (*Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	clients := make([]*mailbox, cfg.Clients)
	running, runCtx := errgroup.WithContext(ctx)
	for i := range clients {
		m, err := newMailbox(cfg, filepath.Join(cfg.Dir, fmt.Sprint(i)))
		if err != nil {
			return nil, err
		}
		clients[i] = m
		running.Go(func() error { return m.net.Run(runCtx) })
	}
	r, err := measure(ctx, cfg, clients)
	cancel()
	if ended := running.Wait(); err == nil && ended != nil && fault.KindOf(ended) != fault.Internal {
		err = ended
	}
	return r, err
}

func measure(ctx context.Context, cfg Config, clients []*mailbox) (*Result, error) {
	ready, readyCtx := errgroup.WithContext(ctx)
	ready.SetLimit(atOnce)
	for _, m := range clients {
		ready.Go(func() error { return m.begin(readyCtx) })
	}
	if err := ready.Wait(); err != nil {
		return nil, err
	}
	if cfg.Spent == nil {
		cfg.Spent = func(context.Context) (time.Duration, error) { return 0, nil }
	}
	before, err := cfg.Spent(ctx)
	if err != nil {
		return nil, err
	}
	times := make([][]time.Duration, len(clients))
	started := time.Now()
	load, loadCtx := errgroup.WithContext(ctx)
	for i, m := range clients {
		load.Go(func() (err error) {
			for time.Since(started) < cfg.For {
				t := time.Now()
				if err := m.store(loadCtx, cfg.Size); err != nil {
					return err
				}
				times[i] = append(times[i], time.Since(t))
			}
			return nil
		})
	}
	if err := load.Wait(); err != nil {
		return nil, err
	}
	r := &Result{Took: time.Since(started)}
	after, err := cfg.Spent(ctx)
	if err != nil {
		return nil, err
	}
	r.Spent = after - before
	for _, ts := range times {
		r.Times = append(r.Times, ts...)
	}
	return r, nil
}

// mailbox is one client: a mailbox with random keys, and its own network.
type mailbox struct {
	id        ident.MailboxID
	key       ed25519.PrivateKey // of id: signs only the genesis
	authority [32]byte           // the authority after that; its private key is never needed
	net       *circuit.Network
}

func newMailbox(cfg Config, dir string) (*mailbox, error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "make mailbox", err)
	}
	authority, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "make mailbox", err)
	}
	m := &mailbox{id: ident.MailboxID(public), key: key, authority: [32]byte(authority)}
	m.net, err = circuit.New(circuit.Config{Cluster: cfg.Cluster, Dir: dir, Mailbox: m.id})
	return m, err
}

// begin creates the mailbox and leaves a circuit to it open.
func (m *mailbox) begin(ctx context.Context) error {
	return createMailbox(m.net, m.id, m.authority, func(ops ...envelope.Op) error {
		return m.do(ctx, &envelope.Request{Mailbox: m.id, Authority: m.id, Ops: ops})
	})
}

// createMailbox sends a mailbox's genesis with do. A cluster with spam protection refuses that without a
// stamped store, and the directory that says how strong the stamp must be is known only after a first request.
func createMailbox(net *circuit.Network, m ident.MailboxID, authority [32]byte,
	do func(...envelope.Op) error) error {
	genesis := envelope.SetAuthority{Change: envelope.Genesis, Key: authority}
	if err := do(genesis); fault.KindOf(err) != fault.Denied {
		return err
	}
	marker := envelope.Store{Namespace: envelope.Days, TTL: life, Body: []byte{0}}
	admit(net, m, &marker)
	return do(genesis, marker)
}

// store puts one random body into the inbox, as a sender would: without any signature.
func (m *mailbox) store(ctx context.Context, size int) error {
	body := make([]byte, size)
	_, _ = rand.Read(body)
	op := envelope.Store{Namespace: envelope.Inbox, TTL: life, Body: body}
	admit(m.net, m.id, &op)
	return m.do(ctx, &envelope.Request{Mailbox: m.id, Ops: []envelope.Op{op}})
}

// admit adds the proof of work that a store without authority needs, if the cluster requires any.
func admit(net *circuit.Network, m ident.MailboxID, put *envelope.Store) {
	if d := net.Directory(); d != nil && d.Params.StampDifficulty > 0 {
		h := envelope.HashOf(m, put.Namespace, put.Key, put.Body)
		put.Admission = envelope.SolveStamp(m, h, unixms.Of(net.Now()), d.Params.StampDifficulty)
	}
}

func (m *mailbox) do(ctx context.Context, r *envelope.Request) error {
	resp, _, err := m.net.Do(ctx, "bench", m.id, r.Encode(), m.sign(r.Authority != [32]byte{}))
	if err != nil {
		return err
	}
	for _, res := range resp.Results {
		if res.Err != nil {
			return res.Err
		}
	}
	return nil
}

func (m *mailbox) sign(signed bool) circuit.SignFunc {
	return func(node ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed {
		s := envelope.Signed{TimeMS: at, Bytes: b}
		if signed {
			copy(s.Signature[:], ed25519.Sign(m.key, envelope.SignedBytes(label, node, tag, at, b)))
		}
		return s
	}
}
