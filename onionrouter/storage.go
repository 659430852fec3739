package onionrouter

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/cellstream"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	respWindow = 1_024                     // RESP cells without CREDIT, per circuit
	maxAnswer  = envelope.MaxPage + 64<<10 // bytes of one answer
	padMin     = time.Minute               // between two DROP cells on a circuit with a subscription
	padMax     = 3 * time.Minute
)

// storageEnd is hop 4 of a circuit. Every request and every subscription has a goroutine, which ends with its
// stream or with the circuit.
type storageEnd struct {
	c   *circuit
	tag [onion.TagSize]byte

	large chan struct{} // full while a large answer waits for the client

	asm  onion.Reassembler // the reader's
	last uint16            // highest stream number so far; the reader's
	led  []ident.MailboxID // mailboxes that the circuit led to; under mu
	resp *credit

	pushLimit atomic.Int32 // see pushes.limit

	mu      sync.Mutex
	streams map[uint16]*inbound
	ended   bool           // no more work is begun
	work    sync.WaitGroup // begun under mu, since the reader may outlive store
}

// inbound is a stream with a request or a subscription at work.
type inbound struct {
	cancel context.CancelFunc
	window *pushes // nil for a request
}

// store serves a circuit as its storage node.
func (c *circuit) store(tag [onion.TagSize]byte, forward chan<- func(cellstream.Frame) bool) {
	if c.created(cellstream.Get(onion.CellSize), onion.StatusOK) != nil {
		return
	}
	e := &storageEnd{c: c, tag: tag, resp: newCredit(respWindow), streams: map[uint16]*inbound{},
		asm: onion.Reassembler{Class: c.hop.Class()}, large: make(chan struct{}, 1)}
	// Work that waits for a client that reads nothing ends once this has returned and the stream with it.
	defer c.r.running.Go(e.end)
	defer c.cancel()
	forward <- e.handle
	for {
		pad := time.NewTimer(padMin + rand.N(padMax-padMin))
		select {
		case <-c.ctx.Done():
			pad.Stop()
			return
		case <-pad.C:
		}
		e.mu.Lock()
		pushes := e.subscriptions() > 0
		e.mu.Unlock()
		if !pushes { // padding passes for a push, and for nothing else
			continue
		}
		c.r.running.Go(func() { // it may wait for the client
			if c.reply(onion.Payload{Command: onion.Drop}) != nil {
				c.cancel()
			}
		})
	}
}

// end stops the work and waits for it.
func (e *storageEnd) end() {
	e.c.cancel()
	e.mu.Lock()
	e.ended = true
	e.mu.Unlock()
	e.work.Wait()
}

// handle takes one cell from the client; false ends the circuit.
func (e *storageEnd) handle(f cellstream.Frame) bool {
	defer cellstream.Put(f)
	mine, err := e.c.hop.Forward(*f)
	if err != nil {
		return false
	}
	p, err := onion.DecodePayload(mine)
	if err != nil {
		return false
	}
	switch p.Command {
	case onion.Req, onion.Sub:
		return e.message(p)
	case onion.Ack:
		e.acknowledge(p.Stream, envelope.Seq(p.Number()))
	case onion.Credit:
		e.grant(p.Number())
	case onion.Ping:
		return e.c.reply(onion.U64(onion.Pong, 0, p.Number())) == nil
	case onion.Drop:
	case onion.End:
		e.mu.Lock()
		if s := e.streams[p.Stream]; s != nil {
			s.cancel()
		}
		e.mu.Unlock()
	default:
		return false
	}
	return true
}

// message takes a cell of a request or a subscription and starts work on it when it is whole.
func (e *storageEnd) message(p onion.Payload) bool {
	if p.Flags&onion.FlagStart != 0 {
		if p.Stream <= e.last {
			return false
		}
		e.last = p.Stream
	}
	m, done, err := e.asm.Add(p)
	if err != nil {
		return false
	}
	return !done || e.start(m)
}

func (e *storageEnd) start(m onion.Received) bool {
	ctx, cancel := context.WithCancel(e.c.ctx)
	s := &inbound{cancel: cancel}
	if m.Command == onion.Sub {
		s.window = &pushes{limit: &e.pushLimit, room: make(chan struct{}, 1)}
	}
	e.mu.Lock()
	refused := e.admit(m)
	if refused == nil && !e.ended {
		e.streams[m.Stream] = s
		e.work.Go(func() {
			defer cancel()
			defer e.forget(m.Stream)
			if m.Command == onion.Sub {
				e.subscribe(ctx, s, m)
			} else {
				e.answer(ctx, m)
			}
		})
		e.mu.Unlock()
		return true
	}
	e.mu.Unlock()
	cancel()
	return refused != nil && e.finish(m.Stream, refused) == nil
}

// admit says why a request or a subscription is more than the circuit may have; nil if it is not. mu is held.
func (e *storageEnd) admit(m onion.Received) *fault.Error {
	if len(e.streams) >= onion.MaxStreams {
		return fault.New(fault.Limited, "", "more than %d active streams", onion.MaxStreams)
	}
	most := e.c.r.params()
	if m.Command == onion.Sub && e.subscriptions() >= int(most.Subscriptions) {
		return fault.New(fault.Limited, "", "more than %d subscriptions on a circuit", most.Subscriptions)
	}
	if box, ok := envelope.MailboxOf(m.Body); ok && !slices.Contains(e.led, box) {
		if len(e.led) >= int(most.Mailboxes) {
			return fault.New(fault.Limited, "", "more than %d mailboxes on a circuit", most.Mailboxes)
		}
		e.led = append(e.led, box)
	}
	return nil
}

