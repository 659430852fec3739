package wan

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/retry"
)

// A ring is a set of users with daemons, each of whom writes to the next.
type ring struct {
	*World
	users []*User
	turn  int
	// capacity is the rate, in messages a second, that would fill the busiest line. It is extrapolated from the usual one.
	capacity float64
}

// A text is a message that a ring has sent.
type text struct {
	id   ident.MessageID
	to   *User
	sent time.Time
}

// usualRate returns the messages a second that fill about half of the busiest line.
func (c *ring) usualRate() float64 { return 3 * c.NodeMbit }

// gather starts a ring whose circuits are open, limits the nodes' lines, and measures the capacity.
func (w *World) gather(ctx context.Context) (*ring, error) {
	c := &ring{World: w, users: make([]*User, w.Users)}
	err := c.each(func(i int) (err error) {
		c.users[i], err = w.Init(ctx, "user-"+strconv.Itoa(i))
		if err != nil {
			return err
		}
		return c.users[i].Start(ctx)
	})
	if err != nil {
		return nil, err
	}
	if err := c.each(func(i int) error { return befriend(ctx, c.user(i), c.user(i+1)) }); err != nil {
		return nil, err
	}
	const warmUp = 10 * time.Second
	first, err := c.write(ctx, float64(2*w.Users)/warmUp.Seconds(), warmUp)
	if err != nil {
		return nil, err
	}
	if _, err := latencies(ctx, first); err != nil {
		return nil, err
	}
	if err := retry.Sleep(ctx, warmUp); err != nil { // for the circuits that confirm those messages
		return nil, err
	}
	for i := range nodes {
		w.Net.Shape(memnet.Quality{Delay: w.Delay, Rate: int(w.NodeMbit * memnet.Mbit), Queue: w.NodeQueue}, NodeHost(i))
	}
	return c, c.measureCapacity(ctx)
}

func (c *ring) user(i int) *User { return c.users[i%len(c.users)] }

// each calls f with the index of every user, several at a time.
func (c *ring) each(f func(int) error) error {
	var calls errgroup.Group
	calls.SetLimit(16)
	for i := range c.users {
		calls.Go(func() error { return f(i) })
	}
	return calls.Wait()
}

func befriend(ctx context.Context, a, b *User) error {
	if _, err := a.Client.AddContact(ctx, b.ID, ""); err != nil {
		return err
	}
	_, err := b.Client.AddContact(ctx, a.ID, "")
	return err
}

func (c *ring) measureCapacity(ctx context.Context) error {
	const sample = 20 * time.Second
	if _, err := c.write(ctx, c.usualRate(), sample/2); err != nil { // receipts and confirmations lag behind
		return err
	}
	before := c.traffic()
	if _, err := c.write(ctx, c.usualRate(), sample); err != nil {
		return err
	}
	var busiest int64
	for i, after := range c.traffic() {
		busiest = max(busiest, after-before[i])
	}
	c.capacity = c.usualRate() * c.NodeMbit * memnet.Mbit * sample.Seconds() / float64(busiest)
	c.Record("capacity", c.capacity)
	return nil
}

// traffic returns the bytes that each direction of each node's line has carried.
func (c *ring) traffic() (all []int64) {
	for i := range nodes {
		sent, received := c.Net.Host(NodeHost(i)).Traffic()
		all = append(all, sent, received)
	}
	return all
}

// write queues rate messages a second for a time, whether or not earlier ones arrive.
func (c *ring) write(ctx context.Context, rate float64, d time.Duration) (all []text, err error) {
	began, count := time.Now(), int(math.Ceil(rate*d.Seconds()))
	for i := range count {
		from, to, now := c.user(c.turn), c.user(c.turn+1), time.Now()
		c.turn++
		m, err := from.Client.Send(ctx, to.ID, client.Outgoing{Text: "hello"})
		if err != nil {
			return nil, err
		}
		all = append(all, text{m.ID, to, now})
		next := began.Add(d * time.Duration(i+1) / time.Duration(count))
		if err := retry.Sleep(ctx, time.Until(next)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// latencies waits for all texts, and returns how long each took.
func latencies(ctx context.Context, all []text) (took []time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for i, t := range all {
		at, err := t.to.Arrived.Await(ctx, t.id)
		if err != nil {
			return nil, fmt.Errorf("wait for message %d of %d: %w", i+1, len(all), err)
		}
		took = append(took, at.Sub(t.sent))
	}
	return took, nil
}
