package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/rig"
	"github.com/starling-swarm/starling/internal/retry"
)

// stage is the state of a run: the account under test, its devices, and the accounts it talks to.
type stage struct {
	ctx context.Context
	cfg Config
	dir string
	rng *rand.Rand

	devices []*device     // of the account
	all     []*rig.Device // of all accounts
	words   string        // the account's recovery phrase
	target  ident.Peer    // whose mailbox is disturbed; nil: that of the account
	made    int

	disturbed bool
	repair    func(context.Context) error
	repaired  chan error // result of the repair in progress

	mu    sync.Mutex
	times []time.Duration
	note  string
}

func newStage(ctx context.Context, cfg Config, dir string) *stage {
	return &stage{ctx: ctx, cfg: cfg, dir: dir, rng: rand.New(rand.NewPCG(cfg.Seed, 0))}
}

// end repairs any fault and stops all devices. The scenario may have stopped at any point.
func (s *stage) end() error {
	err := s.mend()
	for _, d := range s.all {
		err = errors.Join(err, d.Stop())
	}
	return err
}

// device is a device on a stage.
type device struct {
	*rigged
	stage *stage
}

// rigged gives the embedded field a name that does not hide the client's method Device.
type rigged = rig.Device

func (s *stage) config(label string) client.Config {
	s.made++
	return client.Config{Dir: filepath.Join(s.dir, fmt.Sprintf("%d-%s", s.made, label)),
		Cluster: s.cfg.Cluster, Label: label, Logger: s.cfg.Logger, Dial: s.cfg.Dial}
}

// enter runs an opened client.
func (s *stage) enter(c *client.Client, cfg client.Config) *device { return s.add(rig.Run(c, cfg)) }

func (s *stage) add(d *rig.Device) *device {
	s.all = append(s.all, d)
	return &device{rigged: d, stage: s}
}

// restart runs a stopped device, and waits until it is online.
func (d *device) restart() error {
	if err := d.Reopen(); err != nil {
		return err
	}
	d.Start()
	return d.WaitOnline(d.stage.ctx)
}

func (d *device) id() ident.AccountID { return d.Account().ID }

// person makes an account with one device.
func (s *stage) person(name string) (*device, string, error) {
	create := s.cfg.Account
	if create == nil {
		create = rig.Create
	}
	d, words, err := create(s.ctx, s.config(name), name)
	if err != nil {
		return nil, "", err
	}
	return s.add(d), words, nil
}

// family creates the account under test with the configured number of devices.
func (s *stage) family() error { return s.familyOf(s.cfg.Devices) }

func (s *stage) familyOf(n int) error {
	d, words, err := s.person("alice-1")
	if err != nil {
		return err
	}
	s.devices, s.words = []*device{d}, words
	for len(s.devices) < n {
		d, _, err := s.join(s.devices[0], fmt.Sprintf("alice-%d", len(s.devices)+1))
		if err != nil {
			return err
		}
		s.devices = append(s.devices, d)
	}
	return s.settle()
}

// join links a new device to the account of by, and returns it with the time at which by finished linking.
func (s *stage) join(by *device, label string) (*device, time.Time, error) {
	return s.joinAt(by, s.config(label))
}

// joinAt is join for a profile that may have been part of the account.
func (s *stage) joinAt(by *device, cfg client.Config) (*device, time.Time, error) {
	d, at, err := by.Link(s.ctx, cfg)
	if err != nil {
		return nil, at, err
	}
	return s.add(d), at, nil
}

// friend makes another account; both know each other.
func (s *stage) friend(name string) (*device, error) {
	f, _, err := s.person(name)
	if err != nil {
		return nil, err
	}
	if _, err := s.devices[0].AddContact(s.ctx, f.id(), ""); err != nil {
		return nil, fmt.Errorf("add %s: %w", name, err)
	}
	if _, err := f.AddContact(s.ctx, s.devices[0].id(), ""); err != nil {
		return nil, fmt.Errorf("%s adds the account: %w", name, err)
	}
	return f, s.settle()
}

// familyAndFriend creates the account under test and a friend. Most scenarios start with it.
func (s *stage) familyAndFriend() (*device, error) {
	if err := s.family(); err != nil {
		return nil, err
	}
	return s.friend("bob")
}

