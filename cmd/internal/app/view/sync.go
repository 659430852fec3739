package view

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// WriteSync lists the shared documents, how far behind each device is, and the jobs that keep failing.
func WriteSync(w io.Writer, s client.SyncStatus, now time.Time) {
	t := render.NewTable("DOCUMENT", "VERSION", "PENDING", "MERGED")
	for _, d := range s.Documents {
		if d.Version != "" || d.Pending > 0 {
			t.Row(d.Name, d.Version, fmt.Sprint(d.Pending), render.Ago(d.MergedAt, now))
		}
	}
	if s.Queued > 0 {
		t.Row("queued messages", "-", fmt.Sprint(s.Queued), "-")
	}
	t.Write(w)
	fmt.Fprintln(w)
	t = render.NewTable("DEVICE", "LABEL", "BEHIND")
	for _, d := range s.Devices {
		label, behind := render.Printable(d.Label), "not reported yet"
		if d.This {
			label += " (this one)"
		}
		if d.Known {
			behind = fmt.Sprint(d.Behind)
		}
		t.Row(d.ID.String()[:8], label, behind)
	}
	t.Write(w)
	fmt.Fprintln(w)
	t = render.NewTable("PART", "DIGEST")
	for _, part := range slices.Sorted(maps.Keys(s.Digests)) {
		t.Row(part, s.Digests[part])
	}
	t.Row("all", s.Digest)
	t.Write(w)
	if len(s.Failing) == 0 {
		return
	}
	fmt.Fprintln(w)
	t = render.NewTable("FAILING JOB", "ATTEMPTS", "FIRST", "CAUSE")
	for _, f := range s.Failing {
		t.Row(f.Job, fmt.Sprint(f.Attempts), render.Ago(f.Since, now), f.Cause)
	}
	t.Write(w)
}
