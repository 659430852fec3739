package node

import (
	"context"
	"net"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/calling/callrelay"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/onionrouter"
)

// socketBuffer holds the datagrams of all calls while the process is not scheduled.
const socketBuffer = 4 << 20

// Calls configures the call relay, which is part of the role relay.
type Calls struct {
	Enabled     bool          `koanf:"enabled" doc:"relay calls, by UDP and TLS on the port of listen.client"`
	Max         int           `koanf:"max" doc:"participants of calls that this node serves at once"`
	PerAddress  int           `koanf:"per_address" doc:"participants from one IPv4 address or IPv6 /64"`
	Kbits       int           `koanf:"kbits" doc:"kilobits a second that one participant may send, and receive"`
	MaxDuration time.Duration `koanf:"max_duration" doc:"time after which a participant needs a new ticket"`
}

func defaultCalls() Calls {
	d := callrelay.DefaultLimits
	return Calls{true, d.Allocations, d.PerAddress, d.Rate / 1000, d.Duration}
}

// newCallRelay returns nil if the node relays no calls.
func (n *Node) newCallRelay(c *cluster.Node) *callrelay.Relay {
	cfg := n.cfg.Calls
	if !cfg.Enabled || n.cfg.roles()&directory.RoleRelay == 0 {
		return nil
	}
	return callrelay.New(callrelay.Config{
		Identity: n.key,
		Directory: func() *directory.Directory {
			d, _ := c.Directory()
			return d
		},
		Dialer: callrelay.Dialer{
			UDP: n.faults.DialPackets,
			TLS: func(ctx context.Context, to *directory.Node) (net.Conn, error) {
				return rpc.DialCall(ctx, to, n.faults.Dial)
			},
		},
		Limits: callrelay.Limits{Allocations: cfg.Max, PerAddress: cfg.PerAddress, Rate: cfg.Kbits * 1000,
			Duration: cfg.MaxDuration},
		Streams: func() bool {
			web := n.webConfig()
			return web.Enabled() && !web.BehindProxy
		},
	})
}

// takeCall returns the function that takes the TLS connections of calls, or nil.
func (p *parts) takeCall() func(net.Conn) {
	if p.calls == nil {
		return nil
	}
	return p.calls.TakeStream
}

// serveTURN returns the function that serves browsers' TURN connections, or nil.
func (p *parts) serveTURN() func(context.Context, net.Conn) {
	if p.calls == nil {
		return nil
	}
	return p.calls.ServeTURN
}

// probeCalls implements cluster.Config.ProbeCalls. Only a relay has the keys to greet another.
func (p *parts) probeCalls(ctx context.Context, id ident.NodeID) (running, udp bool) {
	if p.calls == nil {
		return false, false
	}
	return p.calls.Probe(ctx, id)
}

// relayCalls runs the call relay until ctx ends. A UDP port that is taken does not stop the node, because
// calls also work over TLS.
func (p *parts) relayCalls(ctx context.Context) error {
	if p.calls == nil {
		<-ctx.Done()
		return nil
	}
	socket, err := p.node.faults.Under().ListenPacket("udp", p.node.cfg.Listen.Client)
	if err != nil {
		p.node.log.Warn("calls use TLS only: the UDP port is not available", "err", err)
	}
	if udp, ok := socket.(*net.UDPConn); ok {
		_ = udp.SetReadBuffer(socketBuffer) // the system may grant less
	}
	p.calls.Run(ctx, machinenet.ReplyFromDestination(socket))
	return nil
}

// callTickets answers requests for call tickets at the end of a circuit, and passes all others on.
type callTickets struct {
	relay   *callrelay.Relay    // nil: calls are off
	storage onionrouter.Storage // nil: the node stores no mailboxes
}

func errNoStorage() *fault.Error {
	return fault.New(fault.Unavailable, "", "this node stores no mailboxes")
}

func (c callTickets) Do(ctx context.Context, tag [32]byte, request []byte) []byte {
	switch ticket := string(request) == callwire.TicketRequest; {
	case ticket && c.relay == nil:
		return callwire.RefusedOff.Encode()
	case ticket:
		return c.relay.Ticket()
	case c.storage == nil:
		return (&envelope.Response{Results: []envelope.Result{{Err: errNoStorage()}}}).Encode()
	}
	return c.storage.Do(ctx, tag, request)
}

func (c callTickets) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(envelope.Seq, []byte) error) error {
	if c.storage == nil {
		return errNoStorage()
	}
	return c.storage.Subscribe(ctx, tag, signed, send)
}
