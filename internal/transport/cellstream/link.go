package cellstream

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
)

// A message on a link is stream u64 | kind u8 | number u24 | for a frame, number bytes. See
// docs/internals/formats/onion.md, 2.6.
const (
	headerSize = 8 + 1 + 3

	kindOpen   = 1 // number: 1 for a patient stream
	kindFrame  = 2
	kindCredit = 3 // number: bytes of additional credit
	kindEnd    = 4
	kindPing   = 5 // number: milliseconds until the next, 0 in earlier versions

	// A ping belongs to no stream. These values of its stream field measure the round trip.
	pingAsk    = 1 // in the first message of each end
	pingAnswer = 2
	pingSlow   = 3 // like 0, from a node that delays circuits because of load
	// These bits are set beside the number of a mark (congestion.go).
	pingMark = 1 << 62
	pingEcho = 1 << 61
	// pingHeld is set beside the milliseconds for which TCP's slow start may delay the echo that follows (slowstart.go).
	pingHeld = 1 << 60

	// theirs is set in the number of a stream that the other end opened. Each end numbers its own streams, so
	// the receiver flips the bit.
	theirs = 1 << 63
)

const (
	maxStreams = 1 << 18 // per link; checked when the other end opens one

	// A client cannot afford frequent pings, so it relies on the relays to report a host that has vanished.
	pingEvery = time.Second
	pingLate  = 1500 * time.Millisecond // how late an announced ping may be before the link ends
	slowLate  = 5 * time.Second         // how much later under load
	silence   = 15 * time.Second        // read timeout if no ping was announced, and write timeout
)

var errEnded = fault.New(fault.Unavailable, "use link", "the stream has ended")

// Link multiplexes the streams of all circuits between two nodes, opened by either end, on one connection, so
// that pending data can be sent in one write. A stream that is not read does not block the others.
type Link struct {
	// Slow, if not nil, reports whether this node delays circuits because of load. Set it before Run.
	Slow func() bool

	conn    net.Conn
	writing Lock
	out     []byte // guarded by writing
	backlog *Backlog
	began   time.Time     // when pingAsk was sent
	asked   chan struct{} // signals a received pingAsk
	rtt     atomic.Int64  // see RTT
	marked  chan struct{} // signals a received mark

	patience time.Duration // read timeout; only Run uses it

	mu      sync.Mutex
	streams map[uint64]*linkStream // nil: the link has ended
	last    uint64                 // the last stream number that this end opened

	lanes    [lanes]lane
	tcp      slowStart
	echoHeld time.Duration // from the pingHeld before the next echo
	load     loadMeter
}

// NewLink takes over a connection, and starts nothing.
func NewLink(conn net.Conn, b *Backlog) *Link {
	l := &Link{conn: conn, writing: NewLock(), backlog: b, asked: make(chan struct{}, 1), patience: silence,
		marked: make(chan struct{}, 1), streams: make(map[uint64]*linkStream)}
	base := new(baseline)
	l.lanes[mailLane].congestion = congestion{target: mailTarget, share: mailShare, base: base, tcp: &l.tcp, window: firstWindow}
	l.lanes[bulkLane].congestion = congestion{target: bulkTarget, share: bulkShare, base: base, tcp: &l.tcp, window: firstWindow}
	return l
}

// RTT returns the round-trip time measured when the link was opened. It is 0 before the reply, and for a node
// that sends none.
func (l *Link) RTT() time.Duration { return time.Duration(l.rtt.Load()) }

// Run calls serve for each stream that the other end opens, until the connection or ctx ends. It then closes
// the connection, waits for the handlers and returns the cause. Errors: Invalid (a protocol violation), those
// of the connection.
func (l *Link) Run(ctx context.Context, serve Handler) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer l.endAll()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() { <-ctx.Done(); _ = l.conn.Close() })
	l.began = time.Now()
	tasks.Go(func() { l.ping(ctx) })
	tasks.Go(func() { l.echoMarks(ctx) })
	in := bufio.NewReaderSize(impatient{l}, 32<<10)
	for {
		s, err := l.read(in)
		if err != nil {
			return err
		}
		if s != nil {
			var served context.Context
			served, s.cancel = context.WithCancel(WithPatient(ctx, s.patient))
			tasks.Go(func() {
				defer s.close()
				_ = serve(served, s) // the other end is not sent the reason
			})
		}
	}
}

