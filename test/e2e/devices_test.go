package e2e

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A scenario spends most of its time in deliberate delays, so the gate runs all of them in fake time.

// deviceScenarios returns the scenarios of sessionctl e2e that work with any number of devices.
func deviceScenarios() []scenario.Scenario {
	return slices.DeleteFunc(scenario.All(), func(s scenario.Scenario) bool { return s.Fixed })
}

func TestScenarios(t *testing.T) { playInFakeTime(t, deviceScenarios(), 3, nil) }

func TestScenariosOnSockets(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := swarmtest.Start(t, node.EmbeddedConfig{Nodes: nodes, NoOps: true})
	report(t, play(t, deviceScenarios(), together, scenario.Config{Cluster: c.ClusterFile(), Devices: 2}, nil, nil))
}

// TestGroupScenarios plays what people do in groups: each play has six devices of its own.
func TestGroupScenarios(t *testing.T) {
	fixed := slices.DeleteFunc(scenario.All(), func(s scenario.Scenario) bool { return !s.Fixed })
	playInFakeTime(t, fixed, 2, nil)
}

// TestGroupScenariosWhileLeadersDie breaks what the group's mailbox rests on in the middle: its leader dies,
// or is cut off.
func TestGroupScenariosWhileLeadersDie(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	all := testenv.Sample(find(t, "group-two-admins", "group-talk", "group-kill-in-rekey", "group-public"), 4)
	t.Run("dies", func(t *testing.T) { playInFakeTime(t, all, 2, scenario.KillLeader) })
	t.Run("is cut off", func(t *testing.T) { playInFakeTime(t, all, 2, scenario.CutLeader) })
}

// TestScenariosWhileLeadersDie kills the node that leads the account's swarm in the middle, and moves its
// leadership.
func TestScenariosWhileLeadersDie(t *testing.T) {
	testenv.Extended(t)
	all := find(t, "link-by-code", "link-by-phrase", "restore-and-return", "revoke", "petname", "read", "both-offline",
		"kill-in-push", "file")
	playInFakeTime(t, testenv.Sample(all, 3), 2, scenario.KillLeader)
}

func find(t *testing.T, names ...string) (all []scenario.Scenario) {
	t.Helper()
	for _, name := range names {
		s, ok := scenario.Find(name)
		if !ok {
			t.Fatalf("no scenario is called %s", name)
		}
		all = append(all, s)
	}
	return all
}

// together is how many scenarios are under way at a time on a cluster that none of them disturbs.
const together = 6

// computing is held by the one play in fake time that is at work. These never wait, and several of them
// would leave no processor to the stories in real time, whose nodes cost time for as long as they run.
var computing sync.Mutex

// playInFakeTime plays scenarios, some of them with old accounts. If disturb is nil, they are not about nodes: a seeded
// sample runs on five nodes, and the others on one.
func playInFakeTime(t *testing.T, all []scenario.Scenario, devices int,
	disturb func(*node.Embedded) scenario.Disturb) {
	testenv.Slow(t)
	t.Parallel()
	random := testenv.Rand(t)
	old, onFiveNodes := pick(random, all, 16), pick(random, all, 8)
	bySize := map[int][]scenario.Scenario{}
	for _, s := range all {
		size := 1
		if disturb != nil || includes(onFiveNodes, s) {
			t.Logf("%s runs on %d nodes", s.Name, nodes)
			size = nodes
		}
		bySize[size] = append(bySize[size], s)
	}
	for _, size := range slices.Sorted(maps.Keys(bySize)) {
		some := bySize[size]
		var results []scenario.Result
		swarmtest.SerialBubble(t, node.EmbeddedConfig{Nodes: size}, func(t *testing.T, w *swarmtest.World) {
			computing.Lock() // the clock stands still meanwhile
			defer computing.Unlock()
			// One node asks for the default proof of work for a username, which takes seconds of a processor.
			if err := w.SetLimit(t.Context(), "name-stamp-bits", 8); err != nil {
				t.Fatal(err)
			}
			accounts := newPool(t, w, among(some, old))
			w.Net.Shape(memnet.Quality{Delay: 2 * time.Millisecond}, "devices") // so that what follows is later
			cfg := scenario.Config{Cluster: w.ClusterFile(), Dial: w.Dialer("devices"), Devices: devices}
			atOnce := together
			if disturb != nil {
				cfg.Disturb, atOnce = disturb(w.Embedded), 1
			}
			results = play(t, some, atOnce, cfg, old, accounts)
		})
		report(t, results)
	}
}

// pick returns a random sample of the scenarios: half of them in a long run, and otherwise one in n, which is even.
func pick(random *rand.Rand, all []scenario.Scenario, n int) []scenario.Scenario {
	shuffled := slices.Clone(all)
	random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	return testenv.Sample(shuffled[:len(shuffled)/2], n/2)
}

// among returns the scenarios of all that are also in chosen.
func among(all, chosen []scenario.Scenario) []scenario.Scenario {
	return slices.DeleteFunc(slices.Clone(all), func(s scenario.Scenario) bool { return !includes(chosen, s) })
}

func includes(all []scenario.Scenario, s scenario.Scenario) bool {
	return slices.ContainsFunc(all, func(o scenario.Scenario) bool { return o.Name == s.Name })
}

// play plays so many scenarios at a time, the heavy ones first. Those in old take their accounts from the pool.
func play(t *testing.T, all []scenario.Scenario, atOnce int, cfg scenario.Config, old []scenario.Scenario,
	accounts pool) []scenario.Result {
	cfg.Dir, cfg.Seed, cfg.Contacts = t.TempDir(), testenv.Seed(), 500
	if cfg.Disturb == nil {
		cfg.File = 1 << 20
	}
	results, places := make([]scenario.Result, len(all)), make(chan struct{}, atOnce)
	var playing sync.WaitGroup
	for _, heavy := range []bool{true, false} {
		for i, s := range all {
			if s.Heavy != heavy {
				continue
			}
			cfg := cfg
			if includes(old, s) {
				t.Logf("%s starts with old accounts", s.Name)
				cfg.Account = accounts.take
				cfg.Rekeys = oldWeeks
			}
			places <- struct{}{}
			playing.Go(func() {
				defer func() { <-places }()
				results[i] = scenario.Play(t.Context(), s, cfg)
			})
		}
	}
	playing.Wait()
	return results
}

func report(t *testing.T, results []scenario.Result) {
	for _, r := range results {
		t.Run(r.Name, func(t *testing.T) {
			if r.Err != nil {
				t.Error(r.Err)
			}
			t.Logf("took %s; %d changes converged, p50 %s, p95 %s %s", r.Took.Round(time.Millisecond), len(r.Times),
				r.Percentile(0.5).Round(time.Millisecond), r.Percentile(0.95).Round(time.Millisecond), r.Note)
		})
	}
}
