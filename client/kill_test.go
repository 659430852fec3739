//go:build unix

package client_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// stage is a profile on disk for processes to die in: Alice, who has a second device and knows Bob, with mail
// of his that she has not fetched.
type stage struct {
	dir  string
	bob  ident.AccountID
	mail []envelope.Envelope
}

// holding is a network that keeps what is pushed to itself.
type holding struct {
	client.Network
	mail chan envelope.Envelope
}

func (n holding) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	_ func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		n.mail <- e
		return nil
	})
}

func setStage(t testing.TB) *stage {
	t.Helper()
	cluster := shared(t)
	alice, words := create(t, cluster, "Alice")
	bob, _ := create(t, cluster, "Bob")
	alice2 := link(t, cluster, alice, words, "alice-2")
	alice.send(t, bob.id(), "hello")
	bob.message(t, "hello")
	bob.send(t, alice.id(), "hi")
	alice.message(t, "hi")
	for _, d := range []*device{alice, alice2, bob} {
		if err := d.Idle(patient(t)); err != nil {
			t.Fatal(err)
		}
	}
	if err := alice.SyncToHeads(patient(t)); err != nil {
		t.Fatal(err)
	}
	alice2.stop()
	alice.stop()
	st := &stage{dir: alice.cfg.Dir, bob: bob.id()}
	held := make(chan envelope.Envelope, 64)
	alice.cfg.SetNetwork(func(inner client.Network) client.Network { return holding{inner, held} })
	alice = alice.reopen(t)
	for _, text := range []string{"one", "two"} {
		sent := bob.send(t, alice.id(), text)
		if _, err := bob.Wait(patient(t), sent.ID, client.StateStored); err != nil {
			t.Fatal(err)
		}
	}
	for inbox := 0; inbox < 2; {
		select {
		case e := <-held:
			st.mail = append(st.mail, e)
			if e.Namespace == envelope.Inbox {
				inbox++
			}
		case <-patient(t).Done():
			t.Fatal("no mail was pushed")
		}
	}
	alice.stop()
	return st
}

// open opens the profile in dir over the swarm.
func (st *stage) open(dir string, s *swarm) (*client.Client, error) {
	cfg := client.Config{Dir: dir}
	cfg.Hurry()
	cfg.SetNetwork(func(client.Network) client.Network { return s })
	cfg.SetWall(s.Now)
	return client.Open(cfg)
}

func (st *stage) swarm() *swarm {
	start := time.Now()
	at := func() time.Time {
		return st.mail[0].StoredAt.Time().Add(time.Minute + time.Since(start))
	}
	return &swarm{mail: st.mail, moment: at, stored: map[envelope.Hash]envelope.Store{}}
}

func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// live runs a client, lets do work with it, and ends it; early if it ends itself, or when it dies.
func live(c *client.Client, died <-chan struct{}, do func(context.Context)) {
	ctx, stop := context.WithTimeout(context.Background(), patience)
	defer stop()
	go func() {
		select {
		case <-died:
			stop()
		case <-ctx.Done():
		}
	}()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.Run(ctx)
		stop()
	}()
	do(ctx)
	stop()
	<-ended
}

// work is what the process does that dies: it sends, it changes a document, it receives. done says what was
// acknowledged.
func (st *stage) work(ctx context.Context, c *client.Client, done func(what string)) {
	for i := range 2 {
		id := ident.MessageID{9, byte(i)}
		if _, err := c.Send(ctx, st.bob, client.Outgoing{ID: id, Text: fmt.Sprint("kept ", i)}); err == nil {
			done(id.String())
		}
	}
	if err := c.Nick(st.bob, "bobby"); err == nil {
		done("nick")
	}
	sub := c.Events()
	defer sub.Close()
	for ctx.Err() == nil {
		all, err := c.Messages(ctx, client.Filter{})
		if err == nil && len(all) == 6 {
			break
		}
		if _, err := sub.Next(ctx); err != nil {
			break
		}
	}
	c.Idle(ctx)
}

// check looks at a profile whose process died: what was acknowledged is there. Then it lets another process
// go on, and looks whether everything came about, and nothing twice. It returns what is wrong.
func (st *stage) check(t *testing.T, dir string, s *swarm, acknowledged map[string]bool) (wrong []string) {
	t.Helper()
	bad := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	c, err := st.open(dir, s)
	if err != nil {
		t.Fatalf("open after the death: %v", err)
	}
	nicked := func() bool {
		contacts, err := c.Contacts(t.Context())
		return err == nil && len(contacts) == 1 && contacts[0].Nick == "bobby"
	}
	for what := range acknowledged {
		if what == "nick" {
			if !nicked() {
				bad("the petname is lost")
			}
			continue
		}
		if all, err := c.Messages(t.Context(), client.Filter{IDPrefix: what}); err != nil || len(all) != 1 {
			bad("message %s, which was acknowledged: got %d rows, %v", what, len(all), err)
		}
	}
	live(c, nil, func(ctx context.Context) { st.work(ctx, c, func(string) {}) })
	all, err := c.Messages(t.Context(), client.Filter{})
	if err != nil {
		bad("messages: %v", err)
	}
	texts := map[string]int{}
	for _, m := range all {
		texts[m.Text]++
	}
	for _, text := range []string{"hello", "hi", "one", "two", "kept 0", "kept 1"} {
		if texts[text] != 1 {
			bad("%q is there %d times, want once", text, texts[text])
		}
	}
	if !nicked() {
		bad("there is no petname")
	}
	inbox := func(put envelope.Store) bool { return put.Namespace == envelope.Inbox }
	if n := s.count(inbox); n != 3 && n != 4 {
		bad("%d different envelopes for Bob, want two messages and one or two receipts", n)
	}
	if n := s.count(func(put envelope.Store) bool {
		// Fencing notices, queued copies and summaries expire sooner.
		return put.Namespace == envelope.Sync && put.TTL == 30*24*3600
	}); n != 2 {
		bad("%d different copies for the second device, want 2", n)
	}
	if n := s.count(func(put envelope.Store) bool {
		return put.Namespace == envelope.Sync &&
			put.TTL == 0
	}); n < 1 {
		bad("the petname was never shared")
	}
	if err := c.Close(); err != nil {
		bad("close: %v", err)
	}
	return wrong
}

