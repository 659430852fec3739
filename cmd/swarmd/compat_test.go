package main

import (
	"testing"

	"github.com/starling-swarm/starling/test/compat"
)

func TestCompatibleCommands(t *testing.T) { compat.Check(t, "swarmd", compat.Commands(newRoot(nil))) }