// subscriptions counts the open ones. mu is held.
func (e *storageEnd) subscriptions() (n int) {
	for _, s := range e.streams {
		if s.window != nil {
			n++
		}
	}
	return n
}

func (e *storageEnd) forget(stream uint16) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.streams, stream)
}

// answer carries out a request and sends what it gave.
func (e *storageEnd) answer(ctx context.Context, m onion.Received) {
	b := e.c.r.cfg.Storage.Do(ctx, e.tag, m.Body)
	if len(b) > smallAnswer {
		select {
		case e.large <- struct{}{}:
		default: // the client has another to take first: asking again afterwards changes nothing
			b = nil
			select {
			case e.large <- struct{}{}:
				b = e.c.r.cfg.Storage.Do(ctx, e.tag, m.Body)
			case <-ctx.Done():
				e.cancelled(m.Stream)
				return
			}
		}
		defer func() { <-e.large }()
		defer e.c.r.hold(e.c, len(b))()
	}
	if ctx.Err() != nil {
		e.cancelled(m.Stream)
		return
	}
	if len(b) == 0 || len(b) > maxAnswer {
		e.forget(m.Stream)
		f := fault.New(fault.Internal, "", "answer of %d bytes", len(b))
		e.c.r.cfg.Logger.Error("answer fits no size class", "err", f)
		_ = e.finish(m.Stream, f)
		return
	}
	for len(b) > 0 {
		n := min(len(b), onion.MaxMessage)
		if ctx.Err() != nil {
			e.cancelled(m.Stream)
			return
		}
		if n == len(b) {
			e.forget(m.Stream) // before the client can know that the stream is free
		}
		part, err := onion.NewMessage(e.c.hop.Class(), onion.Resp, m.Stream, b[:n])
		if n < len(b) {
			part.SetContinued()
		}
		if err != nil || e.send(&part, e.resp) != nil {
			return
		}
		b = b[n:]
	}
}

// subscribe serves a subscription until it ends, and says why.
func (e *storageEnd) subscribe(ctx context.Context, s *inbound, m onion.Received) {
	var lost error // of our own link: not the storage's
	err := e.c.r.cfg.Storage.Subscribe(ctx, e.tag, m.Body, func(seq envelope.Seq, env []byte) error {
		push := append(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(env)), uint64(seq)), env...)
		msg, err := onion.NewMessage(e.c.hop.Class(), onion.Push, m.Stream, push)
		if err != nil {
			return err
		}
		if err := s.window.acquire(ctx, sentPush{seq, msg.Left()}); err != nil {
			return err
		}
		lost = e.send(&msg, nil)
		return lost
	})
	if ctx.Err() != nil {
		e.cancelled(m.Stream)
		return
	}
	var f *fault.Error
	if !errors.As(err, &f) {
		if lost == nil {
			e.c.r.cfg.Logger.Error("subscription ended with an unclassified error", "err", err)
		}
		f = fault.New(fault.Unavailable, "", "subscription ended")
	}
	e.forget(m.Stream)
	_ = e.finish(m.Stream, f)
}

// acknowledge gives back credit for every push up to seq.
func (e *storageEnd) acknowledge(stream uint16, seq envelope.Seq) {
	e.mu.Lock()
	s := e.streams[stream]
	e.mu.Unlock()
	if s != nil && s.window != nil {
		s.window.acknowledge(seq)
	}
}

// grant applies a CREDIT. A new limit for pushes takes effect with the next ACK.
func (e *storageEnd) grant(n uint64) {
	if n&onion.CreditPushes != 0 {
		e.pushLimit.Store(int32(min(n&^onion.CreditPushes, onion.MaxPushCells)))
	} else {
		e.resp.add(int(min(n, respWindow)))
	}
}

// cancelled confirms that a stream ended as the client asked: from then on it may open another one.
func (e *storageEnd) cancelled(stream uint16) {
	if e.c.ctx.Err() == nil {
		e.forget(stream)
		_ = e.c.reply(onion.Payload{Command: onion.End, Stream: stream, Data: []byte{onion.EndDone}})
	}
}

// finish ends a stream with an error. Only its kind, numbers and detail leave the node.
func (e *storageEnd) finish(stream uint16, f *fault.Error) error {
	return e.c.reply(onion.Payload{Command: onion.End, Stream: stream, Data: append([]byte{onion.EndFault},
		envelope.EncodeFault(f)...)})
}

// send cuts a message into cells; those of other streams may go in between. A message that has begun is
// finished even if its stream has ended meanwhile: the client could not tell where the next one starts. Each
// cell costs one of credit; nil: none.
func (e *storageEnd) send(m *onion.Message, credit *credit) error {
	for m.Left() > 0 {
		if credit != nil {
			if err := credit.acquire(e.c.ctx); err != nil {
				return err
			}
		}
		if err := e.cell(m); err != nil {
			return err
		}
	}
	return nil
}

func (e *storageEnd) cell(m *onion.Message) error {
	c := e.c
	c.back.Lock()
	defer c.back.Unlock()
	f := c.cell()
	m.Next(c.hop.Own(*f))
	c.hop.SealOwn(*f)
	return c.send(f)
}
