package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestJoinIsRefusedWithItsCauseAndKeepsTheToken(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, _ := grownCluster(t, 2)
		founder := c.nodes[0]
		l, err := founder.faults.Under().Listen("tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		clients := rpc.NewClientListener(l, rpc.ClientConfig{Identity: founder.node.Identity()})
		founder.node.RegisterClient(clients.Server())
		serving, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = clients.Serve(serving) }()

		secret := private.KeyOf([32]byte{9})
		if err := c.order(Order{Verb: Admit, Ticket: JoinTicket{Key: secret.Signing().Public(),
			Until: unixms.Of(time.Now().Add(time.Hour)), Nodes: 1}}); err != nil {
			t.Fatal(err)
		}
		n := c.add(secret)
		if err := os.Mkdir(n.cfg.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		hostOf := func(n *testNode) string {
			host, _, _ := net.SplitHostPort(n.cfg.PeerAddr)
			return host
		}
		_, port, _ := net.SplitHostPort(l.Addr().String())
		conn, err := rpc.DialNode(founder.cfg.id(), []string{net.JoinHostPort(hostOf(founder), port)}, n.faults.Dial)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		refused := func(why string, change func(*Config)) {
			t.Helper()
			cfg := n.cfg
			change(&cfg)
			_, err := Join(t.Context(), cfg, conn)
			if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), why) {
				t.Errorf("got %v, want %q", err, why)
			}
		}
		refused("300 s behind", func(cfg *Config) { cfg.ClockOffset = -5 * time.Minute })
		refused("port for gossip", func(cfg *Config) { cfg.Join = []string{hostOf(founder) + ":9"} })
		refused("(TCP, for nodes)", func(*Config) {})
		peer, err := n.faults.Under().Listen("tcp", n.cfg.PeerAddr)
		if err != nil {
			t.Fatal(err)
		}
		defer peer.Close()
		refused("(TCP, for clients)", func(cfg *Config) { cfg.ClientAddrs = []string{hostOf(n) + ":9"} })
		c.network.Cut("1", "2")
		refused("node "+c.nodes[1].cfg.id().Short()+" gets no answer", func(*Config) {})
		if d, _ := founder.node.Directory(); len(d.Nodes) != 2 {
			t.Errorf("got %d nodes, want the cluster unchanged", len(d.Nodes))
		}
		c.network.Heal()
		if _, err := Join(t.Context(), n.cfg, conn); err != nil {
			t.Errorf("with the same token: %v", err)
		}

		// The others fail to connect until the node runs. Commands need its name as soon as it does.
		_ = peer.Close()
		time.Sleep(2 * time.Second)
		n.cfg.Name = "friend"
		n.start()
		nodes := founder.node.Status(t.Context()).Nodes
		if !slices.ContainsFunc(nodes, func(s NodeStatus) bool { return s.Name == "friend" && s.Reachable }) {
			t.Error("the status lacks the name of the new node")
		}
	})
}
