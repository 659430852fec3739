package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/private"
)

// play plays a story of groups in a bubble of fake time, beside those of other tests. It shortens no delay,
// and needs no node: the mailboxes are those of the state machine that nodes run.
func play(t *testing.T, story func(t *testing.T, m *clustertest.Mailboxes)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { story(t, clustertest.New()) })
}

// patient bounds every wait, in fake time; nothing is expected to take that long.
func patient(t testing.TB) context.Context {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(stop)
	return ctx
}

func ok(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// device is the only device of an account that has nothing but groups: the packages below this one, joined as
// package client joins them.
type device struct {
	*Groups
	cfg     *config
	profile *profile.Profile
	inbox   *inbox.Inbox
	jobs    *jobs.Runner
	outbox  *outbox.Outbox
	facts   facts
	stop    func()
	killed  bool
}

// config is what a device is made of. What a test changes counts when the device is opened.
type config struct {
	dir       string
	mailboxes *clustertest.Mailboxes
	pace      core.Tunables
	root      *account.Root                   // set by createWith
	wrap      func(core.Network) core.Network // nil: nothing stands between the device and the mailboxes
	late      time.Duration                   // by which the groups start after the other loops
}

// reached is the mailboxes as core.Network.
type reached struct{ *clustertest.Mailboxes }

func (reached) Status() circuit.Status { return circuit.Status{Connected: true} }

func configure(t testing.TB, m *clustertest.Mailboxes) *config {
	t.Helper()
	return &config{dir: t.TempDir(), mailboxes: m, pace: core.DefaultTunables}
}

// core returns a Core whose hooks do nothing until a device is wired.
func (cfg *config) core(p *profile.Profile, id ident.AccountID, keys *core.Keyring) (*core.Core, error) {
	k, err := p.NewCore(core.Config{Cluster: cfg.mailboxes.ClusterFile(), Account: id, Keys: keys,
		Label: "device", Tunables: &cfg.pace, Network: func(core.NetworkConfig) (core.Network, error) {
			if cfg.wrap == nil {
				return reached{cfg.mailboxes}, nil
			}
			return cfg.wrap(reached{cfg.mailboxes}), nil
		}})
	if err != nil {
		return nil, err
	}
	k.Hooks = core.Hooks{Kick: func(ident.PeerKey) {}, Render: func(*store.Tx, []core.Event) func() { return func() {} }}
	return k, nil
}

// create makes an account and runs its device.
func create(t testing.TB, m *clustertest.Mailboxes) *device {
	t.Helper()
	return createWith(t, configure(t, m))
}

func createWith(t testing.TB, cfg *config) *device {
	t.Helper()
	p, err := profile.Make(cfg.dir, "")
	ok(t, "make profile", err)
	entropy, err := private.Draw(rand.Reader)
	ok(t, "draw", err)
	root := account.NewRoot(entropy)
	cfg.root = root
	k, err := cfg.core(p, root.ID(), nil)
	ok(t, "make core", err)
	state, err := account.Create(rand.Reader, root, k.Cluster.ID, k.Label, k.Net.Now(), nil)
	ok(t, "create account", err)
	ok(t, "equip", k.SetKeys(state))
	ok(t, "publish account", publish(patient(t), k))
	ok(t, "finish profile", k.Update(func(tx *store.Tx, _ *core.Effects) error {
		k.Keys.Read(func(s *account.State) { core.MetaCursor.Advance(tx, uint64(s.FirstSeq())) })
		return tx.Err()
	}))
	ok(t, "close profile", p.Close())
	return cfg.open(t)
}

// publish stores the certificate of a new account, and the records that others write to it with.
func publish(ctx context.Context, k *core.Core) error {
	var p *account.Pending
	k.Keys.Read(func(s *account.State) { p, _ = s.Pending() })
	if put, ok := p.Change.Request.Ops[0].(envelope.Store); ok {
		k.Admit(k.Mailbox, &put)
		p.Change.Request.Ops[0] = put
	}
	return k.Begin(ctx, p.Change, p.Signer)
}

// open runs the device of a profile, and ends it with the test.
func (cfg *config) open(t testing.TB) *device {
	t.Helper()
	p, err := profile.Open(cfg.dir, "")
	ok(t, "open profile", err)
	keys, err := core.LoadKeyring(p.Secrets)
	ok(t, "load keys", err)
	k, err := cfg.core(p, keys.Account(), keys)
	ok(t, "make core", err)
	d := &device{cfg: cfg, profile: p}
	known := people.New(k)
	rows := conv.New(k, known)
	d.inbox = inbox.New(k, known, rows)
	d.outbox = outbox.New(k, known, rows, d.inbox)
	d.Groups = New(k, known, rows, d.inbox, d.outbox)
	d.jobs = k.NewRunner(d.jobTable(rows))
	d.wire(rows)
	ctx, cancel := context.WithCancel(t.Context())
	g, ctx := errgroup.WithContext(ctx)
	k.Advance()
	for _, loop := range []func(context.Context) error{k.Net.Run, d.inbox.Run, d.outbox.Run} {
		g.Go(func() error { return loop(ctx) })
	}
	late := cfg.late
	g.Go(func() error {
		time.Sleep(late)
		g.Go(func() error { return d.jobs.Run(ctx) })
		return d.Groups.Run(ctx)
	})
	d.stop = sync.OnceFunc(func() {
		cancel()
		if err := g.Wait(); !errors.Is(err, context.Canceled) && !d.killed {
			t.Errorf("run: %v", err)
		}
		k.Link.Reset()
		ok(t, "close profile", p.Close())
	})
	t.Cleanup(d.stop)
	return d
}

// kill ends a device as kill -9 would: whatever it still does is not written.
func (d *device) kill() {
	d.profile.SetHook(func(string) error { return errors.New("killed") })
	d.killed = true
	d.stop()
}

// reopen ends a device and starts it again from its disk.
func (d *device) reopen(t testing.TB) *device {
	t.Helper()
	d.stop()
	return d.cfg.open(t)
}

func (d *device) id() ident.AccountID { return d.core.Me }

// approve makes an account a contact.
func (d *device) approve(t testing.TB, id ident.AccountID) {
	t.Helper()
	ok(t, "read certificates", d.people.Fetch(patient(t), id, 0))
	d.know(t, id, func(tx *store.Tx, p *people.Person) error {
		_, err := d.people.Approve(tx, p, d.core.NowMS())
		return err
	})
}

// call notes what an account is called.
func (d *device) call(t testing.TB, id ident.AccountID, name string) {
	t.Helper()
	d.know(t, id, func(_ *store.Tx, p *people.Person) error {
		p.Name = name
		return nil
	})
}

// know changes what is known of an account.
func (d *device) know(t testing.TB, id ident.AccountID, change func(*store.Tx, *people.Person) error) {
	t.Helper()
	ok(t, "note", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		p, err := d.people.Get(tx, id)
		if err == nil {
			err = change(tx, &p)
		}
		d.people.Save(tx, p)
		return errors.Join(err, tx.Err())
	}))
}

