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

// The heartbeats of all resting groups (rest.go) travel to a node on one connection, which opens with the
// number beatsGroup. A node of an earlier version closes it, and gets heartbeats as before. Layout:
// docs/formats.md, section 8.1.
const (
	beatsGroup ident.SwarmID = math.MaxUint32
	beatSize                 = 3*4 + 2*8
	maxBeats                 = 1024

	beatsIdle  = time.Minute // after which a connection without heartbeats is closed
	beatsRetry = time.Second // between the end of one that failed and the next
)

// beat is the heartbeat of a resting group for one follower.
type beat struct {
	group           ident.SwarmID
	from, to        uint32 // incarnations
	term, committed uint64
}

func appendBeats(b []byte, beats []beat) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(beats)))
	for _, x := range beats {
		b = binary.BigEndian.AppendUint32(b, uint32(x.group))
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, x.from), x.to)
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, x.term), x.committed)
	}
	return b
}

// readBeats reads one message. Errors: Invalid, and those of r.
func readBeats(r io.Reader) ([]beat, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	if n == 0 || n > maxBeats {
		return nil, fault.New(fault.Invalid, "read heartbeats", "got %d, want 1 to %d", n, maxBeats)
	}
	b, beats := make([]byte, n*beatSize), make([]beat, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	u32, u64 := binary.BigEndian.Uint32, binary.BigEndian.Uint64
	for i := range beats {
		beats[i] = beat{ident.SwarmID(u32(b)), u32(b[4:]), u32(b[8:]), u64(b[12:]), u64(b[20:])}
		b = b[beatSize:]
	}
	return beats, nil
}

// beatCall is a heartbeat that waits for its answer.
type beatCall struct {
	beat
	agreed chan bool // has room for the answer
}

// sendBeat sends a heartbeat to a node with all others that wait, and reports whether the follower there has
// agreed in time.
func (m *Mux) sendBeat(to ident.NodeID, b beat, patience time.Duration) bool {
	call := beatCall{b, make(chan bool, 1)}
	m.mu.Lock()
	calls := m.beats[to]
	if ctx := m.running; calls == nil && ctx != nil {
		calls = make(chan beatCall, maxBeats)
		m.beats[to] = calls
		m.wait.Go(func() { m.carryBeats(ctx, to, calls) })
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

// carryBeats brings heartbeats to a node until that fails, and then refuses them for a while.
func (m *Mux) carryBeats(ctx context.Context, to ident.NodeID, calls <-chan beatCall) {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.beats, to)
	}()
	if m.exchangeBeats(ctx, to, calls) == nil {
		return
	}
	for retry := time.After(beatsRetry); ; {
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

func (m *Mux) exchangeBeats(ctx context.Context, to ident.NodeID, calls <-chan beatCall) error {
	dialing, cancel := context.WithTimeout(ctx, rpcTimeout)
	c, err := m.cfg.Dial(dialing, to)
	cancel()
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	idle := time.NewTimer(beatsIdle)
	defer idle.Stop()
	for err = writePreamble(c, beatsGroup, 0); err == nil; idle.Reset(beatsIdle) {
		select {
		case first := <-calls:
			err = askBeats(c, first, calls)
		case <-idle.C:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// askBeats sends one heartbeat and those behind it, and answers their calls.
func askBeats(c net.Conn, first beatCall, more <-chan beatCall) error {
	runtime.Gosched() // the other groups are at it, too
	calls, beats := []beatCall{first}, []beat{first.beat}
	for len(more) > 0 && len(calls) < maxBeats {
		call := <-more
		calls, beats = append(calls, call), append(beats, call.beat)
	}
	_ = c.SetDeadline(time.Now().Add(rpcTimeout)) // or what follows fails, too
	answers := make([]byte, len(calls))
	_, err := c.Write(appendBeats(nil, beats))
	if err == nil {
		_, err = io.ReadFull(c, answers)
	}
	for i, call := range calls {
		call.agreed <- err == nil && answers[i] == 1
	}
	return err
}

// answerBeats serves a node's connection for heartbeats until it ends.
func (m *Mux) answerBeats(c net.Conn) error {
	for {
		_ = c.SetDeadline(time.Now().Add(2 * beatsIdle)) // or what follows fails, too
		beats, err := readBeats(c)
		if err != nil {
			return err
		}
		answers := make([]byte, len(beats))
		for i, b := range beats {
			s := m.streamFor(c, b.group, b.to)
			if s != nil && s.audible() && s.takeBeat(ServerID{peerOf(c), b.from}, b) {
				answers[i] = 1
			}
		}
		if _, err := c.Write(answers); err != nil {
			return err
		}
	}
}
