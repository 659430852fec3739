package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// put stores a body and returns once a majority has it on disk.
type put func(ctx context.Context, body []byte) error

// load has so many clients store one body after the other. connect gives each its way to the servers.
func load(ctx context.Context, r run, clients int, connect func(client int) (put, func(), error),
	servers []*exec.Cmd) (result, error) {
	puts := make([]put, clients)
	for i := range puts {
		p, leave, err := connect(i)
		if err != nil {
			return result{}, fmt.Errorf("connect client %d: %w", i, err)
		}
		defer leave()
		if err := p(ctx, make([]byte, r.size)); err != nil { // the first one opens what the others use
			return result{}, err
		}
		puts[i] = p
	}
	before, err := spent(servers)
	if err != nil {
		return result{}, err
	}
	took := make([][]time.Duration, clients)
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for i := range clients {
		g.Go(func() error {
			body := make([]byte, r.size)
			for time.Since(began) < r.duration {
				rand.Read(body)
				at := time.Now()
				if err := puts[i](ctx, body); err != nil {
					return err
				}
				took[i] = append(took[i], time.Since(at))
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return result{}, err
	}
	all := slices.Concat(took...)
	seconds := time.Since(began).Seconds()
	after, err := spent(servers)
	if err != nil || len(all) == 0 {
		return result{}, fmt.Errorf("%d stores: %w", len(all), err)
	}
	slices.Sort(all)
	return result{clients: clients, perSecond: float64(len(all)) / seconds, p50: all[len(all)/2],
		p99: all[len(all)*99/100], processor: (after - before) / time.Duration(len(all))}, nil
}
