package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// One node has the default log on a disk of 400 MiB. Beside its reserve of 40 MiB, it is full below 40 and until 50,
// and releases the reserve below 10. Other data leaves it little space, and then photos expire.
func TestExpiryMakesRoomForMessages(t *testing.T) {
	testenv.Extended(t)
	const mib, total = 1 << 20, 400 << 20
	most := func(photo int) bool { return photo%8 != 0 }
	few := func(photo int) bool { return photo < 16 && photo%5 < 2 }
	for name, c := range map[string]struct {
		freeMiB int64
		photos  int
		expires func(photo int) bool
		texts   int // small messages, which make the snapshot large
	}{
		"no space for a snapshot":         {12, 48, func(int) bool { return true }, 0},
		"no space for a copy":             {12, 56, most, 0},
		"no space for both":               {17, 56, most, 0},
		"the copy fills the disk briefly": {46, 40, few, 0},
		"the snapshot is large":           {46, 40, few, 12_000},
		"the copy would leave it full":    {42, 16, func(photo int) bool { return photo%4 == 0 }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "no_space_for_a_copy", "the_snapshot_is_large", "the_copy_would_leave_it_full")
			testenv.Bubble(t, func(t *testing.T) {
				var size atomic.Int64
				size.Store(5 * total)
				cluster := startForPhotos(t, 1, func(_ int, cfg *Config) {
					cfg.WALSegmentBytes, cfg.retainBytes = 0, 0
					cfg.Disk.FreeBytes = func(dir string) (uint64, uint64, error) {
						return uint64(max(size.Load()-testenv.DiskUsage(dir), 0)), total, nil
					}
				})
				n, m := cluster.nodes[0], newMailbox("alice")
				m.genesis(t, n.node)
				storeSmallMessages(t, n.node, c.texts)
				for i := range c.photos {
					life := 47 * time.Hour
					if c.expires(i) {
						life = 61 * time.Minute // in the same segments as the others
					}
					if err := newPhoto(i).upload(t, n.node, life); err != nil {
						t.Fatal(err)
					}
				}
				cluster.snapshot(t)
				time.Sleep(time.Hour)
				size.Store(testenv.DiskUsage(n.cfg.Dir) + c.freeMiB*mib)
				time.Sleep(2 * time.Minute)
				for i := range 20 {
					time.Sleep(time.Minute)
					put := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(i)}
					if err := m.served(t, n.node, m.own, 0, put).Err(); err != nil {
						t.Fatalf("%d minutes after the expiry, with %d MiB free: %v", i+2,
							(size.Load()-testenv.DiskUsage(n.cfg.Dir))/mib, err)
					}
				}
				for i := range c.photos {
					if !c.expires(i) && missingChunks(t, n.node, i, i+1) > 0 {
						t.Errorf("photo %d has lost chunks", i)
					}
				}
			})
		})
	}
}

// storeSmallMessages stores about count messages for two days, in as many mailboxes as their quotas require.
func storeSmallMessages(t *testing.T, n *Node, count int) {
	t.Helper()
	const perRequest, perMailbox = 24, 480
	var m *mailbox
	for i := 0; i < count; i += perRequest {
		if i%perMailbox == 0 {
			m = newMailbox(fmt.Sprint("user", i))
			m.genesis(t, n)
		}
		var ops []envelope.Op
		for j := range perRequest {
			text := append(body(i+j), make([]byte, 100)...)
			ops = append(ops, envelope.Store{Namespace: envelope.Inbox, TTL: 47 * 3600, Body: text})
		}
		if err := m.served(t, n, m.own, 0, ops...).Err(); err != nil {
			t.Fatal(err)
		}
	}
}
