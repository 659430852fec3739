package node

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// Push configures the sending of push notifications, which a node does only while its cluster has a web endpoint.
type Push struct {
	Enabled bool     `koanf:"enabled" doc:"send the web app's notifications to push services, over HTTPS"`
	Hosts   []string `koanf:"hosts" doc:"push services besides those of Apple, Google, Microsoft and Mozilla: NAME, *.NAME or NAME:PORT"`
}

func (p *parts) newPushSender() *webpush.Sender {
	n := p.node
	return webpush.New(webpush.Config{Identity: n.key, Hosts: n.cfg.Push.Hosts, Network: n.pushNetwork, Logger: n.log,
		Now: func() time.Time { return p.cluster.Now() }})
}

// notifyFunc returns the node's cluster.Config.Notify.
func (p *parts) notifyFunc() func(context.Context, *pushwire.Batch) []pushwire.Outcome {
	if !p.node.cfg.Push.Enabled {
		return nil
	}
	return p.push.Notify
}

var descPushes = desc("pushes_total", "push notifications by result", "result")

var pushResults = map[pushwire.Step]string{
	pushwire.Accepted: "sent", pushwire.Refused: "refused", pushwire.Expired: "expired",
	pushwire.Unreachable: "unreachable", pushwire.Throttled: "throttled", pushwire.UnknownHost: "unknown_host",
	pushwire.Unreadable: "invalid",
}

func (p *parts) collectPushes(out samples) {
	counts := p.push.Counts()
	for step, result := range pushResults {
		out.counter(descPushes, counts[step], result)
	}
}
