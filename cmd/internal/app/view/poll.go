package view

import (
	"fmt"
	"io"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

// WritePoll prints the votes of a message, if it is a poll, in lines that message text cannot imitate.
func WritePoll(w io.Writer, st render.Style, m client.Message, called func(ident.AccountID) string) {
	const sign = "  · "
	for _, line := range refs.PollLines(m.Poll, called) {
		fmt.Fprintln(w, st.Dim(sign+written(w, line, render.Width(sign))))
	}
}
