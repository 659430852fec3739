package main

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// A sharedCluster is started by the first test that needs it, and stopped after the last.
type sharedCluster struct {
	nodes int

	once    sync.Once
	dir     string
	file    string
	cluster *node.Embedded
	err     error
}

var (
	oneNode   = &sharedCluster{nodes: 1}
	fiveNodes = &sharedCluster{nodes: 5}
)

// clusterForClients returns the shared cluster for a test that is not about nodes.
func clusterForClients(t testing.TB) *sharedCluster {
	if swarmtest.ForClients(t).Nodes == oneNode.nodes {
		return oneNode
	}
	return fiveNodes
}

func (s *sharedCluster) startNodes() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if s.dir, s.err = os.MkdirTemp("", "sessionctl-test-"); s.err != nil {
		return
	}
	s.cluster, s.err = node.StartEmbedded(ctx, node.EmbeddedConfig{Name: "test", Nodes: s.nodes, NoOps: true})
	if s.err != nil {
		return
	}
	// One node asks for the default proof of work for a username, which takes seconds of a processor.
	if s.err = s.cluster.SetLimit(ctx, "name-stamp-bits", 8); s.err != nil {
		return
	}
	body, err := s.cluster.ClusterFile().Encode()
	if err == nil {
		s.file = filepath.Join(s.dir, "cluster.json")
		err = os.WriteFile(s.file, body, 0o644)
	}
	s.err = err
}

// clusterFile returns the path of the running cluster's file.
func (s *sharedCluster) clusterFile(t testing.TB) string {
	t.Helper()
	s.once.Do(func() { s.startNodes() })
	if s.err != nil {
		t.Fatalf("start cluster: %v", s.err)
	}
	return s.file
}

// join is clusterFile for a test that makes accounts of its own. Such tests run side by side, since most of their time
// they wait. A test calls it once, first of all.
func (s *sharedCluster) join(t *testing.T) string {
	t.Helper()
	swarmtest.Full(t)
	t.Parallel()
	return s.clusterFile(t)
}

// testCluster joins the shared cluster of five nodes.
func testCluster(t *testing.T) string {
	t.Helper()
	return fiveNodes.join(t)
}

func stopShared() {
	for _, s := range []*sharedCluster{oneNode, fiveNodes} {
		if s.cluster != nil {
			_ = s.cluster.Close()
		}
		_ = os.RemoveAll(s.dir)
	}
}
