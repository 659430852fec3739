package onionrouter

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

func TestCircuitsShareALinkInBothDirections(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 2, func(_ int, c *Config) {
			c.DialLink = nil
			c.DialPeer = func(context.Context, ident.NodeID) (grpc.ClientConnInterface, error) {
				return nil, errors.New("there is only the link")
			}
		})
		a, b := net.Pipe()
		n.nodes[0].router.TakeLink(n.nodes[1].id, a)
		n.nodes[1].router.TakeLink(n.nodes[0].id, b)
		for _, c := range []*rawClient{n.mustCreate(0, 1, 0, 1), n.mustCreate(1, 0, 1, 0)} {
			c.message(onion.Req, 1, make([]byte, 100_000))
			c.hearMessage()
		}
	})
}

func TestNodeWithoutLinksIsReachedAllTheSame(t *testing.T) {
	for name, dial := range map[string]func(context.Context, ident.NodeID) (net.Conn, error){
		"refused": func(context.Context, ident.NodeID) (net.Conn, error) { return nil, errors.New("no") },
		"slow": func(ctx context.Context, _ ident.NodeID) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c := startNet(t, 4, func(_ int, c *Config) { c.DialLink = dial }).mustCreate(0, 1, 2, 3)
				c.message(onion.Req, 1, nil)
				c.hearMessage()
			})
		})
	}
}

// Clients size their windows by the time that a circuit takes to build. On a line of 1 Mbit/s, 100 ms too much keeps
// another chunk queued in front of every message.
func TestDialingLinksBarelyDelaysACircuit(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 4, func(_ int, c *Config) {
			c.DialLink = func(ctx context.Context, _ ident.NodeID) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
		})
		began := time.Now()
		n.mustCreate(0, 1, 2, 3)
		if got, limit := time.Since(began), 30*time.Millisecond; got > limit {
			t.Errorf("got a circuit after %v of fake time, want at most %v", got, limit)
		}
	})
}
