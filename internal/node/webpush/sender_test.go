package webpush_test

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/unixms"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The example of RFC 8291, section 5 and appendix A.
func TestEncryptionMatchesRFC8291(t *testing.T) {
	decode := func(s string) []byte { return must(base64.RawURLEncoding.DecodeString(s)) }
	const plaintext = "When I grow up, I want to be a watermelon"
	sender := must(ecdh.P256().NewPrivateKey(decode("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw")))
	browser := must(ecdh.P256().NewPrivateKey(decode("q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94")))
	sub := &pushwire.Subscription{Public: [65]byte(browser.PublicKey().Bytes()),
		Auth: [16]byte(decode("BTBZMqHH6r4Tts7J_aSIgg"))}
	want := decode("DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6Tlz" +
		"AC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN")
	got, err := webpush.Encrypt(sub, sender, [16]byte(decode("DGv6ra1nlYgDCS1FRnbzlw")), []byte(plaintext))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x, %v, want %x", got, err, want)
	}
	if got, err := pushtest.Decrypt(browser, sub.Auth[:], want); err != nil || string(got) != plaintext {
		t.Errorf("the mock decrypts %q, %v, want %q", got, err, plaintext)
	}
}

// rig is a Sender and a mock push service on a network in memory.
type rig struct {
	*webpush.Sender
	t       *testing.T
	service *pushtest.Service
	node    *directory.Node
	seq     envelope.Seq
	log     bytes.Buffer
}

func play(t *testing.T, configure func(*webpush.Config), story func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		l := must(network.Host("service").Listen("tcp", ":443"))
		r := &rig{t: t, service: pushtest.New()}
		r.service.Start(l, network.Host("node").DialContext)
		identity := private.KeyOf([32]byte{1}).Signing()
		key := identity.Public()
		r.node = &directory.Node{ID: ident.NodeIDOf(key[:]), Key: key}
		cfg := webpush.Config{Identity: identity, Network: r.service.Network(), Now: time.Now,
			Logger: slog.New(slog.NewTextHandler(&r.log, nil))}
		if configure != nil {
			configure(&cfg)
		}
		r.Sender = webpush.New(cfg)
		ctx, stop := context.WithCancel(t.Context())
		go r.Run(ctx)
		synctest.Wait()
		story(t, r)
		stop()
		if err := r.service.Close(); err != nil {
			t.Errorf("the push service got bad requests: %v", err)
		}
		time.Sleep(time.Minute)
		if strings.Contains(r.log.String(), "/send/") {
			t.Errorf("the log has an endpoint: %s", &r.log)
		}
	})
}

// phone is a registration with its browser.
type phone struct {
	*pushtest.Browser
	pushwire.Registration
	scope   pushwire.Scope
	fetched envelope.Seq
}

func (r *rig) phone(host string) *phone {
	p := &phone{Registration: pushwire.Registration{Strangers: true, CallKey: pushwire.Key{'c'}}}
	rand.Read(p.scope[:])
	p.Signer, p.Contact = pushwire.SignerOf(private.KeyOf(p.scope)), "https://chat.example.net"
	p.Browser = r.service.Subscribe(host, must(must(p.SigningKey()).PublicKey.Bytes()))
	p.Subscription.Endpoint, p.Subscription.Auth = p.Browser.Endpoint, p.Browser.Auth
	p.Subscription.Public = [65]byte(p.Browser.Public())
	return p
}

func (r *rig) pass(p *phone, b pushwire.Batch) pushwire.Outcome {
	sealed := must(p.Seal(rand.Reader, p.scope, unixms.Of(time.Now().Add(time.Hour)), []*directory.Node{r.node}))
	b.Targets = []pushwire.Target{{Scope: p.scope, Sealed: sealed, Fetched: p.fetched}}
	return r.Notify(r.t.Context(), &b)[0]
}

func (r *rig) test(p *phone) pushwire.Outcome { return r.pass(p, pushwire.Batch{Test: true}) }

// signal passes one message of a class, and lets a second go by.
func (r *rig) signal(p *phone, class pushwire.Class) pushwire.Step {
	r.seq++
	s := pushwire.Signal{Seq: r.seq, Stranger: class == pushwire.Request || class == pushwire.Join}
	if class == pushwire.Request {
		s.Tag = envelope.Tag{1}
	}
	if class == pushwire.Call {
		s.Tag = pushwire.NewTag([16]byte{1}, pushwire.Key{}, &p.CallKey)
	}
	defer time.Sleep(time.Second)
	return r.pass(p, pushwire.Batch{Signals: []pushwire.Signal{s}}).Step()
}

