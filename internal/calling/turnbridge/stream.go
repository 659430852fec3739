package turnbridge

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/notify"
)

const (
	// admitWithin is the time that a connection has to make an allocation.
	admitWithin = 10 * time.Second
	// maxQueued limits the send queue of a slow connection to a key frame and the speech beside it. Late media
	// is useless, so the oldest are dropped.
	maxQueued = 256
)

// A stream is a browser's TCP or TLS connection.
type stream struct {
	end context.CancelFunc
}

// ServeStream serves a connection until that, its allocation or ctx ends, and closes it. If conn has a method Admit,
// it is called once the connection has an allocation.
func (s *Server) ServeStream(ctx context.Context, conn net.Conn) {
	ctx, end := context.WithCancel(ctx)
	queue := make(chan []byte, maxQueued)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer end()
	workers.Go(func() {
		defer end()
		writeQueue(ctx, conn, queue)
	})
	workers.Go(func() {
		<-ctx.Done()
		_ = conn.SetDeadline(time.Now()) // closing TLS would wait for a stalled write
		_ = conn.Close()
	})
	from := path{pathID{addrPortOf(conn.RemoteAddr()), &stream{end}}, func(b []byte) { notify.Offer(queue, b) }}
	defer s.leave(from)
	_ = conn.SetDeadline(time.Time{}) // fails only on a closed connection
	late := time.AfterFunc(admitWithin, end)
	defer late.Stop()
	for in, buf := bufio.NewReader(conn), make([]byte, MaxMessage); ; {
		message, err := ReadMessage(in, buf)
		if err != nil {
			return
		}
		if s.handle(message, from) && late.Stop() {
			if limited, ok := conn.(interface{ Admit() }); ok { // see rpc.LimitStrangers
				limited.Admit()
			}
		}
	}
}

func (s *Server) leave(p path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.allocations[p.pathID]; a != nil {
		s.remove(a)
	}
}

func writeQueue(ctx context.Context, conn net.Conn, queue <-chan []byte) {
	for {
		select {
		case b := <-queue:
			if _, err := conn.Write(b); err != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// ErrNotTURN is returned for a stream that carries another protocol.
var ErrNotTURN = errors.New("the connection does not carry TURN")

// ReadMessage reads the next message of a stream into buf, which must hold MaxMessage bytes. Errors: ErrNotTURN, and
// those of r.
func ReadMessage(r io.Reader, buf []byte) ([]byte, error) {
	if _, err := io.ReadFull(r, buf[:channelHeader]); err != nil {
		return nil, err
	}
	size := padded(int(binary.BigEndian.Uint16(buf[2:])))
	if isChannelData(buf) {
		size += channelHeader
	} else {
		size += stunHeader
	}
	if buf[0] >= 0x80 || size > MaxMessage {
		return nil, ErrNotTURN
	}
	_, err := io.ReadFull(r, buf[channelHeader:size])
	return buf[:size], err
}

// Probe asks for an allocation without credentials, and returns nil if a TURN server answers. Errors: ErrNotTURN (an
// HTTP server answers), and those of conn.
func Probe(conn io.ReadWriter) error {
	// The line ends make an HTTP server answer at once.
	id := stun.NewTransactionIDSetter([stun.TransactionIDSize]byte([]byte("probe ..\r\n\r\n")))
	request := build(id, stun.NewType(stun.MethodAllocate, stun.ClassRequest),
		stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{protocolUDP, 0, 0, 0}})
	if _, err := conn.Write(request); err != nil {
		return err
	}
	answer, err := ReadMessage(conn, make([]byte, MaxMessage))
	if err == nil && !stun.IsMessage(answer) {
		return ErrNotTURN
	}
	return err
}
