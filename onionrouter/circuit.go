package onionrouter

import (
	"context"
	crand "crypto/rand"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	firstFrame = 10 * time.Second      // timeout for the first frame of a new stream
	failDelay  = 50 * time.Millisecond // upper bound of the random delay before a create is refused
)

// entry describes the origin of a circuit's stream.
type entry struct {
	client   bool        // on the client listener
	conn     string      // the client's connection, for the limits
	user     string      // see Config.UserOf
	admitted func() bool // see Config.Admit; may be nil
}

// circuit is one circuit at this node. Two goroutines serve it: the stream's handler, which owns all state and
// moves cells backward, and the reader, which moves them forward. Either stops both by cancelling ctx. The
// reader returns after the handler, whose return closes the stream.
type circuit struct {
	r      *Router
	prev   cellstream.Stream
	ctx    context.Context
	cancel context.CancelFunc
	hop    *onion.Hop

	admitted func() bool // as in entry

	back cellstream.Lock // ensures that cells are sent in the order in which they are sealed

	held    atomic.Int64 // bytes of large responses that the client has not read
	sending atomic.Int32 // state of the current Send to the client; see Router.endStalled
}

var errRefused = errors.New("refused")

// serve runs a circuit until it ends, and returns the status for its neighbour.
func (r *Router) serve(ctx context.Context, s cellstream.Stream, from entry) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &circuit{r: r, prev: s, ctx: ctx, cancel: cancel, back: cellstream.NewLock(),
		admitted: from.admitted}
	if !r.begin(c) {
		return errEnded
	}
	defer r.end(c)

	first := make(chan cellstream.Frame, 1)
	forward := make(chan func(cellstream.Frame) bool, 1)
	r.running.Go(func() {
		defer cancel()
		f, err := s.Recv()
		if err != nil {
			return
		}
		first <- f
		select {
		case handle := <-forward:
			c.read(handle)
		case <-ctx.Done():
		}
	})

	timer := time.NewTimer(firstFrame)
	defer timer.Stop()
	select {
	case f := <-first:
		if from.client {
			return c.guard(f, from, forward)
		}
		c.create(f, from, forward)
	case <-timer.C:
	case <-ctx.Done():
	}
	return errEnded
}

// guard is create for a client, which must be within its limits and find room.
func (c *circuit) guard(f cellstream.Frame, from entry, forward chan<- func(cellstream.Frame) bool) error {
	r := c.r
	place, err := r.enter(from)
	if err == nil {
		defer func() { r.limits.leave(place, err == nil && c.hop == nil, r.cfg.Now()) }()
		err = r.awaitRoom(c.ctx)
	}
	if err != nil {
		cellstream.Put(f)
		c.refuse(guardCause(err))
		return err
	}
	c.create(f, from, forward)
	return errEnded
}

// begin registers a circuit, and end unregisters it. begin returns false once the router has stopped.
func (r *Router) begin(c *circuit) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	r.running.Add(1)
	r.live[c] = struct{}{}
	return true
}

func (r *Router) end(c *circuit) {
	r.mu.Lock()
	delete(r.live, c)
	r.mu.Unlock()
	r.running.Done()
}

// read passes each frame to handle, which takes ownership of it, until Recv or handle fails.
func (c *circuit) read(handle func(cellstream.Frame) bool) {
	for {
		f, err := c.prev.Recv()
		if err != nil || !handle(f) {
			return
		}
	}
}

// create serves the circuit from its create packet to its end. Every kind of invalid packet ends it after a
// random delay from the same range.
func (c *circuit) create(f cellstream.Frame, from entry, forward chan<- func(cellstream.Frame) bool) {
	cr, err := c.open(*f, from)
	cellstream.Put(f)
	if err == nil {
		c.hop, err = cr.Accept(crand.Reader)
	}
	if err != nil {
		c.refuse(causeBadCreate)
		return
	}
	c.r.created.Add(1)
	life := time.AfterFunc(time.Duration(cr.Lifetime)*time.Second, c.cancel)
	defer life.Stop()
	switch {
	case cr.Hop == onion.Hops && c.r.cfg.Storage == nil,
		cr.Hop < onion.Hops && c.r.cfg.NoRelay:
		_ = c.created(cellstream.Get(onion.CellSize), onion.StatusRefused)
	case cr.Hop == onion.Hops:
		c.store(cr.Tag, forward)
	default:
		c.relay(cr, forward)
	}
}

// refuse counts a refused circuit and waits for a random delay before it ends.
func (c *circuit) refuse(cause string) {
	c.r.refused.Add(1)
	c.r.refusals.add(cause)
	select {
	case <-time.After(rand.N(failDelay)):
	case <-c.ctx.Done():
	}
}

// open validates and decrypts a create packet, and rejects replays.
func (c *circuit) open(frame []byte, from entry) (*onion.Create, error) {
	r := c.r
	tag := onion.ReplayTag(frame)
	if len(frame) != onion.CreateSize || r.replay.has(tag) {
		return nil, errRefused
	}
	select {
	case r.crypto <- struct{}{}:
		defer func() { <-r.crypto }()
	case <-c.ctx.Done():
		return nil, c.ctx.Err()
	}
	now := r.cfg.Now()
	for _, k := range r.keys.candidates(now, r.inUse(now)) {
		cr, err := onion.OpenCreate(k.key, r.cfg.Self, k.period, frame)
		if err != nil {
			continue
		}
		if from.client != (cr.Hop == 1) {
			return nil, errRefused
		}
		ok, err := r.replay.add(tag, cr.Bucket, now, r.isNeeded())
		if err != nil {
			r.cfg.Logger.Error("replay file cannot be written", "error", err)
		}
		if err != nil || !ok {
			return nil, errRefused
		}
		return cr, nil
	}
	return nil, errRefused
}

// created seals this hop's CREATED around the content of f and sends it back. It takes ownership of f.
func (c *circuit) created(f cellstream.Frame, status onion.Status) error {
	a := onion.Answer{Status: status, TimeMS: unixms.Of(c.r.cfg.Now())}
	_, a.Digest = c.r.cfg.Directory.Current()
	if err := c.hop.SealCreated(*f, a); err != nil {
		cellstream.Put(f)
		return err
	}
	return c.send(f)
}

// send sends a frame towards the client.
func (c *circuit) send(f cellstream.Frame) error {
	c.sending.Store(sendBegun)
	defer c.sending.Store(sendNone)
	return c.prev.Send(f)
}

// cell returns a frame for a cell of the circuit.
func (c *circuit) cell() cellstream.Frame { return cellstream.Get(c.hop.Class().CellSize()) }

// reply sends a payload of this hop to the client.
func (c *circuit) reply(p onion.Payload) error {
	c.back.Lock()
	defer c.back.Unlock()
	f := c.cell()
	p.Put(c.hop.Own(*f))
	c.hop.SealOwn(*f)
	return c.send(f)
}
