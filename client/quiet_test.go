package client_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// stored holds the mailbox and the time of a write, as in a node's log.
type stored struct {
	mailbox ident.MailboxID
	at      time.Time
}

// nodeLog collects the writes of several devices.
type nodeLog struct {
	mu  sync.Mutex
	all []stored
}

// config returns the configuration of a device with the default delays, whose writes are logged.
func (l *nodeLog) config(t *testing.T, m mailboxes, label string) client.Config {
	cfg, net := config(t, m, label), new(tapped)
	cfg.Unhurry()
	cfg.SetNetwork(func(inner client.Network) client.Network {
		net.Network = inner
		return net
	})
	net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if stores(r) {
			l.all = append(l.all, stored{r.Mailbox, time.Now()})
		}
		return nil
	})
	return cfg
}

// take returns the writes since the last call.
func (l *nodeLog) take() []stored {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.all
	l.all = nil
	return all
}

func untilRound() time.Duration {
	return time.Until(time.Now().Truncate(core.QuietPeriod).Add(core.QuietPeriod))
}

func TestIdleDoesNotWaitForTheRoundAfterQuietMode(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		phone, tablet := twoDevices(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, phone, bob)
		must(t, phone.SetSetting(t.Context(), "quiet", true))
		time.Sleep(untilRound() + time.Second)
		phone.send(t, bob.id(), "hello")
		must(t, phone.Idle(patient(t)))

		must(t, phone.SetSetting(t.Context(), "quiet", false))
		began := time.Now()
		must(t, phone.Idle(patient(t)))
		if waited := time.Since(began); waited > time.Minute {
			t.Errorf("Idle took %v of fake time, want no wait for the round", waited)
		}
		time.Sleep(untilRound())
		tablet.message(t, "hello")
	})
}

func TestQuietMessageCausesNoOtherWrite(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var log nodeLog
		phone, words := createWith(t, log.config(t, m, "phone"), "Alice")
		bob, _ := createWith(t, log.config(t, m, "bob"), "Bob")
		befriend(t, phone, bob)
		tablet := linkWith(t, log.config(t, m, "tablet"), phone, words)
		for _, d := range []*device{phone, bob} {
			must(t, d.SetSetting(t.Context(), "quiet", true))
		}
		time.Sleep(untilRound() + 12*time.Hour + time.Second) // the devices have compared their conversations
		log.take()

		conversation := phone.Conversation(bob.id())
		must(t, conversation.SetDraft(t.Context(), "dra"))
		must(t, conversation.Typing(t.Context()))
		sent := phone.send(t, bob.id(), "quiet")
		bob.message(t, "quiet")
		began := time.Now()
		must(t, phone.Idle(patient(t)))
		must(t, bob.Idle(patient(t)))
		time.Sleep(time.Minute - time.Since(began))
		if writes := log.take(); len(writes) != 1 || time.Since(began) > time.Minute {
			t.Errorf("got %d writes after %v, want only the message, and no wait in Idle", len(writes), time.Since(began))
		}
		_, err := bob.Conversation(phone.id()).MarkRead(t.Context())
		must(t, err)
		time.Sleep(untilRound() + time.Second)
		for _, d := range []*device{phone, tablet} {
			if got, _ := d.only(t, sent.ID); got.State != client.StateDelivered {
				t.Errorf("after the round %s shows the message as %s, want delivered", d.cfg.Label, got.State)
			}
		}

		sent = phone.send(t, bob.id(), "again")
		bob.message(t, "again")
		time.Sleep(time.Second)
		bob.send(t, phone.id(), "reply")
		time.Sleep(time.Second)
		if got, _ := phone.only(t, sent.ID); got.State != client.StateDelivered {
			t.Errorf("after a reply the message is %s, want delivered", got.State)
		}
		phone.send(t, phone.id(), "note")
		time.Sleep(time.Second)
		if got := tablet.texts(t, phone.id()); len(got) != 1 {
			t.Errorf("the tablet has the notes %q, want the one just written", got)
		}
	})
}

func TestTypingRenewsOnlyTheFencingToken(t *testing.T) {
	for _, quiet := range []bool{false, true} {
		play := func(t *testing.T, m mailboxes) {
			var log nodeLog
			alice, _ := createWith(t, log.config(t, m, "alice"), "Alice")
			bob, _ := create(t, m, "Bob")
			befriend(t, alice, bob)
			must(t, alice.SetSetting(t.Context(), "typing", false))
			must(t, alice.SetSetting(t.Context(), "quiet", quiet))
			time.Sleep(untilRound() + time.Hour + time.Second)
			alice = alice.reopen(t)
			time.Sleep(10 * time.Second)
			log.take()

			for range 3 {
				must(t, alice.Conversation(bob.id()).Typing(t.Context()))
				time.Sleep(time.Second)
			}
			typed := log.take()
			alice.send(t, bob.id(), "hello")
			sent := log.take()
			if quiet && (len(typed) != 0 || len(sent) != 2) {
				t.Errorf("quiet: typing made %d writes and sending %d, want 0, and the token and the text", len(typed), len(sent))
			}
			if !quiet && (len(typed) != 1 || len(sent) != 1 || typed[0].mailbox == sent[0].mailbox) {
				t.Errorf("typing wrote %v and sending %v, want one write each, to different mailboxes", typed, sent)
			}
		}
		t.Run(fmt.Sprint("quiet=", quiet), func(t *testing.T) { inFakeTime(t, play) })
	}
}

