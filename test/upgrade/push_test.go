package upgrade

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestEarlierClientNotifiesInGroupsOnly(t *testing.T) {
	testenv.Long(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	old, service, ctx := build(t, ThirdRelease), pushtest.New(), t.Context()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	service.Start(listener, new(net.Dialer).DialContext)
	defer func() { check(service.Close()) }()
	cluster := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 3, PushNetwork: service.Network()})
	check(cluster.SetWeb(ctx, 0, webgate.Config{Host: "127.0.0.1", Port: testenv.Ports(t, 1), NoApp: true}))
	l := &lab{T: t, dir: t.TempDir()}
	file, err := cluster.ClusterFile().Encode()
	check(err)
	check(os.WriteFile(filepath.Join(l.dir, "cluster.json"), file, 0o600))

	phone, _, err := client.Create(ctx, client.Config{Dir: t.TempDir(), Cluster: cluster.ClusterFile()}, "phone")
	check(err)
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- phone.Run(running) }()
	me := phone.Account().ID.String()
	l.ok(old, "sessionctl", "init", "--name", "old")
	l.ok(old, "sessionctl", "send", me, "hello")
	l.until("the phone has the message", func() bool {
		all, _ := phone.Messages(ctx, client.Filter{})
		if len(all) > 0 {
			_, err := phone.AddContact(ctx, all[0].From, "")
			check(err)
			_, err = phone.Send(ctx, all[0].From, client.Outgoing{Text: "with a tag key"})
			check(err)
		}
		return len(all) > 0
	})
	l.ok(old, "sessionctl", "receive", "--expect", "with a tag key")
	l.ok(old, "sessionctl", "group", "create", "team", me)
	l.until("the phone has joined", func() bool {
		groups, _ := phone.Groups(ctx)
		return len(groups) == 1 && groups[0].Status == client.GroupJoined
	})
	state, err := phone.WebPush().Get(ctx)
	check(err)
	browser := service.Subscribe(pushtest.Google, state.Key)
	check(phone.WebPush().Subscribe(ctx, client.WebPushSubscription{Endpoint: browser.Endpoint, P256DH: browser.Public(),
		Auth: browser.Auth[:], Origin: "https://chat.example.net"}))
	check(phone.Flush(ctx))
	stop()
	check(<-ended)
	check(phone.Close())

	l.ok(old, "sessionctl", "send", me, "could be a receipt")
	time.Sleep(10 * time.Second)
	if got := browser.Take(); len(got) > 0 {
		t.Errorf("got %d notifications for an unmarked store in the inbox, want none", len(got))
	}
	l.ok(old, "sessionctl", "send", "team", "to the group")
	l.until("the phone is notified", func() bool { return len(browser.Take()) > 0 })
	l.until("the push node has counted it", func() bool {
		resp, err := http.Get("http://" + cluster.Nodes()[0].OpsAddr + "/metrics")
		check(err)
		defer resp.Body.Close()
		metrics, err := io.ReadAll(resp.Body)
		check(err)
		return strings.Contains(string(metrics), `swarmd_pushes_total{result="sent"} 1`+"\n")
	})
}
