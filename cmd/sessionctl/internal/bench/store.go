package bench

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/client/loadgen"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// Store measures, for each number of clients, the rate of acknowledged stores of size bytes during per, and
// the processor time of one. ops lists the ops addresses of nodes in other processes.
func (r *Run) Store(ctx context.Context, clients []int, per time.Duration, size int,
	ops []string) (sessionapi.BenchStore, error) {
	doc := sessionapi.BenchStore{Cluster: r.Where, Size: size, Via: "circuits",
		Results: []sessionapi.BenchStoreRun{}}
	for _, n := range clients {
		stop := r.Waiting(fmt.Sprintf("storing with %d clients", n))
		got, err := loadgen.Stores(ctx,
			loadgen.Config{Cluster: r.Cluster, Dir: filepath.Join(r.Dir, fmt.Sprint(n)),
				Clients: n, Size: size, For: per,
				Spent: func(ctx context.Context) (time.Duration, error) { return processors(ctx, ops) }})
		stop()
		if err != nil {
			return doc, err
		}
		d := spread(got.Times)
		doc.Results = append(doc.Results, sessionapi.BenchStoreRun{
			Clients: n, Stores: len(got.Times), Seconds: got.Took.Seconds(),
			PerSecond: math.Round(float64(len(got.Times)) / got.Took.Seconds()), P50: ms(d.p50),
			P99: ms(d.p99), Processor: ms(got.Spent / time.Duration(max(len(got.Times), 1))),
		})
	}
	return doc, nil
}
