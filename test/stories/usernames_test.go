package stories

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/username"
)

func (d *device) claims(t *testing.T, name string) {
	t.Helper()
	must(t, "claim "+name, d.Username(name).Claim(patient(t), nil))
}

// finds checks the holder of a name; nil means nobody.
func (d *device) finds(t *testing.T, name string, holder *device) {
	t.Helper()
	got, err := d.Username(name).Lookup(patient(t))
	if holder == nil && !errors.Is(err, client.ErrNotFound) ||
		holder != nil && (err != nil || got.Account != holder.id()) {
		t.Fatalf("lookup of %s: got %s, %v; want a holder: %t", name, got.Account, err, holder != nil)
	}
}

func TestOneOfTwoSimultaneousClaimsWins(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		people := []*device{create(t, w, "alice"), create(t, w, "bob")}
		w.Net.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
		for round := range 3 {
			var errs [2]error
			var wg sync.WaitGroup
			for i, name := range []string{"mary", "rnary"} {
				wg.Go(func() {
					errs[i] = people[i].Username(fmt.Sprint(name, round+2)).Claim(patient(t),
						nil)
				})
			}
			wg.Wait()
			winner := slices.Index(errs[:], nil)
			if winner < 0 || !errors.Is(errs[1-winner], client.ErrExists) {
				t.Fatalf("got %v, want one success and one Exists", errs)
			}
			people[1-winner].finds(t, fmt.Sprint("mary", round+2), people[winner])
		}
		a, _ := people[0].Usernames(t.Context())
		b, _ := people[1].Usernames(t.Context())
		if len(a)+len(b) != 3 {
			t.Errorf("the accounts list %v and %v, want three names", a, b)
		}
	})
}

func TestLiesAboutANameOnlyDelay(t *testing.T) {
	testenv.Extended(t)
	manyLies(t)
	liar := &hostile.Liar{}
	cfg := node.EmbeddedConfig{Nodes: 3, Swarms: 1, Storage: liar.Storage}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: time.Millisecond})
		holder, other := create(t, w, "alice"), create(t, w, "bob")
		mailbox := username.Name("mary").Keys(holder.Account().Cluster).Mailbox
		told := 0
		for _, lie := range testenv.Sample(slices.Concat(hostile.Every(), hostile.Omissions()), 4) {
			t.Log(lie.Name)
			step := func() {
				told += liar.Told()
				liar.LieWhenAsked(hostile.AboutMailbox(mailbox, lie))
			}
			step()
			holder.claims(t, "mary")
			step()
			other.finds(t, "mary", holder)
			step()
			if err := other.Username("mary").Claim(patient(t), nil); !errors.Is(err, client.ErrExists) {
				t.Fatalf("second claim: got %v, want Exists", err)
			}
			step()
			must(t, "release", holder.Username("mary").Release(patient(t)))
			step()
			other.finds(t, "mary", nil)
			holder, other = other, holder
		}
		if told == 0 {
			t.Error("no lie was told")
		}
	})
}

func TestNamesComeBackAfterARestore(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		for _, name := range []string{"kept", "released", "given"} {
			alice.claims(t, name)
		}
		quit(t, alice, bob)
		restore := w.Backup(t)
		alice.reopen(t)
		bob.reopen(t)
		alice.claims(t, "newer")
		must(t, "release", alice.Username("released").Release(patient(t)))
		must(t, "transfer", alice.Username("given").Transfer(patient(t), bob.id()))
		must(t, "flush", alice.Flush(patient(t)))
		bob.claims(t, "given")
		must(t, "check", alice.CheckUsernames(patient(t)))
		quit(t, alice, bob)

		restore()
		pullAll(t, alice, bob)
		bob.reopen(t)
		for name, holder := range map[string]*device{"kept": alice, "newer": alice, "given": bob,
			"released": nil} {
			bob.finds(t, name, holder)
		}
	})
}