func (r *rig) want(p *phone, what string, kinds ...string) {
	r.t.Helper()
	var got []string
	for _, m := range p.Take() {
		got = append(got, must(m.Decode()).Kind)
	}
	if !slices.Equal(got, kinds) {
		r.t.Errorf("%s: the service got %q, want %q", what, got, kinds)
	}
}

// marks returns the sequence numbers in the messages that the service has accepted, and the number of those messages.
func (p *phone) marks() (seqs []uint64, messages int) {
	for _, m := range p.Take() {
		if !m.Accepted {
			continue
		}
		messages++
		for _, mark := range must(m.Decode()).Marks {
			seqs = append(seqs, mark.Seq)
		}
	}
	return seqs, messages
}

func upTo(n uint64) (seqs []uint64) {
	for seq := range n {
		seqs = append(seqs, seq+1)
	}
	return seqs
}

func TestServicesCannotTellKindsApart(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		for _, host := range []string{pushtest.Apple, pushtest.Google, pushtest.Mozilla} {
			p := r.phone(host)
			r.signal(p, pushwire.Message)
			r.signal(p, pushwire.Call)
			var largest pushwire.Batch
			for i := range envelope.Seq(pushwire.MaxSignals) {
				largest.Signals = append(largest.Signals, pushwire.Signal{Seq: math.MaxUint64 - i})
			}
			r.pass(p, largest)
			time.Sleep(time.Hour)
			r.test(p)
			got := p.Take()
			if len(got) != 6 {
				t.Fatalf("%s got %d messages, want 6", host, len(got))
			}
			for _, m := range got {
				if m.Size != got[0].Size || m.Header.Get("Authorization") != got[0].Header.Get("Authorization") ||
					m.Header.Get("Urgency") != "high" || m.Header.Get("Topic") != "" {
					t.Errorf("%s got %d bytes with %v, and first %d with %v", host, m.Size, m.Header, got[0].Size, got[0].Header)
				}
			}
		}
		if got := r.Counts()[pushwire.Accepted]; got != 18 {
			t.Errorf("counted %d as sent, want 18", got)
		}
	})
}

func TestBurstSharesPushMessagesAndLosesNoSignal(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		p := r.phone(pushtest.Google)
		for range 600 {
			r.signal(p, pushwire.Message)
		}
		time.Sleep(10 * time.Second)
		if seqs, messages := p.marks(); !slices.Equal(seqs, upTo(600)) || messages > 30+61 {
			t.Errorf("got the marks %v in %d messages, want all 600 within the device's limit", seqs, messages)
		}
		for r.test(p).Step() == pushwire.Accepted {
			p.Take()
		}
		r.signal(p, pushwire.Message)
		r.signal(p, pushwire.Call)
		r.want(p, "a call while messages wait for the limit", "call")
		p.fetched = r.seq
		r.pass(p, pushwire.Batch{})
		time.Sleep(20 * time.Second)
		r.want(p, "after the device has fetched")

		p.fetched = 0
		r.seq--
		r.signal(p, pushwire.Message)
		r.want(p, "a signal that a new leader repeats")
	})
}

func TestOutageOfTheServiceLosesNothing(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		for _, outage := range []time.Duration{18 * time.Second, 50 * time.Minute} {
			p := r.phone(pushtest.Google)
			p.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
			r.seq = 0
			r.signal(p, pushwire.Message)
			time.Sleep(outage / 2)
			r.signal(p, pushwire.Message)
			time.Sleep(outage / 2)
			p.Answer(nil)
			r.signal(p, pushwire.Message)
			time.Sleep(min(outage, time.Minute))
			if seqs, messages := p.marks(); !slices.Equal(seqs, upTo(3)) || messages > 2 {
				t.Errorf("after %v: got the marks %v in %d messages, want all three in at most two", outage, seqs, messages)
			}
		}
	})
}

func TestExpiredSubscriptionIsReportedWithoutAPush(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		p := r.phone(pushtest.Google)
		p.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
		before := r.pass(p, pushwire.Batch{}).Step()
		r.signal(p, pushwire.Message)
		time.Sleep(7 * 24 * time.Hour)
		r.signal(r.phone(pushtest.Google), pushwire.Message) // the node tidies its records
		if after := r.pass(p, pushwire.Batch{}).Step(); before != pushwire.Accepted || after != pushwire.Expired {
			t.Errorf("got the steps %d and %d, want accepted and expired", before, after)
		}
		r.want(p, "the message", "message")
	})
}

func TestStrangersAreLimitedAndSilenceNobody(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		p := r.phone(pushtest.Google)
		for range 25 {
			p.fetched = r.seq
			r.signal(p, pushwire.Request)
			time.Sleep(2 * time.Minute)
		}
		r.want(p, "in 50 minutes", "message", "message", "message")
		time.Sleep(15 * time.Minute)
		r.signal(p, pushwire.Request)
		r.signal(p, pushwire.Message)
		time.Sleep(5 * time.Second)
		r.want(p, "a stranger in the next hour, and a contact right after", "message", "message")
	})
}

