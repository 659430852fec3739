package loadgen

import (
	"crypto/rand"
	"math"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	benchMembers, benchPhones = 1000, 200
	// A phase outlasts the delay of a notification, so that its later messages are stored while pushes are sent.
	phaseMessages, messageEvery = 30, 410 * time.Millisecond
)

// BenchmarkGroupAcknowledgementWithPush times the stores of a group's messages, in alternating phases without and with
// registered phones. Each iteration has one of each. The apps on the phones are closed, and all other members online.
func BenchmarkGroupAcknowledgementWithPush(b *testing.B) {
	service := pushtest.New()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(b, err)
	service.Start(l, new(net.Dialer).DialContext)
	defer func() { check(b, service.Close()) }()
	cluster := swarmtest.Start(b, node.EmbeddedConfig{NoOps: true, PushNetwork: service.Network()})
	check(b, cluster.SetWeb(b.Context(), 0, webgate.Config{Host: "127.0.0.1", Port: testenv.Ports(b, 1), NoApp: true}))

	r := &groupRun{cfg: Group{Cluster: cluster.ClusterFile(), Dir: b.TempDir(), Members: benchMembers, Size: 1024}}
	r.running, r.ctx = errgroup.WithContext(b.Context())
	b.Cleanup(func() { _ = r.running.Wait() }) // they end with the context
	gen, err := groups.NewGenesis(rand.Reader)
	check(b, err)
	check(b, r.gather(gen))
	check(b, r.fill(gen))
	r.members = r.members[:benchMembers-benchPhones]
	check(b, r.follow(gen))

	var without, with []time.Duration
	for b.Loop() {
		without = append(without, r.phase(b, nil)...)
		phones := r.register(b, service)
		with = append(with, r.phase(b, &envelope.Tag{1})...)
		for _, p := range phones {
			if got := len(p.Take()); got != 1 {
				b.Fatalf("a phone got %d notifications, want 1", got)
			}
		}
		admin, _ := r.admin.state.AdminKey()
		_, _, err := r.admin.do(r.ctx, admin.Signing(),
			envelope.DeleteBefore{Namespace: envelope.GroupPush, Before: math.MaxInt64})
		check(b, err)
	}
	for name, took := range map[string][]time.Duration{"without": without, "with": with} {
		slices.Sort(took)
		var sum time.Duration
		for _, d := range took {
			sum += d
		}
		b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms-p50-"+name)
		b.ReportMetric(sum.Seconds()*1000/float64(len(took)), "ms-mean-"+name)
	}
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// register registers new phones, for which no earlier notification stands.
func (r *groupRun) register(b *testing.B, service *pushtest.Service) (phones []*pushtest.Browser) {
	a := r.admin
	for range benchPhones {
		var secret [private.Size]byte
		rand.Read(secret[:])
		reg := pushwire.Registration{CallKey: pushwire.Key{1}, Ignored: []pushwire.Ignored{{Key: pushwire.Key(secret[:])}}}
		reg.Signer, reg.Contact = pushwire.SignerOf(private.KeyOf(secret)), "https://chat.example.net"
		signer, err := reg.SigningKey()
		check(b, err)
		public, err := signer.PublicKey.Bytes()
		check(b, err)
		p := service.Subscribe(pushtest.Google, public)
		reg.Endpoint, reg.Public, reg.Auth = p.Endpoint, [65]byte(p.Public()), p.Auth
		put := envelope.Store{Namespace: envelope.GroupPush, Key: [envelope.KeySize]byte(secret[:]), TTL: life}
		put.Body, err = reg.Seal(rand.Reader, pushwire.ScopeOf(a.mailbox, put.Key), unixms.Of(time.Now().Add(time.Hour)),
			a.net.Directory().PushNodes())
		check(b, err)
		_, _, err = a.do(r.ctx, a.state.ReadKey().Signing(), put)
		check(b, err)
		phones = append(phones, p)
	}
	return phones
}

// phase stores messages at a steady rate, and returns how long each took to be acknowledged.
func (r *groupRun) phase(b *testing.B, tag *envelope.Tag) (took []time.Duration) {
	tick := time.NewTicker(messageEvery)
	defer tick.Stop()
	for range phaseMessages {
		<-tick.C
		r.sent++
		arrivals := r.tally.begin(r.sent, len(r.members))
		put, key, err := r.seal()
		check(b, err)
		put.Wake = tag
		began := time.Now()
		_, _, err = r.admin.do(r.ctx, key, put)
		took = append(took, time.Since(began))
		check(b, err)
		_, err = r.wait(arrivals)
		check(b, err)
	}
	return took
}
