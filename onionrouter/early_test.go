package onionrouter

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// recording is an echo that lists the requests which it has executed.
type recording struct {
	*echo
	mu       sync.Mutex
	requests []string
}

func (r *recording) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	r.mu.Lock()
	r.requests = append(r.requests, string(signed))
	r.mu.Unlock()
	return r.echo.Do(ctx, tag, signed)
}

func (r *recording) executed() []string {
	time.Sleep(time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(slices.Values(r.requests))
}

func startRecordingNet(t *testing.T) (*testNet, *recording) {
	store := &recording{echo: new(echo)}
	return startNet(t, 4, func(_ int, c *Config) { c.Storage = store }), store
}

// earlyCells returns a create packet, and an early cell with each request.
func (n *testNet) earlyCells(requests ...string) (pending *onion.Pending, packet []byte, cells [][]byte) {
	n.t.Helper()
	p := n.params(0, 1, 2, 3)
	p.Early = true
	pending, packet, err := onion.Build(rand.Reader, p)
	if err != nil {
		n.t.Fatal(err)
	}
	for i, request := range requests {
		m, err := onion.NewMessage(onion.MSG, onion.Req, uint16(2*i+1), []byte(request))
		if err != nil {
			n.t.Fatal(err)
		}
		cell := make([]byte, onion.CellSize)
		m.Next(pending.Early().Payload(cell, onion.Hops))
		pending.Early().Seal(cell, onion.Hops)
		cells = append(cells, cell)
	}
	return pending, packet, cells
}

// sendAll opens a stream to the first node, and sends frames on it without waiting for an answer.
func (n *testNet) sendAll(packet []byte, cells ...[]byte) *rawClient {
	c := n.open(0)
	c.send(packet)
	for _, cell := range cells {
		c.send(cell)
	}
	return c
}

func (c *rawClient) finish(pending *onion.Pending) error {
	f, err := c.s.Recv()
	if err == nil {
		c.circuit, _, err = pending.Finish(*f)
	}
	return err
}

func TestEarlyRequestsAreAnsweredBehindTheCreated(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n, _ := startRecordingNet(t)
		pending, packet, cells := n.earlyCells("early")
		c := n.sendAll(packet, cells...)
		if err := c.finish(pending); err != nil {
			t.Fatal(err)
		}
		if got := c.hearMessage(); got.Stream != 1 || !bytes.Equal(got.Body, append(pending.Tag[:], "early"...)) {
			t.Errorf("got %q on stream %d, want the answer to the early request", got.Body, got.Stream)
		}
		c.message(onion.Req, 3, []byte("ordinary"))
		if got := c.hearMessage(); !bytes.HasSuffix(got.Body, []byte("ordinary")) {
			t.Errorf("got %q, want the answer to the ordinary request", got.Body)
		}
	})
}

func TestTamperedEarlyCellsOnlyEndTheirCircuit(t *testing.T) {
	requests := []string{"1", "2", "3", "4", "5", "6", "7", "8", "9"}
	for _, tt := range []struct {
		name   string
		sealed int
		tamper func(cells [][]byte) [][]byte
		intact int // the requests before the fault, which may be executed
	}{
		{"replayed", 2, func(c [][]byte) [][]byte { return [][]byte{c[0], c[0], c[1]} }, 1},
		{"reordered", 2, func(c [][]byte) [][]byte { return [][]byte{c[1], c[0]} }, 0},
		{"the first is dropped", 2, func(c [][]byte) [][]byte { return c[1:] }, 0},
		{"the last is dropped", 2, func(c [][]byte) [][]byte { return c[:1] }, 1},
		{"all are dropped", 2, func([][]byte) [][]byte { return nil }, 0},
		{"altered", 2, func(c [][]byte) [][]byte { c[1][100] ^= 1; return c }, 1},
		{"too many", onion.MaxEarly + 1, func(c [][]byte) [][]byte { return c }, onion.MaxEarly},
	} {
		t.Run(tt.name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				n, store := startRecordingNet(t)
				other := n.mustCreate(0, 1, 2, 3)
				pending, packet, cells := n.earlyCells(requests[:tt.sealed]...)
				c := n.sendAll(packet, tt.tamper(cells)...)
				if c.finish(pending) == nil {
					c.message(onion.Req, 101, []byte("ordinary"))
					began := time.Now()
					for _, _, err := c.hear(); err == nil; _, _, err = c.hear() {
					}
					if time.Since(began) > time.Second {
						t.Error("the circuit has not ended")
					}
				}
				got := store.executed()
				if len(got) > tt.intact || !slices.Equal(got, requests[:len(got)]) {
					t.Errorf("executed %q, want at most %q", got, requests[:tt.intact])
				}
				other.message(onion.Req, 1, []byte("other"))
				other.hearMessage()
			})
		})
	}
}

func TestRecordedEarlyCellsAreOfNoUseAgain(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n, store := startRecordingNet(t)
		pending, packet, cells := n.earlyCells("once")
		c := n.sendAll(packet, cells...)
		if err := c.finish(pending); err != nil {
			t.Fatal(err)
		}
		c.hearMessage()
		if err := n.sendAll(packet, cells...).finish(pending); err == nil {
			t.Error("a replayed create packet was served")
		}
		_, fresh, _ := n.earlyCells()
		n.sendAll(fresh, cells...)
		c.send(cells[0])
		if got := store.executed(); !slices.Equal(got, []string{"once"}) {
			t.Errorf("executed %q, want one request", got)
		}
	})
}

// A guard could otherwise make an honest middle report an honest exit.
func TestRelayReportsNoNeighbourAfterAnInvalidEarlyCell(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 4, func(i int, c *Config) {
			if i == 2 { // the exit is still waiting when the cell reaches the middle
				c.DialLink = func(context.Context, ident.NodeID) (net.Conn, error) { return nil, errors.New("no link") }
				c.DialPeer = func(ctx context.Context, _ ident.NodeID) (grpc.ClientConnInterface, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
			}
		})
		pending, packet, _ := n.earlyCells()
		cell := make([]byte, onion.CellSize)
		onion.U64(onion.Ping, 0, 1).Put(pending.Early().Payload(cell, 2))
		pending.Early().Seal(cell, 2)
		err := n.sendAll(packet, cell).finish(pending)
		if e, ok := errors.AsType[*onion.ExtendError](err); !ok || e.Hop != 1 {
			t.Errorf("got %v, want a report of the guard", err)
		}
	})
}
