package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// WriteDevices prints an account's devices. self is the command prefix for hints.
func WriteDevices(w io.Writer, st render.Style, ds client.Devices, self string, now time.Time) {
	t := render.NewTable("LABEL", "STATUS", "ADDED", "LAST SEEN", "ID")
	for _, d := range ds.Devices {
		label := refs.Cell(d.Label)
		if d.This {
			label += " (this one)"
		}
		t.Row(label, d.Status, render.Ago(d.AddedAt, now), render.Day(d.LastSeen, now), d.ID.String())
	}
	t.Write(w)
	for _, d := range ds.Devices {
		if !d.RemovalAt.IsZero() {
			fmt.Fprintf(w, "\n%s %s will be removed unless it comes online before %s\n", st.Yellow("!"),
				refs.Say(d.Label), render.Minute(d.RemovalAt, now.Location()))
		}
	}
	for _, p := range ds.Pending {
		// The code is left out on purpose: it must come from the new device's own screen.
		fmt.Fprintf(w, "\n%s %s asks to be linked (%s). Type the code that its screen shows:\n  %s device "+
			"approve CODE\n",
			st.Yellow("!"), refs.Say(p.Label), render.Ago(p.AskedAt, now), self)
	}
	if len(ds.Events) > 0 {
		fmt.Fprintln(w)
		t := render.NewTable("WHEN", "WHAT", "BY")
		for _, e := range ds.Events {
			by := ""
			if e.By != nil {
				by = e.By.String()
			}
			t.Row(render.Minute(e.At, now.Location()), e.Kind, by)
		}
		t.Write(w)
	}
}
