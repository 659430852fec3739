package calls

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestPageMayConnectBeforeTheRelayReportsThePeer(t *testing.T) {
	r := new(Calls).newRoute(make(chan struct{}, 1))
	r.lends.Store(true)
	m := &member{Machine: callstate.Ring(time.Now(), callstate.Endpoint{1}, callstate.Endpoint{2}),
		link: r.newLink(1, ident.AccountID{}, false)}
	m.Answer(time.Now())
	m.link.Connected()
	m.tick(true)
	if m.State == call.Ended {
		t.Errorf("the call has ended with %s", m.Reason)
	}
}

func TestCongestionIsDistinguishedFromRandomLoss(t *testing.T) {
	const (
		rtt              = 60 // milliseconds
		datagramsPerTick = 16 // speech and 400 kbit/s of video
	)
	for name, tt := range map[string]struct {
		datagramLoss, statusLoss float64
		within                   time.Duration
		want                     bool
	}{
		"random loss":   {0.1, 0.1, 30 * time.Minute, false},
		"heavy loss":    {0.5, 0, 2 * time.Second, true},
		"stalled queue": {0, 1, 2 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(1, 1))
				l := &link{born: time.Now()}
				status := callwire.Status{Echo: l.clock()}
				for time.Since(l.born) < tt.within && !l.Congested() {
					time.Sleep(tickEvery)
					for range datagramsPerTick {
						status.Expected++
						if random.Float64() >= tt.datagramLoss {
							status.Received++
						}
					}
					status.Time = l.clock()
					if random.Float64() >= tt.statusLoss {
						status.Echo = l.clock() - rtt
					}
					status.Held = l.clock() - rtt - status.Echo
					l.applyStatus(status)
				}
				if got := l.Congested(); got != tt.want {
					t.Errorf("congested after %v: got %v, want %v", time.Since(l.born), got, tt.want)
				}
			})
		})
	}
}
