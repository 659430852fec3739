package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// etcd puts each body under a key of its own.
func etcd(ctx context.Context, r run) (out []result, err error) {
	m, err := start(r.dir, "etcd")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.stop()) }()
	for _, n := range r.clients {
		res, err := load(ctx, r, n, func(client int) (put, func(), error) {
			c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.client(client)},
				Logger: zap.NewNop()})
			if err != nil {
				return nil, nil, err
			}
			count := 0
			store := func(ctx context.Context, body []byte) error {
				count++
				_, err := c.Put(ctx, fmt.Sprintf("%d/%d/%d", n, client, count), string(body))
				return err
			}
			return store, func() { _ = c.Close() }, eventually(ctx, func() error { return store(ctx, nil) })
		}, m.processes)
		if err != nil {
			return nil, err
		}
		out = append(out, res)
	}
	return out, nil
}

func etcdMember(at place) (stop func(), err error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir, cfg.LogLevel = fmt.Sprint(at.Index), at.Dir, "error"
	client := []url.URL{{Scheme: "http", Host: at.client(at.Index)}}
	peer := []url.URL{{Scheme: "http", Host: at.peer(at.Index)}}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = client, client
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = peer, peer
	var all []string
	for i := range memberCount {
		all = append(all, fmt.Sprintf("%d=http://%s", i, at.peer(i)))
	}
	cfg.InitialCluster = strings.Join(all, ",")
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	return e.Close, nil
}
