package main

import (
	"io"
	"testing"

	"github.com/starling-swarm/starling/test/compat"
)

func TestCompatibleCommands(t *testing.T) {
	compat.Check(t, "sessionctl", compat.Commands(newApp(nil, io.Discard, io.Discard).rootCommand()))
}

func TestCompatibleMethods(t *testing.T) {
	released, now := compat.Released(t, "rpc"), compat.Surface{}
	for _, m := range methods() {
		now.Add(m.Name, map[bool]string{true: "returns-array", false: "returns-document"}[m.Lines])
		for _, p := range m.Params {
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
