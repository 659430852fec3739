package callwire

import (
	"encoding/binary"
	"math"
	"reflect"
	"strings"
	"testing"
)

func TestRelaysOfALentTunnelNeverShareANonce(t *testing.T) {
	own, peer := tunnels(t, "call", "call")
	used := map[uint32]bool{}
	seal := func(relay *Tunnel) []byte {
		datagrams := relay.Seal(KindMedia, []byte("sound"))
		if len(datagrams) == 0 {
			return nil
		}
		counter := binary.BigEndian.Uint32(datagrams[0][tagSize:])
		if used[counter] {
			t.Fatalf("counter %d was used twice", counter)
		}
		used[counter] = true
		return datagrams[0]
	}
	first, second := Borrow(own.Keys(), true, 0), Borrow(own.Keys(), true, 0)
	if seal(first) != nil {
		t.Error("a relay has sealed without a lease")
	}
	lease := Lease{}.Next()
	first.Permit(lease)
	for range 10 {
		peer.Open(seal(first))
	}
	lease = lease.Extend(10)
	first.Permit(lease)
	second.Permit(lease.Next())
	for range 10 {
		if _, _, ok := peer.Open(seal(second)); !ok {
			t.Fatal("the peer rejects the second relay's datagram")
		}
	}
	if expected, received := peer.Counts(); expected != 20 || received != 20 {
		t.Errorf("the peer expects %d datagrams and has %d, want 20 of 20", expected, received)
	}

	// The first relay still runs. It reaches the end of its lease, and a late loan does not take it back.
	first.Permit(Lease{After: lease.Last - 100})
	for seal(first) != nil {
		first.Permit(Lease{}.Next())
	}
	if sealed, _ := first.Counters(); sealed > lease.Last {
		t.Errorf("the first relay has sealed up to %d, want at most %d", sealed, lease.Last)
	}
}

func TestLeaseDoesNotWrapAround(t *testing.T) {
	last := Lease{}.Extend(math.MaxUint32 - 1).Next()
	if want := (Lease{After: math.MaxUint32, Last: math.MaxUint32}); last != want || last.Next() != want {
		t.Errorf("got %v and then %v, want %v", last, last.Next(), want)
	}
}

func TestNextRelayRejectsWhatTheLastHasReceived(t *testing.T) {
	own, peer := tunnels(t, "call", "call")
	old, fresh := peer.Seal(KindBye, nil)[0], peer.Seal(KindBye, nil)[0]
	relay := Borrow(own.Keys(), true, 1)
	_, _, replayed := relay.Open(old)
	if _, _, ok := relay.Open(fresh); replayed || !ok {
		t.Errorf("opened the replay: %t, and the new datagram: %t", replayed, ok)
	}
}

func FuzzLoan(f *testing.F) {
	longest := Credentials{strings.Repeat("u", maxCredential), strings.Repeat("p", maxCredential)}
	state := LoanState{Link: 1, Version: 2, Clock: 3, Lease: Lease{4, 5}, Inviter: true, Flags: Muted}
	f.Add(Loan{LoanState: state}.Encode())
	f.Add(Loan{state, &Terms{TunnelKeys{1}, BridgeSetup{Login: Credentials{"a", "b"}, Peer: Agent{Own: longest}}}}.Encode())
	f.Add(Report{Link: 1, Bye: true, Status: Status{Time: 9}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if loan, ok := DecodeLoan(b); ok {
			if again, ok := DecodeLoan(loan.Encode()); !ok || !reflect.DeepEqual(again, loan) {
				t.Errorf("got %+v, want %+v", again, loan)
			}
		}
		if report, ok := DecodeReport(b); ok {
			if again, ok := DecodeReport(report.Encode()); !ok || again != report {
				t.Errorf("got %+v, want %+v", again, report)
			}
		}
	})
}
