// Package scenario runs multi-device scenarios and checks that all devices of an account converge: linking,
// recovery, revocation, every shared change, concurrent changes, crashes and wrong clocks. The devices are
// real clients on a real cluster. sessionctl e2e and test/e2e run the same list.
//
//	for _, s := range scenario.All() {
//		r := scenario.Play(ctx, s, scenario.Config{Cluster: file, Dir: dir, Devices: 2})
//		...
//	}
//
// Each run creates its own accounts and leaves their data in the cluster to expire. It ends by waiting until the
// running devices of each account agree on everything. A change has arrived when
// the other device publishes an event for it. Its convergence time starts when the change is on the first
// device's disk.
package scenario

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/rig"
)

// Config configures a scenario run.
type Config struct {
	Cluster *directory.ClusterFile
	Dir     string // profiles are made here and removed again
	Devices int    // of the account, 2 or more
	Seed    uint64 // seeds the scenario's own randomness
	Logger  *slog.Logger
	Dial    func(ctx context.Context, addr string) (net.Conn, error) // of all devices; nil: TCP
	Pause   time.Duration                                            // before every change that is measured

	Contacts int // in the largest address book; 0: 20,000
	File     int // bytes of the largest file; 0: 25 MB

	// Account, if set, replaces rig.Create as the source of accounts. It returns the only device of an account without
	// contacts or messages, running with cfg, and the recovery phrase. The run stops the device.
	Account func(ctx context.Context, cfg client.Config, name string) (*rig.Device, string, error)
	// Rekeys is the number of generations that a group goes through before its first members are added.
	Rekeys int

	// Disturb, if set, injects a fault midway; the peer is the account or group under test. The repair function
	// that it returns is called once the devices have encountered the fault.
	Disturb Disturb
}

// Disturb injects a fault into the nodes of a peer's mailbox, and returns a function that repairs it.
type Disturb = func(ctx context.Context, peer ident.Peer) (repair func(context.Context) error, err error)

// Scenario is a sequence of user actions with a final check.
type Scenario struct {
	Name  string
	About string
	Heavy bool // it takes seconds even on an idle machine
	Fixed bool // it creates its own accounts and devices, and ignores Config.Devices

	play     func(*stage) error
	patience time.Duration // timeout; 0 means the default
}

// Result is the outcome of a run.
type Result struct {
	Name      string
	Devices   int
	Disturbed bool // a fault was injected
	Err       error
	Took      time.Duration
	Times     []time.Duration // of convergence, sorted; one for every change and device that had to see it
	Note      string          // details for the reader, such as a seed or a size
}

// Percentile returns a convergence time by nearest rank; 0 without any.
func (r *Result) Percentile(p float64) time.Duration {
	if len(r.Times) == 0 {
		return 0
	}
	return r.Times[max(0, int(math.Ceil(p*float64(len(r.Times))))-1)]
}

// patience is the default timeout of a run. No run is expected to take that long, even on a busy machine.
const patience = 5 * time.Minute

// Play runs s once.
func Play(ctx context.Context, s Scenario, cfg Config) Result {
	started := time.Now()
	r := Result{Name: s.Name, Devices: cfg.Devices}
	dir, err := os.MkdirTemp(cfg.Dir, "scenario-")
	if err != nil {
		r.Err = err
		return r
	}
	defer os.RemoveAll(dir)
	limit := max(s.patience, patience)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done after %s", limit))
	defer cancel()
	st := newStage(ctx, cfg, dir)
	err = s.play(st)
	if err == nil {
		err = st.mend()
	}
	if err == nil {
		err = st.converge()
	}
	r.Err = errors.Join(err, st.end())
	if cause := context.Cause(ctx); r.Err != nil && cause != nil && !errors.Is(r.Err, cause) {
		r.Err = fmt.Errorf("%w: %w", r.Err, cause)
	}
	slices.Sort(st.times)
	r.Times, r.Disturbed, r.Note, r.Took = st.times, st.disturbed, st.note, time.Since(started)
	return r
}

// All returns every scenario, in running order.
func All() []Scenario {
	return slices.Concat(linking, documents, usernames, conversations, messages, apart, clocks, trouble,
		large, files, groupPlays)
}

// Find returns the scenario with a name.
func Find(name string) (Scenario, bool) {
	all := All()
	i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })
	if i < 0 {
		return Scenario{}, false
	}
	return all[i], true
}
