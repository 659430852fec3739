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

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	respWindow = 1_024                     // RESP cells without CREDIT, per circuit
	maxAnswer  = envelope.MaxPage + 64<<10 // bytes of one answer
	padMin     = time.Minute               // minimum interval between DROP cells on a circuit with a subscription
	padMax     = 3 * time.Minute
)

// storageEnd is hop 4 of a circuit. Every request and every subscription has a goroutine, which ends with its
// stream or with the circuit.
type storageEnd struct {
	c   *circuit
	tag [onion.TagSize]byte

	large chan struct{} // full while a large answer waits for the client

	asm      onion.Reassembler // owned by the reader
	last     uint16            // highest stream number so far; owned by the reader
	personal bool              // it has had a subscription that is not to a group; guarded by mu
	led      []ident.MailboxID // mailboxes accessed on this circuit; guarded by mu
	resp     *credit

	pushLimit atomic.Int32 // see pushes.limit

	mu      sync.Mutex
	streams map[uint16]*inbound
	ended   bool           // no new work may start
	work    sync.WaitGroup // added to under mu, since the reader may outlive store
}

// inbound is a stream with a running request or subscription.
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
	// Work blocked on a client that does not read ends only after this returns and the stream closes.
	defer c.r.running.Go(e.end)
	defer c.cancel()
	forward <- e.handle
	for turn := 1; ; turn++ {
		pad := time.NewTimer(padMin + rand.N(padMax-padMin))
		select {
		case <-c.ctx.Done():
			pad.Stop()
			return
		case <-pad.C:
		}
		e.mu.Lock()
		pushes := e.subscriptions() > 0 && (e.personal || turn%onion.GroupSlowdown == 0)
		e.mu.Unlock()
		if !pushes { // padding is plausible only as a push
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

// handle processes one cell from the client. Returning false ends the circuit.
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

// message adds a cell to a request or subscription, and starts it once it is complete.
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
		e.personal = e.personal || m.Command == onion.Sub && !followsGroup(m.Body)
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

// admit returns Limited if m would exceed a limit of the circuit. mu is held.
func (e *storageEnd) admit(m onion.Received) *fault.Error {
	if len(e.streams) >= onion.MaxStreams {
		e.c.r.refusals.add(causeStreams)
		return fault.New(fault.Limited, "", "more than %d active streams", onion.MaxStreams)
	}
	most := e.c.r.params()
	if m.Command == onion.Sub && e.subscriptions() >= int(most.Subscriptions) {
		e.c.r.refusals.add(causeSubscriptions)
		return fault.New(fault.Limited, "", "more than %d subscriptions on a circuit", most.Subscriptions)
	}
	if box, ok := envelope.MailboxOf(m.Body); ok && !slices.Contains(e.led, box) {
		if len(e.led) >= int(most.Mailboxes) {
			e.c.r.refusals.add(causeMailboxes)
			return fault.New(fault.Limited, "", "more than %d mailboxes on a circuit", most.Mailboxes)
		}
		e.led = append(e.led, box)
	}
	return nil
}

// subscriptions returns the number of open subscriptions. mu is held.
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

// followsGroup reports whether a signed subscription is to a group's mailbox.
func followsGroup(signed []byte) bool {
	s, err := envelope.DecodeSigned(signed)
	if err != nil {
		return false
	}
	sub, err := envelope.DecodeSubscribe(s.Bytes)
	return err == nil && slices.ContainsFunc(sub.Namespaces, envelope.Namespace.IsGroup)
}

// answer executes a request and sends its response.
func (e *storageEnd) answer(ctx context.Context, m onion.Received) {
	began := time.Now()
	b := e.c.r.cfg.Storage.Do(ctx, e.tag, m.Body)
	// A replica that answers nothing is not slow, but broken. A large write waits for TCP's slow start between the replicas.
	if ctx.Err() == nil && len(m.Body) <= smallRequest {
		e.c.r.requests.add(time.Since(began))
	}
	if len(b) > smallAnswer {
		select {
		case e.large <- struct{}{}:
		default: // another large response is pending: drop this one, unless the request cannot be repeated
			if !envelope.Writes(m.Body) {
				b = nil
			}
			release := e.c.r.hold(e.c, len(b))
			select {
			case e.large <- struct{}{}:
				release()
				if b == nil {
					b = e.c.r.cfg.Storage.Do(ctx, e.tag, m.Body)
				}
			case <-ctx.Done():
				release()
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

// subscribe serves a subscription until it ends, and sends the reason to the client.
func (e *storageEnd) subscribe(ctx context.Context, s *inbound, m onion.Received) {
	var lost error // error of the link to the client, as opposed to the storage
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

// acknowledge releases the window of every push up to seq.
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

// cancelled confirms the end of a stream that the client cancelled. The client may then open another.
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

// send splits a message into cells, which may interleave with those of other streams. A started message is
// finished even if its stream has ended, because the client could not otherwise find the start of the next.
// Each cell costs one credit, unless credit is nil.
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