func TestNameIsRenewedLapsesAndAlarmsItsHolder(t *testing.T) {
	testenv.Extended(t)
	const day = 24 * time.Hour
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		alice.claims(t, "mary")
		pass := func(d time.Duration, aliceReturns bool) *device {
			w.Off(t, d)
			if aliceReturns {
				pullAll(t, alice)
			}
			time.Sleep(2 * time.Minute)
			return create(t, w, fmt.Sprint("visitor", time.Now().Unix()))
		}
		quit(t, alice)
		visitor := pass(200*day, true)
		quit(t, visitor)
		visitor = pass(300*day, false)
		visitor.finds(t, "mary", alice)
		quit(t, visitor)

		visitor = pass(80*day, false) // the grace period
		visitor.finds(t, "mary", nil)
		if err := visitor.Username("mary").Claim(patient(t), nil); !errors.Is(err, client.ErrExists) {
			t.Fatalf("claim in the grace period: got %v, want Exists", err)
		}
		quit(t, visitor)
		visitor = pass(17*day, false)
		visitor.claims(t, "mary")

		alice.reopen(t)
		alice.next(t, "the alarm", func(e client.Event) bool {
			return e.Kind == client.EventNotice && strings.Contains(e.Text, "@mary leads to another account")
		})
		all, _ := alice.Usernames(t.Context())
		if len(all) != 1 || all[0].State != client.UsernameLost || all[0].Peer != visitor.id() ||
			alice.Account().Username != "" {
			t.Errorf("alice lists %+v, want the name as lost", all)
		}
	})
}

func TestShownUsernameIsVerified(t *testing.T) {
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		seenBy := func(d *device, text string) string {
			alice.writes(t, d.id(), text)
			d.gets(t, text)
			time.Sleep(time.Second)
			must(t, "sync", d.SyncToHeads(patient(t)))
			requests, err := d.Requests(t.Context())
			must(t, "list requests", err)
			return requests[0].Contact.Username
		}
		alice.claims(t, "mary")
		if got := seenBy(bob, "1"); got != "" {
			t.Errorf("before Show: bob sees @%s", got)
		}
		must(t, "show", alice.Username("mary").Show(patient(t)))
		if got := seenBy(bob, "2"); got != "mary" {
			t.Errorf("after Show: bob sees %q, want mary", got)
		}
		must(t, "hide", alice.HideUsername(patient(t)))
		if got := seenBy(bob, "3"); got != "" {
			t.Errorf("after HideUsername: bob sees @%s", got)
		}
		// Alice has not noticed yet that bob took over the name, and goes on showing it.
		must(t, "show", alice.Username("mary").Show(patient(t)))
		must(t, "transfer", alice.Username("mary").Transfer(patient(t), bob.id()))
		must(t, "flush", alice.Flush(patient(t)))
		must(t, "sync", alice.SyncToHeads(patient(t)))
		bob.claims(t, "mary")
		if got := seenBy(carol, "4"); got != "" || alice.Account().Username != "mary" {
			t.Errorf("carol sees %q for alice, who shows %q; want only the latter", got,
				alice.Account().Username)
		}
	})
}

func TestContactsStopShowingAReleasedName(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		shown := func() string {
			time.Sleep(20 * time.Second)
			contact, err := bob.Contact(alice.id()).Get(t.Context())
			must(t, "get contact", err)
			return contact.Username
		}
		alice.claims(t, "mary")
		must(t, "show", alice.Username("mary").Show(patient(t)))
		alice.knows(t, bob)
		alice.writes(t, bob.id(), "hello")
		if got := shown(); got != "mary" {
			t.Fatalf("got the username %q, want mary", got)
		}
		must(t, "release", alice.Username("mary").Release(patient(t)))
		if got := shown(); got != "" {
			t.Errorf("after the release: got the username %q, want none", got)
		}
	})
}

func TestLookupTakesTwoRoundTrips(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.claims(t, "mary")
		const delay = 40 * time.Millisecond
		w.Net.Shape(memnet.Quality{Delay: delay})
		bob.finds(t, "mary", alice) // opens the circuits
		began := time.Now()
		bob.finds(t, "mary", alice)
		// A round trip crosses four links twice.
		if took := time.Since(began); took > 2*8*delay+delay {
			t.Errorf("the lookup took %.1f link delays, want 16", float64(took)/float64(delay))
		}
	})
}