// impatient reads with a deadline.
type impatient struct{ *Link }

func (r impatient) Read(p []byte) (int, error) {
	_ = r.conn.SetReadDeadline(time.Now().Add(r.patience)) // if this fails, so does Read
	n, err := r.conn.Read(p)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && r.isSlow() { // a full line delays and drops pings too
		_ = r.conn.SetReadDeadline(time.Now().Add(slowLate))
		n, err = r.conn.Read(p)
	}
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) { // this process may be the one that stalled
		_ = r.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		return r.conn.Read(p)
	}
	return n, err
}

func (l *Link) isSlow() bool { return l.Slow != nil && l.Slow() }

func (l *Link) ping(ctx context.Context) {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	l.mu.Lock()
	mail := &l.lanes[mailLane]
	mail.due = append(mail.due, markOf(mailLane, mail.mark(time.Now(), 0))) // finds out whether the other end echoes
	l.mu.Unlock()
	for id, marked := uint64(pingAsk), mail; ; marked = nil {
		_ = l.conn.SetWriteDeadline(time.Now().Add(silence))
		_ = l.writeMarked(id, kindPing, int(pingEvery.Milliseconds()), nil, marked)
		select {
		case <-tick.C:
			id = 0
			if l.isSlow() {
				id = pingSlow
			}
		case <-l.asked:
			id = pingAnswer
		case <-ctx.Done():
			return
		}
	}
}

// read processes one message, blocking only to read its bytes. It returns the stream that it opens, if any.
func (l *Link) read(in *bufio.Reader) (opened *linkStream, err error) {
	const op = "read link"
	head, err := in.Peek(headerSize)
	if err != nil {
		return nil, err
	}
	id, kind := binary.BigEndian.Uint64(head)^theirs, head[8]
	n := int(binary.BigEndian.Uint32(head[8:]) & (1<<24 - 1))
	_, _ = in.Discard(headerSize)
	var f Frame
	if kind == kindFrame {
		if n > MaxFrame {
			return nil, fault.New(fault.Invalid, op, "frame has %d bytes, want at most %d", n, MaxFrame)
		}
		f = Get(n)
		if _, err := io.ReadFull(in, *f); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch s := l.streams[id]; {
	case kind == kindOpen && s == nil && id&theirs != 0 && len(l.streams) < maxStreams:
		opened = l.addLocked(id)
		opened.patient = n == 1
		return opened, nil
	case kind == kindPing:
		l.pingedLocked(id ^ theirs)
		if n > 0 {
			l.patience = min(time.Duration(n)*time.Millisecond+pingLate, silence)
		}
	case kind < kindFrame || kind > kindEnd:
		return nil, fault.New(fault.Invalid, op, "message of kind %d for stream %x is out of place", kind, id)
	case s == nil: // sent before this end's kindEnd arrived
		Put(f)
	case kind == kindEnd:
		s.endLocked()
	case kind == kindCredit:
		s.credit = min(s.credit+n, maxWindow)
		s.changed.Broadcast()
	case !s.in.fits(cost(f)):
		return nil, fault.New(fault.Invalid, op, "stream %x sends beyond its credit", id)
	case !s.in.arrive(cost(f)):
		Put(f)
		s.dropLocked()
	default:
		s.frames = append(s.frames, f)
		s.changed.Broadcast()
	}
	return nil, nil
}

// pingedLocked applies the stream field of a ping.
func (l *Link) pingedLocked(field uint64) {
	switch number := field % pingEcho; {
	case field == pingAsk:
		notify.Wake(l.asked)
	case field == pingAnswer:
		l.rtt.CompareAndSwap(0, int64(min(time.Since(l.began), pingLate)))
	case field == pingSlow:
		l.load.peerSlow = time.Now()
	case field == pingMark|number:
		lane := &l.lanes[number%lanes]
		lane.unechoed = number
		notify.Wake(l.marked)
	case field == pingEcho|number:
		l.echoLocked(number)
	case field/pingHeld == 1:
		l.echoHeld = time.Duration(min(field%pingHeld, uint64(silence.Milliseconds()))) * time.Millisecond
	}
}

// cost returns the window bytes that a frame uses. No buffer is smaller than a cell.
func cost(f Frame) int { return max(len(*f), msgSize) }

// write sends one message. If it fails the link ends.
func (l *Link) write(id uint64, kind uint8, n int, frame []byte) error {
	return l.writeMarked(id, kind, n, frame, nil)
}

func appendHeader(b []byte, id uint64, kind uint8, n int) []byte {
	b = binary.BigEndian.AppendUint64(b, id)
	return binary.BigEndian.AppendUint32(b, uint32(kind)<<24|uint32(n))
}

// writeMarked is write followed by the mark that is due in a lane, unless that is nil.
func (l *Link) writeMarked(id uint64, kind uint8, n int, frame []byte, from *lane) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.out = append(appendHeader(l.out[:0], id, kind, n), frame...)
	if from != nil {
		if mark := l.takeMark(from); mark != 0 {
			l.out = appendHeader(l.out, pingMark|mark, kindPing, 0)
		}
	}
	if _, err := l.conn.Write(l.out); err != nil {
		_ = l.conn.Close()
		return errEnded
	}
	return nil
}

