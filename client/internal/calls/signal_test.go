package calls

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func offer() *bodyv1.CallSignal {
	return &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_OFFER, CallId: make([]byte, 16),
		From: make([]byte, 8),
		Key:  make([]byte, callwire.OfferKeySize), Address: make([]byte, callwire.AddressSize),
		Media: &bodyv1.CallMedia{IceUfrag: "abcd", IcePassword: strings.Repeat("p", 24),
			Fingerprint: make([]byte, 32), OpusType: 111, Vp8Type: 96, AudioSsrc: 1, VideoSsrc: 2}}
}

func TestMalformedSignalsAreDropped(t *testing.T) {
	if signalOf(inNotice(offer())) == nil {
		t.Fatal("a valid offer was dropped")
	}
	for name, spoil := range map[string]func(*bodyv1.CallSignal){
		"short ID":       func(s *bodyv1.CallSignal) { s.CallId = s.CallId[1:] },
		"no sender":      func(s *bodyv1.CallSignal) { s.From = nil },
		"short receiver": func(s *bodyv1.CallSignal) { s.To = []byte{1} },
		"IP address":     func(s *bodyv1.CallSignal) { s.Address = []byte{203, 0, 113, 7} },
		"answer's key":   func(s *bodyv1.CallSignal) { s.Key = s.Key[:callwire.AnswerKeySize] },
		"no media":       func(s *bodyv1.CallSignal) { s.Media = nil },
		"huge password":  func(s *bodyv1.CallSignal) { s.Media.IcePassword = strings.Repeat("p", 60_000) },
	} {
		s := offer()
		spoil(s)
		if signalOf(inNotice(s)) != nil {
			t.Errorf("%s: the signal was accepted", name)
		}
	}
}

func TestNeitherSenderNorNodeCanRefreshASignal(t *testing.T) {
	now := unixms.Time(1_800_000_000_000)
	old := now.Add(-time.Hour)
	for _, at := range []unixms.Time{sentAt(old, now), sentAt(now, old)} {
		if at.Add(callstate.RingFor) >= now {
			t.Errorf("a signal of %v counts as sent at %v, and would ring at %v", old, at, now)
		}
	}
}

func FuzzSignal(f *testing.F) {
	for kind := range len(bodyv1.CallSignal_Kind_name) {
		s := offer()
		s.Kind = bodyv1.CallSignal_Kind(kind)
		b, _ := proto.Marshal(inNotice(s))
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var body bodyv1.Body
		if proto.Unmarshal(b, &body) != nil {
			return
		}
		s := signalOf(&body)
		if s == nil {
			return
		}
		// These conversions panic for sizes that signalOf should have refused.
		_, _, _ = idOf(s), senderOf(s), callstate.Endpoint(s.GetTo())
		switch s.GetKind() {
		case bodyv1.CallSignal_KIND_OFFER, bodyv1.CallSignal_KIND_ANSWER, bodyv1.CallSignal_KIND_MOVE,
			bodyv1.CallSignal_KIND_JOIN:
			if got := addressOf(s).Bytes(); string(got) != string(s.GetAddress()) {
				t.Fatalf("got the address %x from %x", got, s.GetAddress())
			}
		}
	})
}
