package bench

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter"
)

// Direct stores data at nodes in this process, without relays.
type Direct struct {
	mu    sync.Mutex
	nodes map[ident.NodeID]onionrouter.Storage
}

// Watch registers a node's storage. Use it as node.EmbeddedConfig.Storage.
func (d *Direct) Watch(id ident.NodeID, s onionrouter.Storage) onionrouter.Storage {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.nodes == nil {
		d.nodes = map[ident.NodeID]onionrouter.Storage{}
	}
	d.nodes[id] = s
	return s
}

// atOnce is the number of chunks in flight, as in a client.
const atOnce = 8

// Store writes the chunks of a file of size bytes to one mailbox, and returns the rate in MB/s. Errors: those
// of the nodes.
func (d *Direct) Store(ctx context.Context, size int64) (rate float64, err error) {
	seed, err := private.Draw(rand.Reader)
	if err != nil {
		return 0, err
	}
	key, authority := sealedfile.MailboxKey(seed, 0), sealedfile.Authority(seed, 0)
	mailbox := ident.MailboxID(key.Public())
	var at ident.NodeID
	do := func(key account.Signer, ops ...envelope.Op) error {
		r := envelope.Request{Mailbox: mailbox, Authority: key.Public(), Ops: ops}
		signed := account.SignRequest(key, envelope.LabelRequest, at, [32]byte{}, unixms.Of(time.Now()), r.Encode())
		resp, err := envelope.DecodeResponse(d.nodes[at].Do(ctx, [32]byte{}, signed.Encode()))
		if err != nil {
			return err
		}
		return resp.Err()
	}
	for at = range d.nodes { // the first that has a replica
		if err = do(key, envelope.SetAuthority{Change: envelope.Genesis, Key: authority.Public()}); err == nil {
			break
		}
	}
	if err != nil {
		return 0, fault.Wrap(fault.Unavailable, "store without relays", err)
	}
	g := new(errgroup.Group)
	g.SetLimit(atOnce)
	began := time.Now()
	for i := range sealedfile.Chunks(uint64(size)) {
		body := make([]byte, sealedfile.Length(uint64(size), i))
		rand.Read(body)
		g.Go(func() error {
			return do(authority, envelope.Store{Namespace: envelope.Blobs, Key: sealedfile.ChunkKey(i), TTL: 3600,
				Body: body})
		})
	}
	err = g.Wait()
	return float64(size) / 1e6 / time.Since(began).Seconds(), err
}
