// Package turntest is a TURN client for tests. It works on any connection, so also in fake time.
package turntest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge"
	"github.com/starling-swarm/starling/internal/notify"
)

// A Client is one socket of a browser.
type Client struct {
	Login    callwire.Credentials
	Nonce    []byte         // from the last challenge
	Relayed  netip.AddrPort // after Allocate
	Received chan []byte    // packets from the peer
	Closed   chan struct{}  // closed when the connection has ended

	conn      net.Conn
	realm     []byte
	responses chan *stun.Message
}

// New takes over a connection, which is a connected UDP socket unless stream is set.
func New(conn net.Conn, stream bool, login callwire.Credentials) *Client {
	c := &Client{Login: login, Received: make(chan []byte, 4096), Closed: make(chan struct{}), conn: conn,
		responses: make(chan *stun.Message, 16)}
	go c.read(stream)
	return c
}

func (c *Client) read(stream bool) {
	defer close(c.Closed)
	for buf := make([]byte, turnbridge.MaxMessage); ; {
		b, err := c.next(buf, stream)
		if err != nil {
			return
		}
		m := new(stun.Message)
		switch {
		case !stun.IsMessage(b):
			notify.Offer(c.Received, bytes.Clone(b[4:4+binary.BigEndian.Uint16(b[2:])]))
		case stun.Decode(b, m) != nil:
		case m.Type.Class == stun.ClassIndication:
			packet, _ := m.Get(stun.AttrData)
			notify.Offer(c.Received, packet)
		default:
			notify.Offer(c.responses, m)
		}
	}
}

func (c *Client) next(buf []byte, stream bool) ([]byte, error) {
	if stream {
		return turnbridge.ReadMessage(c.conn, buf)
	}
	n, err := c.conn.Read(buf)
	return buf[:n], err
}

// Close closes the connection.
func (c *Client) Close() {
	_ = c.conn.Close()
	<-c.Closed
}

// ErrNoAnswer is the error of a request that the server ignores for two seconds.
var ErrNoAnswer = errors.New("the TURN server does not answer")

// A Refusal is an error response.
type Refusal stun.ErrorCode

func (r Refusal) Error() string { return fmt.Sprint("TURN error ", int(r)) }

// Request sends a request, with credentials if the client has a nonce. Errors: ErrNoAnswer, Refusal.
func (c *Client) Request(method stun.Method, attributes ...stun.Setter) (*stun.Message, error) {
	parts := append([]stun.Setter{stun.TransactionID, stun.NewType(method, stun.ClassRequest)}, attributes...)
	integrity := stun.NewLongTermIntegrity(c.Login.User, string(c.realm), c.Login.Password)
	if c.Nonce != nil {
		parts = append(parts, stun.NewUsername(c.Login.User), stun.Realm(c.realm), stun.Nonce(c.Nonce), integrity)
	}
	request := stun.MustBuild(parts...)
	ctx, stop := context.WithTimeout(context.Background(), 2*time.Second)
	defer stop()
	for ctx.Err() == nil {
		_, _ = c.conn.Write(request.Raw)
		select {
		case m := <-c.responses:
			if m.TransactionID != request.TransactionID {
				continue
			}
			var code stun.ErrorCodeAttribute
			if code.GetFrom(m) == nil {
				return m, Refusal(code.Code)
			}
			return m, integrity.Check(m)
		case <-time.After(250 * time.Millisecond):
		}
	}
	return nil, ErrNoAnswer
}

// UDP is the attribute that asks for an allocation for UDP.
var UDP = stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{17, 0, 0, 0}}

// Challenge fetches a nonce.
func (c *Client) Challenge() error {
	c.Nonce = nil
	m, err := c.Request(stun.MethodAllocate, UDP)
	if err != Refusal(stun.CodeUnauthorized) {
		return fmt.Errorf("want a challenge, got: %w", err)
	}
	c.Nonce, _ = m.Get(stun.AttrNonce)
	c.realm, _ = m.Get(stun.AttrRealm)
	return nil
}

// Allocate makes an allocation, with a permission for the tunnel's other end.
func (c *Client) Allocate() error {
	if err := c.Challenge(); err != nil {
		return err
	}
	m, err := c.Request(stun.MethodAllocate, UDP)
	if err != nil {
		return err
	}
	var relayed stun.XORMappedAddress
	if err := relayed.GetFromAs(m, stun.AttrXORRelayedAddress); err != nil {
		return err
	}
	c.Relayed = netip.MustParseAddrPort(relayed.String())
	_, err = c.Request(stun.MethodCreatePermission, Peer(c.Other()))
	return err
}

// Other returns the address of the tunnel's other end.
func (c *Client) Other() netip.AddrPort {
	ip := c.Relayed.Addr().As4()
	ip[3] = 3 - ip[3]
	return netip.AddrPortFrom(netip.AddrFrom4(ip), c.Relayed.Port())
}

// A Peer is the attribute XOR-PEER-ADDRESS.
type Peer netip.AddrPort

// AddTo implements stun.Setter.
func (p Peer) AddTo(m *stun.Message) error {
	at := netip.AddrPort(p)
	return stun.XORMappedAddress{IP: at.Addr().AsSlice(), Port: int(at.Port())}.AddToAs(m, stun.AttrXORPeerAddress)
}

// Send sends a packet to the tunnel's other end.
func (c *Client) Send(packet []byte) { c.SendTo(c.Other(), packet) }

// SendTo sends a packet in a Send indication.
func (c *Client) SendTo(to netip.AddrPort, packet []byte) {
	m := stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodSend, stun.ClassIndication), Peer(to),
		stun.RawAttribute{Type: stun.AttrData, Value: packet})
	_, _ = c.conn.Write(m.Raw)
}