// TestCrashAtEveryWriteOfTheStoreLosesNothing lets a process die at each write to its database and its
// secrets, one run for each.
func TestCrashAtEveryWriteOfTheStoreLosesNothing(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	st := setStage(t)
	// A process waits more than it works, so several of them live and die at a time.
	stride, batch := 1, 16
	if testing.Short() {
		stride, batch = 307, 6
	}
	for n := 0; ; n += batch * stride {
		var alive atomic.Bool
		t.Run(fmt.Sprint("from write ", n), func(t *testing.T) {
			for i := range batch {
				at := n + i*stride
				t.Run(fmt.Sprint("write ", at), func(t *testing.T) {
					t.Parallel()
					if st.dieAt(t, at) {
						alive.Store(true)
					}
				})
			}
		})
		if alive.Load() || t.Failed() {
			t.Logf("fewer than %d writes", n+batch*stride)
			if !t.Failed() && n+batch*stride < 100 {
				t.Error("that is too few: the disk of the tests is not below the store")
			}
			return
		}
	}
}

// dieAt lets a process die at its write n and looks at what is left. It reports whether there were fewer
// writes.
func (st *stage) dieAt(t *testing.T, n int) (alive bool) {
	dir, s := copyDir(t, st.dir), st.swarm()
	disk := watch(dir, n)
	defer unwatch(dir)
	acknowledged := map[string]bool{}
	if c, err := st.open(dir, s); err == nil {
		c.SetSecretsHook(func(string) error { return disk.write() })
		live(c, disk.died, func(ctx context.Context) {
			st.work(ctx, c,
				func(what string) { acknowledged[what] = true })
		})
		c.Close() // writes nothing any more
	}
	select {
	case <-disk.died:
	default:
		alive = true
	}
	unwatch(dir)
	for _, w := range st.check(t, dir, s, acknowledged) {
		t.Error(w)
	}
	return alive
}

// TestLossesAndDoublesAreNoticed is the control: a disk that forgot what was acknowledged, and a message
// sealed twice.
func TestLossesAndDoublesAreNoticed(t *testing.T) {
	testenv.Long(t)
	st := setStage(t)
	dir, s := copyDir(t, st.dir), st.swarm()
	c, err := st.open(dir, s)
	if err != nil {
		t.Fatal(err)
	}
	acknowledged := map[string]bool{}
	live(c, nil, func(ctx context.Context) {
		st.work(ctx, c,
			func(what string) { acknowledged[what] = true })
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if wrong := st.check(t, dir, s, acknowledged); len(wrong) != 0 || len(acknowledged) != 3 {
		t.Fatalf("without any death: %q, %d acknowledged", wrong, len(acknowledged))
	}
	// The same swarm, and a disk from before: the messages and the petname are gone, and go out once more.
	wrong := st.check(t, copyDir(t, st.dir), s, acknowledged)
	if len(wrong) < len(acknowledged)+2 {
		t.Errorf("noticed only %q", wrong)
	}
}

// TestKilledChild is the process that the next test kills.
func TestKilledChild(t *testing.T) {
	dir := os.Getenv("STARLING_TEST_DIE_IN")
	if dir == "" {
		t.Skip("only as a child of another test")
	}
	n, err := strconv.Atoi(os.Getenv("STARLING_TEST_DIE_AT"))
	if err != nil {
		t.Fatal(err)
	}
	ms, err := strconv.ParseInt(os.Getenv("STARLING_TEST_NOW"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	disk := watch(dir, n)
	disk.kill = func() {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
	st := &stage{}
	s := &swarm{moment: func() time.Time { return time.UnixMilli(ms) },
		stored: map[envelope.Hash]envelope.Store{}}
	c, err := st.open(dir, s)
	if err != nil {
		t.Fatal(err)
	}
	c.SetSecretsHook(func(string) error { return disk.write() })
	live(c, nil, func(ctx context.Context) {
		if err := c.WaitOnline(ctx); err != nil {
			t.Error(err)
		}
		if err := c.Round(ctx); err != nil {
			t.Error(err)
		}
	})
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// spawn runs TestKilledChild and reports whether it was killed.
func (st *stage) spawn(t *testing.T, dir string, n int, now time.Time) (killed bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestKilledChild$", "-test.count=1")
	cmd.Env = append(os.Environ(), "STARLING_TEST_DIE_IN="+dir, fmt.Sprint("STARLING_TEST_DIE_AT=", n),
		fmt.Sprint("STARLING_TEST_NOW=", now.UnixMilli()))
	out, err := cmd.CombinedOutput()
	if err == nil {
		return false
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if ws, ok := exit.Sys().(syscall.WaitStatus); ok && ws.Signaled() && ws.Signal() == syscall.SIGKILL {
			return true
		}
	}
	t.Fatalf("child: %v\n%s", err, out)
	return false
}