func TestRequestsToJoinHaveALimitOfTheirOwn(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		admin, member := r.phone(pushtest.Google), r.phone(pushtest.Google)
		member.Strangers = false
		for range 30 {
			r.signal(admin, pushwire.Join)
			r.signal(member, pushwire.Join)
		}
		if seqs, _ := admin.marks(); len(seqs) != 10 {
			t.Errorf("the admin got the marks %v, want 10", seqs)
		}
		r.want(member, "a member")
		r.signal(admin, pushwire.Request)
		r.want(admin, "a stranger's message afterwards", "message")
	})
}

func TestOneDeviceGetsALimitedNumber(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		p := r.phone(pushtest.Google)
		for range 30 {
			r.test(p)
		}
		if got := r.test(p).Step(); got != pushwire.Throttled || len(p.Take()) != 30 {
			t.Errorf("the 31st got to step %d, want it throttled", got)
		}
	})
}

func TestAnswersOfTheService(t *testing.T) {
	for _, c := range []struct {
		name       string
		status     int
		retryAfter string
		attempts   []int // the first four, in seconds after the first
		counted    pushwire.Step
		next       pushwire.Step // of a message two hours later
	}{
		{"bad token", 403, "", []int{0}, pushwire.Refused, pushwire.Accepted},
		{"too large", 413, "", []int{0}, pushwire.Refused, pushwire.Accepted},
		{"redirect", 307, "", []int{0}, pushwire.Refused, pushwire.Accepted},
		{"not found", 404, "", []int{0}, pushwire.Expired, pushwire.Expired},
		{"gone", 410, "", []int{0}, pushwire.Expired, pushwire.Expired},
		{"server error", 503, "soon", []int{0, 2, 6, 14}, pushwire.Refused, pushwire.Accepted},
		{"short limit", 429, "30", []int{0, 30, 60, 90}, pushwire.Refused, pushwire.Accepted},
		{"throttled by Microsoft", 406, "30", []int{0, 30, 60, 90}, pushwire.Refused, pushwire.Accepted},
		{"long limit", 429, "Sat, 01 Jan 2000 00:20:00 GMT", []int{0, 1200, 1204, 1212}, pushwire.Refused, pushwire.Accepted},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, nil, func(t *testing.T, r *rig) {
				p, elsewhere := r.phone(pushtest.Mozilla), r.phone(pushtest.Google)
				p.Answer(func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Retry-After", c.retryAfter)
					w.Header().Set("Location", elsewhere.Browser.Endpoint)
					w.WriteHeader(c.status)
				})
				began := time.Now()
				r.signal(p, pushwire.Message)
				time.Sleep(2 * time.Hour)
				var attempts []int
				for _, m := range p.Take() {
					attempts = append(attempts, int(m.At.Sub(began).Seconds()))
				}
				if last := attempts[len(attempts)-1]; last > 3600 {
					t.Errorf("got an attempt after %d s, want none after an hour", last)
				}
				attempts = attempts[:min(4, len(attempts))]
				if counts := r.Counts(); !slices.Equal(attempts, c.attempts) || len(counts) != 1 || counts[c.counted] != 1 {
					t.Errorf("got attempts at %v and counts %v, want %v and one of step %d", attempts, counts, c.attempts, c.counted)
				}
				r.want(elsewhere, "the location")
				p.Answer(nil)
				if got := r.signal(p, pushwire.Message); got != c.next || (len(p.Take()) == 1) != (got == pushwire.Accepted) {
					t.Errorf("the next message got to step %d, want %d", got, c.next)
				}
			})
		})
	}
}

func TestSlowOrEndlessServiceIsBounded(t *testing.T) {
	play(t, nil, func(t *testing.T, r *rig) {
		silent, endless, other := r.phone(pushtest.Mozilla), r.phone(pushtest.Mozilla), r.phone(pushtest.Google)
		silent.Answer(func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() })
		endless.Answer(func(w http.ResponseWriter, req *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			for req.Context().Err() == nil {
				w.Write(make([]byte, 4096))
				time.Sleep(time.Millisecond)
			}
		})
		began := time.Now()
		r.signal(silent, pushwire.Message)
		r.signal(other, pushwire.Message)
		r.want(other, "beside a silent service", "message")
		if got := r.test(endless); got != pushwire.Refused.With(400) || time.Since(began) > 3*time.Second {
			t.Errorf("got outcome %x after %v, want status 400 without waiting", got, time.Since(began))
		}
		if got := r.test(silent).Step(); got != pushwire.Unreachable || time.Since(began) > 10*time.Second {
			t.Errorf("got step %d after %v, want the service unreachable within 10 s", got, time.Since(began))
		}
	})
}

