package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// comparisons counts the traffic of reconciliation on the networks that it wraps.
type comparisons struct {
	summaries, bytes, transfers atomic.Int64
}

type comparing struct {
	client.Network
	counts *comparisons
}

func (n comparing) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if purpose == client.PurposeHistory {
		n.counts.transfers.Add(1)
	}
	if r, err := envelope.DecodeRequest(b); err == nil {
		// Other copies have other TTLs.
		if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Sync && put.TTL == history.TTL {
			n.counts.summaries.Add(1)
			n.counts.bytes.Add(int64(len(b)))
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestDevicesThatAgreeSendOnlyADailySummary(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		counts := &comparisons{}
		watched := func(label string) client.Config {
			cfg := config(t, cluster, label)
			cfg.SetNetwork(func(n client.Network) client.Network { return comparing{n, counts} })
			return cfg
		}
		phone, words := createWith(t, watched("phone"), "Alice")
		laptop := linkWith(t, watched("laptop"), phone, words)
		bob, _ := create(t, cluster, "Bob")
		talk := func(days int) {
			for i := range 6 * days {
				text := fmt.Sprint(time.Now(), i)
				phone.send(t, bob.id(), text)
				bob.message(t, text)
				bob.send(t, phone.id(), "re: "+text)
				laptop.message(t, "re: "+text)
				time.Sleep(4 * time.Hour)
			}
		}
		talk(2) // the link is a doubt
		counts.summaries.Store(0)
		counts.bytes.Store(0)
		counts.transfers.Store(0)
		const days = 3
		talk(days)
		summaries, bytes, transfers := counts.summaries.Load(), counts.bytes.Load(), counts.transfers.Load()
		t.Logf("%d summaries of %d bytes in %d days", summaries, bytes, days)
		// Each summary is stored once and pushed to both devices.
		if summaries < days || summaries > 2*(days+1) || 3*bytes > days*20_000 || transfers > 0 {
			t.Errorf("got %d summaries of %d bytes and %d requests of transfers in %d days, want two summaries and "+
				"at most 20 kB a day, and no transfer", summaries, bytes, transfers, days)
		}
	})
}

// Release 0.7 sends and reads only the first version.
func TestSummaryHasItsFirstVersionOnlyForASiblingThatNeedsIt(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		phone, words := create(t, m, "Alice")
		laptop := link(t, m, phone, words, "laptop")
		time.Sleep(10 * time.Minute)
		laptop.stop()
		c, err := client.Open(laptop.cfg)
		must(t, err)
		var first, second atomic.Int64
		from := phone.Account().Device
		c.WatchSummaries(func(s *history.Summary) {
			switch {
			case s.Device != from:
			case s.Earlier == nil:
				first.Add(1)
			default:
				second.Add(1)
			}
		})
		laptop = run(t, c, laptop.cfg)
		phone.send(t, phone.id(), "a change")
		time.Sleep(time.Hour)
		if first.Load() != 0 || second.Load() == 0 {
			t.Errorf("got %d summaries of version 1 and %d of version 2, want only the latter", first.Load(), second.Load())
		}
		must(t, laptop.AskForEverything())
		time.Sleep(10 * time.Second)
		if first.Load() == 0 {
			t.Error("got no summary of version 1 in answer to one")
		}
	})
}
