// Package wan measures what users wait for when every link has a delay. It runs five nodes and their clients
// on an in-memory network, and performs operations through package service, as commands and daemons do.
//
// Times are counted in one-way link delays. A request on an open circuit takes 8, a write 2 more for the
// majority, and a push 4. A new circuit takes 8, unless the request travels with it, and TCP and TLS to the guard 4.
// A row's floor is the sum of the steps that cannot overlap. Streams have TCP's slow start, which the floors leave out.
//
// "sessionctl bench wan" runs the scenarios on the real clock, so its figures include processor time. The
// package's test runs them in fake time, and fails if a figure misses its target.
package wan

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// Scenarios lists the scenarios in the order of the table.
var Scenarios = []Scenario{
	delivery,
	opening,
	commands,
	backlog,
	linking,
	devices,
	grouping,
	files,
	outage,
	vanishing,
	lines,
	idling,
	active,
}

// A Scenario measures some rows on a cluster of its own.
type Scenario struct {
	Name string
	Rows []Row
	// Play records at least one sample for each row.
	Play func(ctx context.Context, w *World) error
}

// A Row is one figure of the table.
type Row struct {
	Name     string
	What     string
	Samples  string  // the name under which its samples are recorded; "": Name
	Quantile float64 // of the samples; 0: the median
	Unit     string  // "": one-way link delays
	Floor    float64 // the best that the protocol allows; 0: unknown
	Wanted   float64 // the upper limit; 0: none
	AtLeast  bool    // Wanted is a lower limit
}

// Run plays the scenario and returns its rows. Errors: those of nodes and clients; ctx's.
func (s Scenario) Run(ctx context.Context, cfg Config) (rows []sessionapi.BenchWANRow, err error) {
	w, err := newWorld(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer w.close()
	if err := s.Play(ctx, w); err != nil {
		return nil, err
	}
	for _, r := range s.Rows {
		row, err := r.summarize(w.samples)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (r Row) summarize(all map[string][]float64) (sessionapi.BenchWANRow, error) {
	if r.Samples == "" {
		r.Samples = r.Name
	}
	if r.Quantile == 0 {
		r.Quantile = 0.5
	}
	if r.Unit == "" {
		r.Unit = "delays"
	}
	samples := slices.Sorted(slices.Values(all[r.Samples]))
	if len(samples) == 0 {
		return sessionapi.BenchWANRow{}, fmt.Errorf("row %s has no samples", r.Name)
	}
	at := func(i int) float64 { return math.Round(samples[i]*100) / 100 }
	got := at(int(math.Ceil(r.Quantile*float64(len(samples)))) - 1)
	return sessionapi.BenchWANRow{
		Name: r.Name, What: r.What, Unit: r.Unit, N: len(samples), Measured: got, Least: at(0),
		Most: at(len(samples) - 1), Floor: r.Floor, Wanted: r.Wanted, AtLeast: r.AtLeast,
		Met: r.Wanted == 0 || got == r.Wanted || got > r.Wanted == r.AtLeast,
	}, nil
}
