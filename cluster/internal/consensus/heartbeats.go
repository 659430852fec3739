package consensus

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"net"
	"runtime"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// The heartbeats of all quiesced groups (quiescence.go) for one node share a connection, which opens with the
// group number heartbeatGroup. While it is down, the groups send ordinary Raft heartbeats.
// Layout: docs/internals/formats/storage.md, section 8.1.
const (
	heartbeatGroup ident.SwarmID = math.MaxUint32
	heartbeatSize                = 3*4 + 2*8
	maxHeartbeats                = 1024

	heartbeatConnIdle = time.Minute // an idle connection is closed after this
	heartbeatRedial   = time.Second // delay before a failed connection is retried
)

// heartbeat is the heartbeat of a quiesced group for one follower.
type heartbeat struct {
	group           ident.SwarmID
	from, to        uint32 // incarnations
	term, committed uint64
}

func appendHeartbeats(b []byte, batch []heartbeat) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(batch)))
	for _, x := range batch {
		b = binary.BigEndian.AppendUint32(b, uint32(x.group))
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, x.from), x.to)
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, x.term), x.committed)
	}
	return b
}

// readHeartbeats reads one message. Errors: Invalid, and those of r.
func readHeartbeats(r io.Reader) ([]heartbeat, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	if n == 0 || n > maxHeartbeats {
		return nil, fault.New(fault.Invalid, "read heartbeats", "got %d, want 1 to %d", n, maxHeartbeats)
	}
	b, batch := make([]byte, n*heartbeatSize), make([]heartbeat, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	u32, u64 := binary.BigEndian.Uint32, binary.BigEndian.Uint64
	for i := range batch {
		batch[i] = heartbeat{ident.SwarmID(u32(b)), u32(b[4:]), u32(b[8:]), u64(b[12:]), u64(b[20:])}
		b = b[heartbeatSize:]
	}
	return batch, nil
}

// heartbeatCall is a heartbeat that waits for its answer.
type heartbeatCall struct {
	heartbeat
	agreed chan bool // buffered
}

// sendHeartbeat sends a heartbeat in the next batch for a node, and reports whether the follower accepted it
// in time.
func (m *Mux) sendHeartbeat(to ident.NodeID, b heartbeat, patience time.Duration) bool {
	call := heartbeatCall{b, make(chan bool, 1)}
	m.mu.Lock()
	calls := m.heartbeats[to]
	if ctx := m.running; calls == nil && ctx != nil {
		calls = make(chan heartbeatCall, maxHeartbeats)
		m.heartbeats[to] = calls
		m.wait.Go(func() { m.runHeartbeats(ctx, to, calls) })
	}
	m.mu.Unlock()
	select {
	case calls <- call:
	default:
		return false
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case agreed := <-call.agreed:
		return agreed
	case <-late.C:
		return false
	}
}

// runHeartbeats sends heartbeats to a node until that fails, and then rejects them for a while.
func (m *Mux) runHeartbeats(ctx context.Context, to ident.NodeID, calls <-chan heartbeatCall) {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.heartbeats, to)
	}()
	if m.exchangeHeartbeats(ctx, to, calls) == nil {
		return
	}
	for retry := time.After(heartbeatRedial); ; {
		select {
		case call := <-calls:
			call.agreed <- false
		case <-retry:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (m *Mux) exchangeHeartbeats(ctx context.Context, to ident.NodeID, calls <-chan heartbeatCall) error {
	dialing, cancel := context.WithTimeout(ctx, rpcTimeout)
	c, err := m.cfg.Dial(dialing, to)
	cancel()
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	idle := time.NewTimer(heartbeatConnIdle)
	defer idle.Stop()
	for err = writePreamble(c, heartbeatGroup, 0); err == nil; idle.Reset(heartbeatConnIdle) {
		select {
		case first := <-calls:
			err = sendHeartbeatBatch(c, first, calls)
		case <-idle.C:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// sendHeartbeatBatch sends one heartbeat with those queued behind it, and answers their calls.
func sendHeartbeatBatch(c net.Conn, first heartbeatCall, more <-chan heartbeatCall) error {
	runtime.Gosched() // let the other groups queue theirs
	calls, batch := []heartbeatCall{first}, []heartbeat{first.heartbeat}
	for len(more) > 0 && len(calls) < maxHeartbeats {
		call := <-more
		calls, batch = append(calls, call), append(batch, call.heartbeat)
	}
	_ = c.SetDeadline(time.Now().Add(rpcTimeout)) // on error the next call fails too
	answers := make([]byte, len(calls))
	_, err := c.Write(appendHeartbeats(nil, batch))
	if err == nil {
		_, err = io.ReadFull(c, answers)
	}
	for i, call := range calls {
		call.agreed <- err == nil && answers[i] == 1
	}
	return err
}

// serveHeartbeats serves a node's connection for heartbeats until it ends.
func (m *Mux) serveHeartbeats(c net.Conn) error {
	for {
		_ = c.SetDeadline(time.Now().Add(2 * heartbeatConnIdle)) // on error the next call fails too
		batch, err := readHeartbeats(c)
		if err != nil {
			return err
		}
		answers := make([]byte, len(batch))
		for i, b := range batch {
			s := m.streamFor(c, b.group, b.to)
			if s != nil && s.connected() && s.onHeartbeat(ServerID{peerOf(c), b.from}, b) {
				answers[i] = 1
			}
		}
		if _, err := c.Write(answers); err != nil {
			return err
		}
	}
}