// A talk is a message, with the mailboxes of its sender and its recipient.
type talk struct {
	from, to ident.MailboxID
	at       time.Time
}

// converse lets 12 people, half of them with two devices, have conversations in 12 pairs for 12 hours. A message is
// read after a minute on average, and then answered in replies of 100 cases.
func converse(t *testing.T, quiet bool, replies int) (writes []stored, talks []talk) {
	const people, conversations, span = 12, 150, 12 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		m, log, random := mailboxes{clustertest.New()}, new(nodeLog), rand.New(rand.NewPCG(1, 2))
		var all []*device
		for i := range people {
			d, words := createWith(t, log.config(t, m, fmt.Sprint("first-", i)), fmt.Sprint("P", i))
			if i%2 == 0 {
				linkWith(t, log.config(t, m, fmt.Sprint("second-", i)), d, words)
			}
			all = append(all, d)
		}
		for i, d := range all {
			befriend(t, d, all[(i+1)%people])
		}
		for _, d := range all {
			must(t, d.SetSetting(t.Context(), "quiet", quiet))
		}
		time.Sleep(time.Hour)
		log.take()

		var mu sync.Mutex
		var running sync.WaitGroup
		for range conversations {
			i, own := random.IntN(people), rand.New(rand.NewPCG(random.Uint64(), 0))
			from, to := all[i], all[(i+1)%people]
			if random.IntN(2) == 0 {
				from, to = to, from
			}
			running.Go(func() {
				time.Sleep(time.Duration(own.Int64N(int64(span))))
				for more := true; more; from, to = to, from {
					from.send(t, to.id(), "text")
					mu.Lock()
					talks = append(talks, talk{mailboxOf(t, m, from.id()), mailboxOf(t, m, to.id()), time.Now()})
					mu.Unlock()
					time.Sleep(time.Duration(own.ExpFloat64() * float64(time.Minute)))
					_, _ = to.Conversation(from.id()).MarkRead(t.Context())
					time.Sleep(10 * time.Second)
					more = own.IntN(100) < replies
				}
			})
		}
		running.Wait()
		time.Sleep(core.QuietPeriod)
		writes = log.take()
	})
	return writes, talks
}

type pair [2]ident.MailboxID

func pairOf(a, b ident.MailboxID) pair {
	if slices.Compare(a[:], b[:]) > 0 {
		a, b = b, a
	}
	return pair{a, b}
}

// analyze attacks a log with one window of time. It scores each pair of mailboxes by how often both are written
// within the window, relative to their traffic. It returns how many of the best pairs are true ones, and the
// percentage of messages whose sender it names: the best partner among the mailboxes written within the window.
func analyze(writes []stored, talks []talk, window time.Duration) (pairs, senders int) {
	near := func(at time.Time, except ident.MailboxID) map[ident.MailboxID]bool {
		found := map[ident.MailboxID]bool{}
		for _, w := range writes {
			if w.mailbox != except && w.at.Sub(at).Abs() <= window {
				found[w.mailbox] = true
			}
		}
		return found
	}
	score, traffic, truth := map[pair]float64{}, map[ident.MailboxID]float64{}, map[pair]bool{}
	for _, m := range talks { // the attacker is told which writes are messages
		truth[pairOf(m.from, m.to)] = true
		for other := range near(m.at, m.to) {
			score[pairOf(m.to, other)]++
			traffic[m.to]++
			traffic[other]++
		}
	}
	var ranked []pair
	for p := range score {
		score[p] /= math.Sqrt(traffic[p[0]] * traffic[p[1]])
		ranked = append(ranked, p)
	}
	slices.SortFunc(ranked, func(a, b pair) int { return cmp.Compare(score[b], score[a]) })
	for _, p := range ranked[:min(len(ranked), len(truth))] {
		if truth[p] {
			pairs++
		}
	}
	for _, m := range talks {
		var guess ident.MailboxID
		for other := range near(m.at, m.to) {
			if score[pairOf(m.to, other)] > score[pairOf(m.to, guess)] {
				guess = other
			}
		}
		if guess == m.from {
			senders++
		}
	}
	return pairs, 100 * senders / len(talks)
}

// TestTimingAnalysis measures what the times of writes, as any node's log or backup has them, reveal with and without
// quiet mode. docs/reference/benchmarks.md has its figures.
func TestTimingAnalysis(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	for _, replies := range []int{0, 50} {
		for _, quiet := range []bool{false, true} {
			writes, talks := converse(t, quiet, replies)
			for _, window := range []time.Duration{time.Second, 3 * time.Minute, core.QuietPeriod} {
				pairs, senders := analyze(writes, talks, window)
				t.Logf("%d%% replies, quiet %v, window %v: %d of 12 pairs, %d%% of %d senders", replies, quiet, window,
					pairs, senders, len(talks))
				if window == time.Second && (quiet && senders > 10 || !quiet && senders < 90) {
					t.Errorf("got %d%% of the senders, want at most 10 in quiet mode and at least 90 otherwise", senders)
				}
			}
		}
	}
}