// idle waits until nothing is to be sent, and nothing wanted of a group.
func (d *device) idle(t testing.TB) {
	t.Helper()
	d.until(t, "nothing waits", func() (idle bool) {
		d.core.View(func(tx *store.Tx) error {
			idle = tx.CountDeliveries(store.Held)+d.CountBusy(tx) == 0
			return nil
		})
		return idle
	})
}

// sync applies all that lies in the mailboxes now.
func (d *device) sync(t testing.TB) {
	t.Helper()
	ctx := patient(t)
	ok(t, "go online", d.core.WaitOnline(ctx))
	ok(t, "sync", d.inbox.Sync(ctx))
	ok(t, "catch up with the groups", d.CatchUpAll(ctx, nil))
}

// until waits until something holds that a change of a group or of the outbox brings about.
func (d *device) until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ctx := patient(t)
	for {
		gone, moved, told := d.outbox.Removed.Watch(), d.Moved.Watch(), d.facts.more.Watch()
		if holds() {
			return
		}
		select {
		case <-gone:
		case <-moved:
		case <-told:
		case <-ctx.Done():
			t.Fatalf("wait until %s: %v", what, ctx.Err())
		}
	}
}

// events are what transactions told, in order.
type facts struct {
	mu   sync.Mutex
	all  []core.Event
	more notify.Broadcast
}

func (f *facts) add(all []core.Event) {
	f.mu.Lock()
	f.all = append(f.all, all...)
	f.mu.Unlock()
	f.more.Fire()
}

// take returns the next fact that want accepts, and drops it and those before.
func (f *facts) take(want func(core.Event) bool) (core.Event, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, fact := range f.all {
		if want(fact) {
			f.all = f.all[i+1:]
			return fact, true
		}
	}
	f.all = nil
	return core.Event{}, false
}

// next waits for the next fact that want accepts.
func (d *device) next(t testing.TB, what string, want func(core.Event) bool) (f core.Event) {
	t.Helper()
	d.until(t, what, func() (ok bool) {
		f, ok = d.facts.take(want)
		return ok
	})
	return f
}

// message waits for the next message with a text.
func (d *device) message(t testing.TB, text string) *store.Message {
	t.Helper()
	return d.next(t, "message "+text, func(f core.Event) bool {
		return f.Kind == core.EventMessage && f.Row.Text == text
	}).Row
}

// say sends a message and waits until the mailbox has it.
func (d *device) say(t testing.TB, id ident.GroupID, text string) {
	t.Helper()
	m := conv.Outgoing{Text: text}
	rand.Read(m.ID[:])
	ok(t, "send "+text, d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		fx.Kick(id)
		_, err := d.Queue(tx, fx, id, m)
		return err
	}))
	d.until(t, text+" is stored", func() (stored bool) {
		d.core.View(func(tx *store.Tx) error {
			row, _ := tx.MessageOf(d.core.Me, m.ID)
			stored = row.State == store.StateStored
			return nil
		})
		return stored
	})
}