func TestNodesLearnNoNameOrAccount(t *testing.T) {
	testenv.Extended(t)
	var log lockedBuffer
	cfg := node.EmbeddedConfig{Nodes: 3, Swarms: 1, Dir: t.TempDir(),
		Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		const name = "zebedee"
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.claims(t, name)
		must(t, "show", alice.Username(name).Show(patient(t)))
		to, err := bob.ResolvePeer(patient(t), "@"+name)
		must(t, "resolve", err)
		bob.stored(t, bob.writes(t, to, "hello"))
		must(t, "transfer", alice.Username(name).Transfer(patient(t), bob.id()))
		must(t, "flush", alice.Flush(patient(t)))
		bob.claims(t, name)

		a, b := alice.id(), bob.id()
		mailbox, sawMailbox := username.Name(name).Keys(alice.Account().Cluster).Mailbox, false
		search := func(where string, data []byte) {
			sawMailbox = sawMailbox || bytes.Contains(data, mailbox[:])
			for _, secret := range []string{name, string(a[1:]), string(b[1:]), a.String()[2:18],
				b.String()[2:18]} {
				if bytes.Contains(data, []byte(secret)) {
					t.Errorf("%s contains %q", where, secret)
				}
			}
		}
		search("the log", log.bytes())
		must(t, "search disks", filepath.WalkDir(cfg.Dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				data, _ := os.ReadFile(path) // a running node may have deleted it
				search(path, data)
			}
			return nil
		}))
		if !sawMailbox || len(log.bytes()) == 0 {
			t.Error("the search missed the name's mailbox or the log")
		}
	})
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return bytes.Clone(b.buf.Bytes())
}

func TestOperatorSetsTheCostOfNamesAndTurnsThemOff(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		set := func(limit string, value uint64) {
			var p directory.Params
			must(t, "set", directory.FindLimit(limit).Set(&p, value))
			must(t, "order", w.Submit(t.Context(), cluster.Order{Verb: cluster.Limit, Params: p}))
			time.Sleep(10 * time.Second)
		}
		set("name-stamp-bits", 14)
		alice, steps := create(t, w, "alice"), 0
		must(t, "claim", alice.Username("mary").Claim(patient(t), func(done, _ int) { steps = done }))
		if steps != envelope.ClaimParts {
			t.Errorf("progress ended at %d, want %d", steps, envelope.ClaimParts)
		}
		set("names", 0)
		w.Off(t, time.Minute) // the setting is stored
		bob := create(t, w, "bob")
		_, err := bob.Username("mary").Lookup(patient(t))
		for _, err := range []error{err, bob.Username("bobby").Claim(patient(t), nil)} {
			if !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), "turned off") {
				t.Errorf("got %v, want Denied because names are turned off", err)
			}
		}
	})
}

func TestNamesSurviveSlotMovesAndNewNodes(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 2}, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		alice.claims(t, "mary")
		slot := username.Name("mary").Keys(alice.Account().Cluster).Mailbox.Slot()
		o := cluster.Order{Verb: cluster.MoveSlots}
		o.Slots.First, o.Slots.Last, o.Slots.To = slot, slot, 2
		if slot >= ident.SlotCount/2 {
			o.Slots.To = 1
		}
		must(t, "move slot", w.Submit(t.Context(), o))
		time.Sleep(30 * time.Second)
		w.Join(t)
		must(t, "drain", w.Order(t.Context(), cluster.Drain, 2))
		settled(t, w, 2, false)
		quit(t, alice) // so that the name is not claimed anew
		bob := create(t, w, "bob")
		bob.finds(t, "mary", alice)
		if err := bob.Username("mary").Claim(patient(t), nil); !errors.Is(err, client.ErrExists) {
			t.Errorf("claim: got %v, want Exists", err)
		}
	})
}
