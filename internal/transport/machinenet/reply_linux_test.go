package machinenet

import (
	"net"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// All of 127.0.0.0/8 is local, and answers to 127.0.0.1 leave from that address unless they name another.
func TestAnswerLeavesFromTheAddressThatWasAsked(t *testing.T) {
	testenv.Long(t)
	socket, err := ListenPacket("udp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	server := ReplyFromDestination(socket)
	defer server.Close()
	asked := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2), Port: socket.LocalAddr().(*net.UDPAddr).Port}
	client, err := ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	buf := make([]byte, 16)
	for _, conn := range []net.PacketConn{server, client} {
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
	}
	if _, err := client.WriteTo([]byte("?"), asked); err != nil {
		t.Fatal(err)
	}
	_, from, err := server.ReadFrom(buf)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := server.WriteTo([]byte("!"), from); err != nil {
		t.Fatal(err)
	}
	if _, got, err := client.ReadFrom(buf); err != nil || got.String() != asked.String() {
		t.Errorf("got an answer from %v, %v, want one from %v", got, err, asked)
	}
}
