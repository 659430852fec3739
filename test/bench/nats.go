package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/nats-io/nats-server/v2/server"
	natsio "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// nats publishes each body to one stream of three replicas, which are synced before they answer.
func nats(ctx context.Context, r run) (out []result, err error) {
	m, err := start(r.dir, "nats")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.stop()) }()
	connect := func(client int) (jetstream.JetStream, func(), error) {
		c, err := natsio.Connect("nats://" + m.client(client))
		if err != nil {
			return nil, nil, err
		}
		js, err := jetstream.New(c)
		return js, c.Close, err
	}
	err = eventually(ctx, func() error {
		js, leave, err := connect(0)
		if err != nil {
			return err
		}
		defer leave()
		_, err = js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: "bench", Subjects: []string{"bench.*"},
			Storage: jetstream.FileStorage, Replicas: memberCount})
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, n := range r.clients {
		res, err := load(ctx, r, n, func(client int) (put, func(), error) {
			js, leave, err := connect(client)
			return func(ctx context.Context, body []byte) error {
				_, err := js.Publish(ctx, fmt.Sprintf("bench.%d", client), body)
				return err
			}, leave, err
		}, m.processes)
		if err != nil {
			return nil, err
		}
		out = append(out, res)
	}
	return out, nil
}

func natsMember(at place) (stop func(), err error) {
	o := &server.Options{ServerName: fmt.Sprint("n", at.Index), Host: "127.0.0.1", Port: at.Ports[2*at.Index],
		NoSigs: true, JetStream: true, StoreDir: at.Dir, SyncAlways: true,
		Cluster: server.ClusterOpts{Name: "bench", Host: "127.0.0.1", Port: at.Ports[2*at.Index+1]}}
	for i := range memberCount {
		o.Routes = append(o.Routes, &url.URL{Scheme: "nats", Host: at.peer(i)})
	}
	s, err := server.NewServer(o)
	if err != nil {
		return nil, err
	}
	s.Start()
	return func() { s.Shutdown(); s.WaitForShutdown() }, nil
}
