package main

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// failing is an error whose text cannot be produced.
type failing struct{}

func (failing) Error() string { panic("secret") }

func TestMessageThatCannotBePrintedLeavesAPlaceholder(t *testing.T) {
	var out, log strings.Builder
	a := newApp(nil, &out, &log)
	a.writeMessages(&out, render.Style{}, []client.Message{{Text: "secret", Cause: failing{}}, {Text: "next"}})
	if got := out.String(); !strings.Contains(got, "(cannot be shown) #") || !strings.Contains(got, "next") {
		t.Errorf("got %q, want a placeholder with a reference, and the next message", got)
	}
	if got := log.String(); !strings.Contains(got, "print message") || strings.Contains(got, "secret") {
		t.Errorf("got the log %q, want the failure without content", got)
	}
}
