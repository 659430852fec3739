package wan

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/retry"
)

// Overloads lists the scenarios in which users ask more of the nodes' lines than they carry. They need Config.Users and
// Config.NodeMbit.
var Overloads = []Scenario{burst, sustained, restart, videos}

// prompt is the latency of a text that has not been part of a backlog.
const prompt = 3 * time.Second

var burst = Scenario{
	Name: "burst",
	Rows: []Row{
		{Name: "capacity", What: "capacity", Unit: "messages/s"},
		{Name: "backlog", What: "backlog after 10 s at 2.5 times capacity", Unit: "s", Quantile: 1, Wanted: 60},
	},
	Play: withRing(func(ctx context.Context, c *ring) error {
		during, err := c.write(ctx, 2.5*c.capacity, 10*time.Second)
		if err != nil {
			return err
		}
		ended := time.Now()
		after, err := c.write(ctx, c.usualRate(), 70*time.Second)
		if err != nil {
			return err
		}
		all := slices.Concat(during, after)
		took, err := latencies(ctx, all)
		for i, d := range took {
			if i < len(during) || d > prompt {
				c.Record("backlog", max(all[i].sent.Add(d).Sub(ended), 0).Seconds())
			}
		}
		return err
	}),
}

var sustained = Scenario{
	Name: "sustained",
	Rows: []Row{
		{Name: "goodput", What: "delivered in 2 min at 3 times capacity", Unit: "% of capacity", Wanted: 70, AtLeast: true},
		{Name: "led", What: "all swarms have a leader", Unit: "% of that time", Wanted: 100, AtLeast: true},
	},
	Play: withRing(func(ctx context.Context, c *ring) error {
		const lasts = 2 * time.Minute
		ends := time.Now().Add(lasts)
		var watching sync.WaitGroup
		watching.Go(func() { c.Record("led", c.watchLeaders(ctx, ends)) })
		all, err := c.write(ctx, 3*c.capacity, lasts)
		watching.Wait()
		if err != nil {
			return err
		}
		took, err := latencies(ctx, all)
		delivered := 0.0
		for i, d := range took {
			if all[i].sent.Add(d).Before(ends) {
				delivered++
			}
		}
		c.Record("goodput", 100*delivered/lasts.Seconds()/c.capacity)
		return err
	}),
}

// watchLeaders returns the percentage of the time from now on in which no swarm has lost its leader.
func (c *ring) watchLeaders(ctx context.Context, until time.Time) float64 {
	swarms, samples, led := c.Cluster.Leaders(), 1.0, 1.0
	for time.Now().Before(until) && retry.Sleep(ctx, 100*time.Millisecond) == nil {
		samples++
		if c.Cluster.Leaders() >= swarms {
			led++
		}
	}
	return 100 * led / samples
}

var restart = Scenario{
	Name: "restart",
	Rows: []Row{{Name: "restart", What: "all devices receive after all nodes restart", Unit: "s", Quantile: 1, Wanted: 90}},
	Play: withRing(func(ctx context.Context, c *ring) error {
		for i := range nodes {
			if err := c.Cluster.Crash(i); err != nil {
				return err
			}
		}
		const down = 5 * time.Second
		all, err := c.write(ctx, float64(len(c.users))/down.Seconds(), down)
		if err != nil {
			return err
		}
		began := time.Now()
		var starting errgroup.Group
		for i := range nodes {
			starting.Go(func() error { return c.Cluster.Restart(ctx, i) })
		}
		if err := starting.Wait(); err != nil {
			return err
		}
		took, err := latencies(ctx, all)
		for i, d := range took {
			c.Record("restart", all[i].sent.Add(d).Sub(began).Seconds())
		}
		return err
	}),
}

const (
	videoSenders = 5
	videoBytes   = 20_000_000
)

var videos = Scenario{
	Name: "videos",
	Rows: []Row{
		{Name: "text_p95", What: "text beside five videos of 20 MB, 95th percentile", Unit: "s", Quantile: 0.95,
			Wanted: prompt.Seconds()},
		{Name: "video_rate", What: "those uploads in their first 4 min", Unit: "kB/s"},
	},
	Play: withRing(func(ctx context.Context, c *ring) error {
		senders := c.users[:videoSenders]
		c.users = c.users[videoSenders:]
		if err := befriend(ctx, c.user(len(c.users)-1), c.user(0)); err != nil { // closes the ring
			return err
		}
		uploading, stop := context.WithCancel(ctx)
		var uploads errgroup.Group
		for i, u := range senders {
			uploads.Go(func() error {
				_, _, err := c.upload(uploading, u, senders[(i+1)%len(senders)], videoBytes)
				if uploading.Err() != nil {
					return nil
				}
				return err
			})
		}
		const lasts = 4 * time.Minute
		before := c.sentBy(senders)
		all, err := c.write(ctx, c.usualRate(), lasts)
		c.Record("video_rate", float64(c.sentBy(senders)-before)/1000/lasts.Seconds())
		took, lost := latencies(ctx, all)
		for _, d := range took {
			c.Record("text_p95", d.Seconds())
		}
		stop()
		return errors.Join(err, lost, uploads.Wait())
	}),
}

func (c *ring) sentBy(users []*User) (total int64) {
	for _, u := range users {
		sent, _ := c.Net.Host(u.Name).Traffic()
		total += sent
	}
	return total
}

func withRing(play func(context.Context, *ring) error) func(context.Context, *World) error {
	return func(ctx context.Context, w *World) error {
		c, err := w.gather(ctx)
		if err != nil {
			return err
		}
		return play(ctx, c)
	}
}