// Open starts a circuit's stream to the other end. Cancelling ctx ends it. Errors: Unavailable.
func (l *Link) Open(ctx context.Context) (Stream, error) {
	l.mu.Lock()
	if l.streams == nil {
		l.mu.Unlock()
		return nil, errEnded
	}
	l.last++
	s := l.addLocked(l.last)
	l.mu.Unlock()
	number := 0
	if Patient(ctx) {
		number = 1
	}
	if err := l.write(s.id, kindOpen, number, nil); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, s.close)
	return s, nil
}

func (l *Link) addLocked(id uint64) *linkStream {
	s := &linkStream{link: l, id: id, credit: window, in: inflow{backlog: l.backlog}, cancel: func() {}}
	s.changed.L = &l.mu
	l.streams[id] = s
	return s
}

func (l *Link) endAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		s.endLocked()
	}
	l.streams = nil
}

// linkStream is one end of a stream on a Link.
type linkStream struct {
	link    *Link
	id      uint64
	cancel  context.CancelFunc // cancels its handler
	patient bool               // see WithPatient

	changed  sync.Cond // signals changes of the fields below, which Link.mu guards
	frames   []Frame   // received and not yet read
	in       inflow
	activity activity
	credit   int // bytes that may be sent
	ended    bool
	dropped  bool // ended at this end; kindEnd is not sent yet
}

func (s *linkStream) Send(f Frame) error {
	defer Put(f)
	s.link.mu.Lock()
	for s.credit < cost(f) && !s.ended {
		s.changed.Wait()
	}
	s.credit -= cost(f)
	var granted *lane
	if !s.ended {
		granted = s.awaitTurnLocked(len(*f))
	}
	ended := s.ended
	s.link.mu.Unlock()
	if !ended {
		return s.link.writeMarked(s.id, kindFrame, len(*f), *f, granted)
	}
	if granted != nil { // other streams wait for the echo of its mark
		_ = s.link.writeMarked(0, kindPing, 0, nil, granted)
	}
	return errEnded
}

// Recv returns the next frame. Frames received before the stream ended are still delivered.
func (s *linkStream) Recv() (Frame, error) {
	s.link.mu.Lock()
	for len(s.frames) == 0 && !s.ended {
		s.changed.Wait()
	}
	if len(s.frames) == 0 {
		s.link.mu.Unlock()
		return nil, errEnded
	}
	f := s.frames[0]
	s.frames = slices.Delete(s.frames, 0, 1)
	back := s.in.take(cost(f), s.link.RTT())
	ended := s.ended
	s.link.mu.Unlock()
	if back > 0 && !ended {
		_ = s.link.write(s.id, kindCredit, back, nil) // on an error, a later Recv fails
	}
	return f, nil
}

// close ends the stream and notifies the other end.
func (s *linkStream) close() {
	s.link.mu.Lock()
	open := !s.ended || s.dropped
	s.dropLocked()
	s.dropped = false
	s.link.mu.Unlock()
	if open {
		_ = s.link.write(s.id, kindEnd, 0, nil) // an error ends the whole link
	}
}

// dropLocked ends the stream and discards its unread frames.
func (s *linkStream) dropLocked() {
	for _, f := range s.frames {
		Put(f)
	}
	s.frames, s.dropped = nil, true
	s.in.charge(0)
	if !s.ended {
		s.endLocked()
	}
}

func (s *linkStream) endLocked() {
	delete(s.link.streams, s.id)
	s.ended = true
	s.changed.Broadcast()
	s.cancel()
}
