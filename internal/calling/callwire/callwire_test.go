package callwire

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

func tunnels(t testing.TB, inviterContext, inviteeContext string) (inviter, invitee *Tunnel) {
	t.Helper()
	offer, err := NewOffer([32]byte{1})
	if err != nil {
		t.Fatal(err)
	}
	invitee, key, err := Accept(offer.Key(), []byte(inviteeContext))
	if err != nil || len(key) != AnswerKeySize || len(offer.Key()) != OfferKeySize {
		t.Fatalf("got keys of %d and %d bytes, %v", len(offer.Key()), len(key), err)
	}
	if inviter, err = offer.Complete(key, []byte(inviterContext)); err != nil {
		t.Fatal(err)
	}
	return inviter, invitee
}

func TestTunnelCarriesEverySizeInEitherOrder(t *testing.T) {
	a, b := tunnels(t, "call", "call")
	for _, size := range []int{0, 1, paddedSize, maxPiece, maxPiece + 1, 1441, MaxPacket} {
		for _, reversed := range []bool{false, true} {
			want := bytes.Repeat([]byte{1, 2, 3}, size)[:size]
			datagrams := a.Seal(KindMedia, want)
			if reversed {
				slices.Reverse(datagrams)
			}
			var kind Kind
			var got []byte
			for _, d := range datagrams {
				kind, got, _ = b.Open(d)
				if len(d) > MaxPayload {
					t.Errorf("a packet of %d bytes makes a payload of %d", size, len(d))
				}
			}
			if kind != KindMedia || !bytes.Equal(got, want) {
				t.Errorf("got kind %d with %d bytes, want media with %d", kind, len(got), size)
			}
		}
	}
	if got := a.Seal(KindMedia, make([]byte, MaxPacket+1)); got != nil {
		t.Errorf("got %d datagrams for an oversized packet, want none", len(got))
	}
}

func TestSpeechAndStatusHaveOneSize(t *testing.T) {
	a, _ := tunnels(t, "call", "call")
	want := len(a.Seal(KindStatus, Status{}.Encode())[0])
	for size := range paddedSize + 1 {
		if got := len(a.Seal(KindMedia, make([]byte, size))[0]); got != want {
			t.Fatalf("a packet of %d bytes makes a datagram of %d, want %d", size, got, want)
		}
	}
}

func TestTunnelRejectsReplayedReflectedAndAlteredDatagrams(t *testing.T) {
	a, b := tunnels(t, "call", "call")
	d := a.Seal(KindMedia, []byte("speech"))[0]
	for i := range d {
		altered := bytes.Clone(d)
		altered[i] ^= 1
		if _, _, ok := b.Open(altered); ok {
			t.Errorf("accepted a datagram with byte %d altered", i)
		}
	}
	if _, _, ok := a.Open(d); ok {
		t.Error("the sender accepted its own datagram")
	}
	if _, _, ok := b.Open(d); !ok {
		t.Error("rejected the genuine datagram after forgeries")
	}
	if _, _, ok := b.Open(d); ok {
		t.Error("accepted a replay")
	}
	a, b = tunnels(t, "call", "another call")
	if _, _, ok := b.Open(a.Seal(KindBye, nil)[0]); ok {
		t.Error("an acceptance for another call gave a working tunnel")
	}
}

func trunks(t testing.TB, from, to byte) (out, in *Trunk) {
	t.Helper()
	a, b := private.KeyOf([32]byte{from}).Signing(), private.KeyOf([32]byte{to}).Signing()
	out, errOut := NewTrunk(a, b.Public())
	in, errIn := NewTrunk(b, a.Public())
	if err := errors.Join(errOut, errIn); err != nil {
		t.Fatal(err)
	}
	return out, in
}

func TestLegsAndTrunksCarryTheLargestPayload(t *testing.T) {
	ticket := new(Issuer).Issue(time.Unix(1, 0), [8]byte{1})
	f := Frame{Op: OpData, To: Address{NodePrefix{1}, Slot{2}}, Payload: bytes.Repeat([]byte{7}, MaxPayload)}
	got, fresh, _ := NewLeg(ticket, false).Open(NewLeg(ticket, true).Seal(f))
	if !fresh || got.To != f.To || !bytes.Equal(got.Payload, f.Payload) {
		t.Errorf("leg: got %v with %d bytes", got.To, len(got.Payload))
	}
	out, in := trunks(t, 1, 2)
	d := out.Seal(TrunkNonce{3}, f)
	if got, ok := in.Open(d); !ok || got.To.Slot != f.To.Slot || !bytes.Equal(got.Payload, f.Payload) {
		t.Errorf("trunk: got %v with %d bytes", got.To, len(got.Payload))
	}
	_, third := trunks(t, 1, 3)
	for name, other := range map[string]*Trunk{"its sender": out, "a third node": third} {
		if _, ok := other.Open(d); ok {
			t.Errorf("%s opened a trunk's datagram", name)
		}
	}
}

func FuzzDecodeTicket(f *testing.F) {
	f.Add(new(Issuer).Issue(time.Unix(1, 0), [8]byte{1}).Encode())
	f.Add(RefusedOff.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		ticket, err := DecodeTicket(b)
		if err == nil && !bytes.Equal(ticket.Encode(), b) || err != nil && !fault.KindOf(err).Valid() {
			t.Errorf("got %x, %v for %x", ticket.Encode(), err, b)
		}
	})
}

// FuzzOpen passes the input as a datagram, which must be rejected, and as the plaintext of a peer that has
// the keys, which must stay within the limits.
func FuzzOpen(f *testing.F) {
	a, b := tunnels(f, "call", "call")
	out, in := trunks(f, 1, 2)
	ticket := new(Issuer).Issue(time.Unix(1, 0), [8]byte{1})
	client, relay := NewLeg(ticket, true), NewLeg(ticket, false)
	f.Add((&Frame{Op: OpHello}).encode(true))
	f.Add((&Frame{Op: OpData, Payload: []byte("x")}).encode(true))
	f.Add((&Frame{Op: OpLoan, Payload: []byte("x")}).encode(true))
	f.Add((&Frame{Op: OpReport, Payload: []byte("x")}).encode(true))
	f.Add(append([]byte{byte(KindStatus), 0, statusSize}, Status{Time: 1}.Encode()...))
	f.Add(Retry(ticket.ID, Cookie{1}))
	f.Fuzz(func(t *testing.T, data []byte) {
		Split(data)
		_, _, tunnel := b.Open(data)
		_, _, leg := relay.Open(data)
		if _, trunk := in.Open(data); tunnel || leg || trunk {
			t.Errorf("accepted a forgery: tunnel %v, leg %v, trunk %v", tunnel, leg, trunk)
		}
		if _, packet, _ := b.Open(a.seal(a.outTag, data)); len(packet) > MaxPacket {
			t.Errorf("got a packet of %d bytes", len(packet))
		}
		if s, ok := DecodeStatus(data); ok && !bytes.HasPrefix(data, s.Encode()) {
			t.Errorf("status %x encodes as %x", data, s.Encode())
		}
		if frame, _, ok := relay.Open(client.seal(client.header, data)); ok {
			want := frame.Op != OpLoan && frame.Op != OpReport // these exist only on legs
			if _, got := in.Open(out.Seal(TrunkNonce{}, frame)); got != want {
				t.Errorf("a trunk accepts the leg's frame %x: got %t, want %t", data, got, want)
			}
		}
	})
}
