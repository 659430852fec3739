package main

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

func TestRecoveryOnANodeWithoutADirectoryIsAnError(t *testing.T) {
	var now node.Signers
	now.Signers = []ident.NodeID{{1}, {2}, {3}}
	_, err := recovery(&node.Status{}, &now, nil)
	if !errors.Is(err, fault.Unavailable) {
		t.Errorf("got %v, want Unavailable", err)
	}
}
