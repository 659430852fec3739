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
		if d.Outdated {
			fmt.Fprintf(w, "\n%s %s runs a release that is too old: upgrade that device\n", st.Yellow("!"), refs.Say(d.Label))
		}
		if !d.RemovalAt.IsZero() {
			fmt.Fprintf(w, "\n%s %s will be removed unless it comes online before %s\n", st.Yellow("!"),
				refs.Say(d.Label), render.Minute(d.RemovalAt, now.Location()))
		}
	}
	if ds.PhraseUnsaved {
		fmt.Fprintf(w, "\n%s %s\n", st.Yellow("!"), UnsavedPhrase(ds))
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

// UnsavedPhrase says where the only copy of the recovery phrase is, if ds.PhraseUnsaved is set.
func UnsavedPhrase(ds client.Devices) string {
	keeper := ds.PhraseKeeper()
	if keeper == nil {
		return "the only copy of the recovery phrase was on a removed device: without it, the account is lost with its last device"
	}
	return refs.Say(keeper.Label) + " has the only copy of the recovery phrase: save it in the app there, under Settings > Security"
}