// settle returns once every running device of the account has pushed its changes and synced.
func (s *stage) settle() error {
	for _, step := range []func(*device) error{
		func(d *device) error { return d.FlushDocuments(s.ctx) },
		func(d *device) error { return d.SyncToHeads(s.ctx) },
	} {
		g := new(errgroup.Group)
		for _, d := range s.devices {
			if d.Running() {
				g.Go(func() error { return step(d) })
			}
		}
		if err := g.Wait(); err != nil {
			return fmt.Errorf("settle: %w", err)
		}
	}
	return nil
}

// stillness is how long devices may differ without any of them changing. It exceeds the first two intervals at which they
// compare their conversations.
const stillness = 90 * time.Second

// converge waits until the running devices of every account agree.
func (s *stage) converge() error { return rig.Converge(s.ctx, stillness, s.all, rig.Goal{}) }

// eventually repeats a check until it passes, and returns its last error after the time of stillness.
func (s *stage) eventually(check func() error) error {
	ctx, cancel := context.WithTimeout(s.ctx, stillness)
	defer cancel()
	for {
		err := check()
		if err == nil || retry.Sleep(ctx, breath) != nil {
			return err
		}
	}
}

// shows is a condition on the state that a device shows its user.
type shows func(*device) (bool, error)

// change calls do on the n-th device and waits until want holds on the account's other running devices.
func (s *stage) change(what string, n int, do func(*device) error, want shows) error {
	by := s.devices[n]
	var others []*device
	for _, d := range s.devices {
		if d != by && d.Running() {
			others = append(others, d)
		}
	}
	return s.watch(what, func() error { return do(by) }, want, others...)
}

// watch calls do and waits until want holds on each device in on. It requires that want holds on none
// beforehand, which proves that do caused the change.
func (s *stage) watch(what string, do func() error, want shows, on ...*device) error {
	if err := s.middle(); err != nil {
		return err
	}
	subs := make([]*client.Subscription, len(on))
	for i, d := range on {
		subs[i] = d.Events()
		defer subs[i].Close()
		if ok, err := want(d); err != nil || ok {
			return fmt.Errorf("%s: %s shows it before (%t), %w", what, d.Config.Label, ok, orNone(err))
		}
	}
	s.pause()
	if err := do(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	at := time.Now()
	g, ctx := errgroup.WithContext(s.ctx)
	for i, d := range on {
		g.Go(func() error {
			if err := d.until(ctx, subs[i], want); err != nil {
				return fmt.Errorf("%s: not on %s: %w", what, d.Config.Label, err)
			}
			s.took(time.Since(at))
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return s.startRepair()
}

// pause waits for Config.Pause, so that earlier activity can finish.
func (s *stage) pause() {
	if s.cfg.Pause > 0 {
		_ = retry.Sleep(s.ctx, s.cfg.Pause) // the next step reports the end of the context
	}
}

var errNone = errors.New("no error")

func orNone(err error) error {
	if err == nil {
		return errNone
	}
	return err
}

func (s *stage) took(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.times = append(s.times, d)
}

// until waits for an event after which want holds.
func (d *device) until(ctx context.Context, sub *client.Subscription, want shows) error {
	for {
		ok, err := want(d)
		if ok || err != nil {
			return err
		}
		if _, err := sub.Next(ctx); err != nil && !errors.Is(err, fault.Limited) {
			return err
		}
	}
}

// middle injects the configured fault, once per run.
func (s *stage) middle() (err error) {
	if s.cfg.Disturb == nil || s.disturbed || len(s.devices) == 0 {
		return nil
	}
	s.disturbed = true
	target := s.target
	if target == nil {
		target = s.devices[0].id()
	}
	s.repair, err = s.cfg.Disturb(s.ctx, target)
	if err != nil {
		return fmt.Errorf("disturb: %w", err)
	}
	return nil
}

// startRepair starts repairing the fault in the background.
func (s *stage) startRepair() error {
	if s.repair == nil {
		return nil
	}
	repair := s.repair
	s.repair, s.repaired = nil, make(chan error, 1)
	go func() { s.repaired <- repair(s.ctx) }()
	return nil
}

// mend returns once the fault is repaired.
func (s *stage) mend() error {
	_ = s.startRepair()
	if s.repaired == nil {
		return nil
	}
	err := <-s.repaired
	s.repaired = nil
	if err != nil {
		return fmt.Errorf("repair: %w", err)
	}
	return nil
}

// refused checks that err is of the expected kind.
func refused(what string, err error, kind fault.Kind) error {
	if !errors.Is(err, kind) {
		return fmt.Errorf("%s: got %v, want: %v", what, err, kind)
	}
	return nil
}

// check returns a formatted error unless ok.
func check(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
