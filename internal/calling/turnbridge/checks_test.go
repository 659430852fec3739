package turnbridge

import (
	"net"
	"testing"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

var (
	first, second = callwire.Credentials{User: "one", Password: "1"}, callwire.Credentials{User: "two", Password: "2"}
	standIn       = callwire.Credentials{User: "bridge", Password: "3"}
)

// restarted returns the bridge of a side that has restarted ICE.
func restarted(own, peer callwire.Credentials) *Bridge {
	b := NewServer(1).Open(own == first, func([]byte) {})
	b.Configure(callwire.BridgeSetup{Login: own, Browser: callwire.Agent{Remote: standIn},
		Peer: callwire.Agent{Own: peer, Remote: own}})
	return b
}

func TestBridgeNominatesForAPeerThatIsNotConnected(t *testing.T) {
	check := func(password string) []byte {
		return build(stun.TransactionID, stun.BindingRequest, stun.NewUsername("one:two"),
			stun.RawAttribute{Type: stun.AttrICEControlled, Value: []byte("12345678")},
			stun.NewShortTermIntegrity(password))
	}
	b := restarted(first, second)
	if replies := b.Deliver(check("wrong")); len(replies) > 0 {
		t.Errorf("got %d replies to a check with a wrong password, want none", len(replies))
	}
	replies := b.Deliver(check(first.Password))
	answer, nomination := new(stun.Message), new(stun.Message)
	if len(replies) != 2 || stun.Decode(replies[0], answer) != nil || stun.Decode(replies[1], nomination) != nil {
		t.Fatalf("got %x, want an answer and a check", replies)
	}
	user, _ := nomination.Get(stun.AttrUsername)
	if answer.Type != stun.BindingSuccess || stun.NewShortTermIntegrity(first.Password).Check(answer) != nil ||
		string(user) != "two:one" || !nomination.Contains(stun.AttrUseCandidate) ||
		stun.NewShortTermIntegrity(second.Password).Check(nomination) != nil {
		t.Errorf("got %v and %v for %s, want a success and a nomination with the signalled credentials", answer,
			nomination, user)
	}
	if got := restarted(second, first).Deliver(replies[1]); len(got) != 1 {
		t.Errorf("another bridge sends %d replies to the check, want only the answer", len(got))
	}
	b.Deliver([]byte{22}) // DTLS
	if got := b.Deliver(check(first.Password)); len(got) != 1 {
		t.Errorf("got %d replies once the peer is connected, want only the answer", len(got))
	}
}

func FuzzServerAdmitsNobodyWithoutTheLogin(f *testing.F) {
	allocate := stun.NewType(stun.MethodAllocate, stun.ClassRequest)
	udp := stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{protocolUDP, 0, 0, 0}}
	f.Add(build(stun.TransactionID, allocate, udp))
	f.Add(build(stun.TransactionID, allocate, udp, stun.NewUsername(first.User), stun.MessageIntegrity("key")))
	f.Add(build(stun.TransactionID, stun.BindingRequest))
	f.Add(channelData(minChannel, []byte("sound")))
	f.Fuzz(func(t *testing.T, message []byte) {
		b := restarted(first, second)
		b.send = func([]byte) { t.Error("a packet has reached the tunnel") }
		b.server.Receive(message, &net.UDPAddr{IP: net.IP{198, 51, 100, 1}, Port: 9}, func(answer []byte) {
			if len(answer) > 52 || len(message) < 28 {
				t.Errorf("answered %d bytes with %d", len(message), len(answer))
			}
		})
		if _, by := b.State(); by != 0 {
			t.Error("got an allocation")
		}
		b.Deliver(message)
	})
}