// refuseDials replaces the network with one that records what would have been dialed.
func refuseDials(dialed *[]string, addrs ...string) func(*webpush.Config) {
	return func(cfg *webpush.Config) {
		cfg.Hosts = []string{"*.push.example.org", "push.example.net:8443"}
		cfg.Network.Lookup = func(context.Context, string, string) (out []netip.Addr, _ error) {
			for _, a := range addrs {
				out = append(out, netip.MustParseAddr(a))
			}
			return out, nil
		}
		cfg.Network.Dial = func(_ context.Context, _, addr string) (net.Conn, error) {
			*dialed = append(*dialed, addr)
			return nil, errors.New("refused")
		}
	}
}

func TestOnlyAllowedHostsAreContacted(t *testing.T) {
	var dialed []string
	play(t, refuseDials(&dialed, "203.0.113.7"), func(t *testing.T, r *rig) {
		for endpoint, want := range map[string]pushwire.Step{
			"https://FCM.googleapis.com:443/x":              pushwire.Unreachable,
			"https://wns2-par02p.notify.windows.com/w/?t=x": pushwire.Unreachable,
			"https://a.push.example.org/x":                  pushwire.Unreachable,
			"https://push.example.net:8443/x":               pushwire.Unreachable,
			"https://push.example.net/x":                    pushwire.UnknownHost,
			"https://push.example.org/x":                    pushwire.UnknownHost,
			"https://fcm.googleapis.com:22/x":               pushwire.UnknownHost,
			"https://web.push.apple.com:22/x":               pushwire.UnknownHost,
			"https://fcm.googleapis.com.example.net/x":      pushwire.UnknownHost,
			"https://notpush.apple.com/x":                   pushwire.UnknownHost,
			"https://example.net/.push.apple.com":           pushwire.UnknownHost,
			"https://example.net#.push.apple.com":           pushwire.UnknownHost,
			"https://[2001:db8::1%25.push.apple.com]/x":     pushwire.UnknownHost,
			"https://203.0.113.7/x":                         pushwire.UnknownHost,
			"https://fcm.googleapis.com@example.net/x":      pushwire.Unreadable,
			"http://fcm.googleapis.com/x":                   pushwire.Unreadable,
			"fcm.googleapis.com":                            pushwire.Unreadable,
		} {
			p := r.phone(pushtest.Google)
			p.Subscription.Endpoint, dialed = endpoint, nil
			if got := r.test(p).Step(); got != want || (len(dialed) > 0) != (want == pushwire.Unreachable) {
				t.Errorf("%s: got step %d and dialed %v, want step %d", endpoint, got, dialed, want)
			}
		}
	})
}

func TestPrivateAddressesAreNotDialed(t *testing.T) {
	var dialed []string
	addrs := []string{"127.0.0.1", "10.1.2.3", "172.16.0.1", "192.168.1.1", "169.254.1.1", "100.64.0.1", "0.0.0.0",
		"0.1.2.3", "224.0.0.1", "255.255.255.255", "::1", "::", "fe80::1%eth0", "fd00::1", "fec0::1%eth0",
		"::ffff:10.0.0.1", "64:ff9b::a00:1", "2002:a00:1::1", "::10.0.0.1",
		"2001:db8::1", "2001:db8::2", "203.0.113.7"}
	play(t, refuseDials(&dialed, addrs...), func(t *testing.T, r *rig) {
		r.test(r.phone(pushtest.Google))
		if want := []string{"[2001:db8::1]:443", "203.0.113.7:443", "[2001:db8::2]:443"}; !slices.Equal(dialed, want) {
			t.Errorf("dialed %v, want %v", dialed, want)
		}
	})
}

func TestCertificateIsVerified(t *testing.T) {
	play(t, func(cfg *webpush.Config) { cfg.Hosts = []string{"other.example.net"} }, func(t *testing.T, r *rig) {
		p := r.phone("other.example.net")
		if got := r.test(p).Step(); got != pushwire.Unreachable {
			t.Errorf("got step %d, want the service unreachable", got)
		}
		r.want(p, "with a certificate for other names")
	})
}

func TestHostPatterns(t *testing.T) {
	for pattern, want := range map[string]bool{"push.example.net": true, "*.example.net": true, "example.net:8443": true,
		"*": false, "*.net": false, "localhost": false, "10.0.0.1": false, "https://example.net": false,
		"Example.net": false, "example.net:443": false, "": false} {
		if got := webpush.ValidHost(pattern); got != want {
			t.Errorf("%q: got %v, want %v", pattern, got, want)
		}
	}
}
