package wan

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var (
	delay    = flag.Duration("delay", 40*time.Millisecond, "of every link, one way")
	mbit     = flag.Float64("mbit", 0, "rate of clients' lines")
	loss     = flag.Float64("loss", 0, "share of segments lost on clients' lines")
	users    = flag.Int("users", 100, "of the overload scenarios")
	nodeMbit = flag.Float64("node-mbit", 2, "rate of the nodes' lines in the overload scenarios")
	queue    = flag.Duration("queue", 150*time.Millisecond, "buffer of those lines; 0: unlimited")
	debug    = flag.Bool("debug", false, "print the logs of nodes and clients")
)

// onTCP has the figures of real processes on Linux's TCP, in network namespaces whose packets are delayed by 55 ms: medians of
// one to three samples, and of seven for a link. They depend on slow start, and the network in memory must agree with them, so
// that it cannot hide a loss of speed by being kinder.
var onTCP = map[string]float64{
	"init": 66, "send_known": 28, "link": 93, "group": 74, "photo_up": 64, "photo_down": 31, "file_up": 85, "file_down": 42,
}

const (
	agreement = 0.2
	// pathSpread is the share by which such a row may exceed its target. Its median is of a few random paths, which differ in
	// how many links they share and whether they end at leaders.
	pathSpread = 0.15
)

// With -v, this prints the table in fake time.
func TestScenariosMeetTheirTargets(t *testing.T) {
	testenv.Extended(t)
	meetTargets(t, Scenarios)
}

func TestOverloadsMeetTheirTargets(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	meetTargets(t, Overloads)
}

func TestClusterRecoversFromABurst(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	meetTargets(t, []Scenario{burst})
}

func meetTargets(t *testing.T, all []Scenario) {
	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				cfg := Config{Delay: *delay, Mbit: *mbit, Loss: *loss, Seed: testenv.Seed(), Dir: t.TempDir(),
					Users: *users, NodeMbit: *nodeMbit, NodeQueue: *queue}
				if *debug {
					cfg.Logger = slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelDebug}))
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
				defer cancel()
				rows, err := s.Run(ctx, cfg)
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range rows {
					t.Logf("%s: %g %s (%g to %g)", r.Name, r.Measured, r.Unit, r.Least, r.Most)
					if tcp, ok := onTCP[r.Name]; ok && cfg.Mbit == 0 && cfg.Loss == 0 {
						if r.Measured < tcp*(1-agreement) {
							t.Errorf("%s: got %g %s, but %g on real TCP", r.What, r.Measured, r.Unit, tcp)
						}
						r.Met = r.Measured <= r.Wanted*(1+pathSpread)
					}
					if !r.Met {
						t.Errorf("%s: got %g %s, want %g", r.What, r.Measured, r.Unit, r.Wanted)
					}
					if !r.AtLeast && r.Least < r.Floor {
						t.Errorf("%s: got %g %s, below the floor of %g", r.What, r.Least, r.Unit, r.Floor)
					}
				}
			})
		})
	}
}

func TestRowSummarizesItsSamples(t *testing.T) {
	samples := map[string][]float64{"a": {5, 1, 4, 2, 3}}
	for _, tt := range []struct {
		row      Row
		measured float64
		met      bool
	}{
		{Row{Name: "a"}, 3, true},
		{Row{Name: "a", Wanted: 3}, 3, true},
		{Row{Name: "b", Samples: "a", Quantile: 0.9, Wanted: 4}, 5, false},
		{Row{Name: "a", Wanted: 2, AtLeast: true}, 3, true},
		{Row{Name: "a", Wanted: 4, AtLeast: true}, 3, false},
	} {
		got, err := tt.row.summarize(samples)
		if err != nil || got.Measured != tt.measured || got.Met != tt.met {
			t.Errorf("%+v: got %+v, %v, want %g, met %t", tt.row, got, err, tt.measured, tt.met)
		}
	}
	if _, err := (Row{Name: "b"}).summarize(samples); err == nil {
		t.Error("a row without samples: got no error")
	}
}
