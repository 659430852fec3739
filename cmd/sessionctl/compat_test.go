package main

import (
	"io"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/test/compat"
)

func TestCompatibleCommands(t *testing.T) {
	compat.Check(t, "sessionctl", compat.Commands(newApp(nil, io.Discard, io.Discard).rootCommand()))
}

func TestCompatibleMethods(t *testing.T) {
	released, now := compat.Released(t, "rpc"), compat.Surface{}
	for _, m := range service.Methods() {
		if m.ReturnsArray() {
			now.Add(m.Name, "returns-array")
		} else {
			now.Add(m.Name, "returns-document")
		}
		for _, p := range slices.Concat(m.Params, service.CommonParams) {
			entry := m.Name + " " + p.Name
			now.Add(entry, p.Type)
			if p.Many {
				now.Add(entry, "array")
			}
			_, oldMethod := released[m.Name]
			_, oldParam := released[entry]
			if !p.Required {
				now.Add(entry, "optional")
			} else if oldMethod && !oldParam {
				t.Errorf("%s has a new required parameter %s, which existing callers do not pass", m.Name, p.Name)
			}
		}
	}
	compat.Check(t, "rpc", now)
}
