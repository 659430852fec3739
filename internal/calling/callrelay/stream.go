package callrelay

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
)

// maxQueued is how many datagrams wait for a stream or for a line that is not open yet. Late audio is
// useless, so the oldest are dropped.
const maxQueued = 64

// A stream gives a TLS connection the semantics of a UDP socket: each Read returns one datagram, and Write
// never blocks. It keeps the slice that Write is given.
type stream struct {
	net.Conn
	in     *bufio.Reader
	out    chan []byte
	closed chan struct{}
	once   sync.Once
}

// newStream takes over conn. The stream's goroutine belongs to wg, and ends after Close.
func newStream(conn net.Conn, wg *sync.WaitGroup) *stream {
	s := &stream{Conn: conn, in: bufio.NewReader(conn), out: make(chan []byte, maxQueued),
		closed: make(chan struct{})}
	wg.Go(s.flush)
	return s
}

func (s *stream) Read(b []byte) (int, error) {
	var header [2]byte
	if _, err := io.ReadFull(s.in, header[:]); err != nil {
		return 0, err
	}
	size := int(binary.BigEndian.Uint16(header[:]))
	if size > min(len(b), callwire.MaxDatagram) {
		return 0, fault.New(fault.Invalid, "read call datagram", "%d bytes, want at most %d", size,
			callwire.MaxDatagram)
	}
	return io.ReadFull(s.in, b[:size])
}

func (s *stream) Write(b []byte) (int, error) {
	notify.Offer(s.out, b)
	return len(b), nil
}

// flush writes the queue. It closes the connection itself, because closing TLS can block.
func (s *stream) flush() {
	defer s.Conn.Close()
	var buf []byte
	for open := true; open; {
		buf = buf[:0]
		add := func(b []byte) { buf = append(binary.BigEndian.AppendUint16(buf, uint16(len(b))), b...) }
		select {
		case b := <-s.out:
			add(b)
		case <-s.closed:
			open = false
		}
		for range len(s.out) {
			select {
			case b := <-s.out:
				add(b)
			default:
			}
		}
		if _, err := s.Conn.Write(buf); err != nil {
			return
		}
	}
}

// Close gives the queued datagrams a moment to leave.
func (s *stream) Close() error {
	s.once.Do(func() {
		_ = s.SetDeadline(soon())
		close(s.closed)
	})
	return nil
}
