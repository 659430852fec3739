package cluster

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const (
	mb = 1_000_000
	// photoChunks makes a file of about 1 MB.
	photoChunks = 16
	photoBytes  = photoChunks * sealedfile.SealedSize
)

// photo is a file in a one-time mailbox, as clients store it.
type photo struct{ *mailbox }

func newPhoto(i int) photo { return photo{newMailbox(fmt.Sprint("photo", i))} }

func (p photo) chunk(i int) envelope.Store {
	s := envelope.Store{Namespace: envelope.Blobs, Body: make([]byte, sealedfile.SealedSize)}
	binary.BigEndian.PutUint32(s.Key[12:], uint32(i+1))
	_, _ = rand.NewChaCha8(sha256.Sum256(append(p.id[:], s.Key[:]...))).Read(s.Body[:64])
	return s
}

// upload stores the photo, and returns the first error.
func (p photo) upload(t testing.TB, n *Node, life time.Duration) error {
	ttl := uint32(life / time.Second)
	err := p.served(t, n, p.root, 0, envelope.Store{Namespace: envelope.Days, TTL: ttl, Body: []byte{0}},
		envelope.SetAuthority{Change: envelope.Genesis, Key: publicOf(p.own)}).Err()
	if err != nil {
		return err
	}
	for i := range photoChunks {
		store := p.chunk(i)
		store.TTL = ttl
		if err := p.served(t, n, p.own, 0, store).Err(); err != nil {
			return err
		}
	}
	return nil
}

// chunksIn returns how many of the photo's chunks a node's replica of swarm 1 has, and fails if one is wrong.
func (p photo) chunksIn(t testing.TB, n *Node) int {
	t.Helper()
	return p.chunksInStore(t, n.swarms.Replica(1).Store())
}

func (p photo) chunksInStore(t testing.TB, s *mailstore.Store) (count int) {
	t.Helper()
	for after, more := envelope.Seq(0), true; more; {
		page, _ := s.ReadAfter(p.id, []envelope.Namespace{envelope.Blobs}, after, 0, 0)
		for _, e := range page.Envelopes {
			if !bytes.Equal(e.Body, p.chunk(int(binary.BigEndian.Uint32(e.Key[12:]))-1).Body) {
				t.Fatalf("chunk %x has changed", e.Key)
			}
		}
		count, after, more = count+len(page.Envelopes), page.Seq, page.More
	}
	return count
}

// uploadPhotos stores the photos from first to before end, four at a time.
func uploadPhotos(t testing.TB, n *Node, first, end int, life time.Duration) {
	t.Helper()
	const senders = 4
	var all sync.WaitGroup
	for sender := range senders {
		all.Go(func() {
			for i := first + sender; i < end && !t.Failed(); i += senders {
				if err := newPhoto(i).upload(t, n, life); err != nil {
					t.Errorf("photo %d: %v", i, err)
				}
			}
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// missingChunks returns how many chunks of the photos from first to before end a node lacks.
func missingChunks(t testing.TB, n *Node, first, end int) (missing int) {
	t.Helper()
	for i := first; i < end; i++ {
		missing += photoChunks - newPhoto(i).chunksIn(t, n)
	}
	return missing
}

// startForPhotos starts a cluster of one swarm whose logs keep little.
func startForPhotos(t *testing.T, nodes int, change func(i int, cfg *Config)) *testCluster {
	c := prepareCluster(t, nodes, nodes, func(i int, cfg *Config) {
		cfg.Swarms, cfg.retainBytes = 1, 1
		if change != nil {
			change(i, cfg)
		}
	})
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	return c
}

// snapshot makes the replicas of swarm 1 take a snapshot, and waits for those that run.
func (c *testCluster) snapshot(t *testing.T) {
	t.Helper()
	leader := c.replicasOf(newMailbox("any"))[0].node.swarms.Replica(1).Raft()
	if err := leader.TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(t, "all replicas to take the snapshot", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
			return n.node != nil && n.node.swarms.Replica(1) != nil &&
				n.node.swarms.Replica(1).Raft().Snapshot().Index < leader.Snapshot().Index
		})
	})
}

// mailFiles returns the files of a node's store of swarm 1 that match a pattern.
func (n *testNode) mailFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.cfg.Dir, "swarms", "1", "mail", pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: got files %v, %v", pattern, files, err)
	}
	return files
}

// flipMiddle damages a file in place, as a disk would.
func flipMiddle(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	st, err := f.Stat()
	b := make([]byte, 1)
	if err == nil {
		_, err = f.ReadAt(b, st.Size()/2+100)
	}
	if err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ 4}, st.Size()/2+100)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// diskOf returns a Config.Disk.FreeBytes for a disk of a size that holds only the node.
func diskOf(size int64) func(dir string) (free, total uint64, err error) {
	return func(dir string) (free, total uint64, err error) {
		return uint64(max(size-testenv.DiskUsage(dir), 0)), uint64(size), nil
	}
}

// transferred returns the bytes that the process reads and writes during f. Tests that call it must not be parallel.
func transferred(t testing.TB, f func()) (read, written int64) {
	readBefore, writtenBefore := testenv.Transferred(t)
	f()
	read, written = testenv.Transferred(t)
	return read - readBefore, written - writtenBefore
}
