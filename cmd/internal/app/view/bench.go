package view

import (
	"fmt"
	"io"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// WriteDeliver prints the result of "bench deliver".
func WriteDeliver(w io.Writer, d sessionapi.BenchDeliver) {
	fmt.Fprintf(w, "deliver: %d messages of %d B through 3 relays, %s\n", d.N, d.Size, d.Cluster)
	t := render.NewTable("P50", "P90", "P99", "MAX", "MEAN", "TO GUARD", "FROM GUARD")
	t.Row(render.Milliseconds(d.P50), render.Milliseconds(d.P90), render.Milliseconds(d.P99),
		render.Milliseconds(d.Max), render.Milliseconds(d.Mean), fmt.Sprintf("%d B", d.Sent),
		fmt.Sprintf("%d B", d.Received))
	t.Write(w)
}

// WriteStore prints the result of "bench store".
func WriteStore(w io.Writer, d sessionapi.BenchStore) {
	fmt.Fprintf(w, "store: bodies of %d B, acknowledged on disk by a majority, through 3 relays, %s\n",
		d.Size,
		d.Cluster)
	t := render.NewTable("CLIENTS", "STORES/S", "P50", "P99", "PROCESSOR")
	for _, r := range d.Results {
		t.Row(fmt.Sprint(r.Clients), fmt.Sprintf("%.0f", r.PerSecond), fmt.Sprintf("%.1f ms", r.P50),
			fmt.Sprintf("%.1f ms", r.P99), fmt.Sprintf("%.2f ms a store", r.Processor))
	}
	t.Write(w)
}

// WriteFileBench prints the result of "bench file".
func WriteFileBench(w io.Writer, d sessionapi.BenchFile) {
	fmt.Fprintf(w, "file: %s from device to device through 3 relays, %s\n", render.Size(d.Size), d.Cluster)
	t := render.NewTable("ALL", "UP", "DOWN", "FIRST BYTE", "MEMORY", "UP WITHOUT RELAYS", "TLS COPY")
	rate := func(mb float64) string {
		if mb == 0 {
			return "-"
		}
		return fmt.Sprintf("%.1f MB/s", mb)
	}
	t.Row(rate(d.Rate), rate(d.Up), rate(d.Down), render.Milliseconds(d.FirstByte), render.Size(d.Memory),
		rate(d.Direct), rate(d.Copy))
	t.Write(w)
	fmt.Fprintf(w, "a message meanwhile: %s, %s without the file\n", render.Milliseconds(d.Busy),
		render.Milliseconds(d.Idle))
}

// WriteFailover prints the result of "bench failover".
func WriteFailover(w io.Writer, d sessionapi.BenchFailover) {
	fmt.Fprintf(w, "failover: longest wait of a round in which a node is killed, embedded cluster of %d "+
		"nodes, %d rounds each\n", d.Nodes, d.Rounds)
	t := render.NewTable("KILLED", "LEADS", "STORED", "WORST", "PUSHED", "WORST")
	for _, r := range d.Results {
		t.Row(r.Role, fmt.Sprint(r.Leads), render.Milliseconds(r.Stored.Median),
			render.Milliseconds(r.Stored.Max),
			render.Milliseconds(r.Pushed.Median), render.Milliseconds(r.Pushed.Max))
	}
	t.Write(w)
}

// WriteGroupBench prints the result of "bench group".
func WriteGroupBench(w io.Writer, d sessionapi.BenchGroup) {
	fmt.Fprintf(w, "group of form %s: %d members online, %d messages of %d B through 3 relays, %s\n", d.Form,
		d.Members, d.Messages, d.Size, d.Cluster)
	fmt.Fprintf(w, "  circuits of all %.1f s, filled by requests to join %.1f s, all devices in %.1f s\n\n",
		d.Circuits, d.Fill, d.Enter)
	t := render.NewTable("", "P50", "P99", "MAX")
	for _, r := range []struct {
		name string
		d    sessionapi.BenchSpread
	}{{"message opened by a member", d.Push}, {"message opened by all", d.All},
		{"new keys after a removal", d.Removal.Renewed}} {
		t.Row(r.name, render.Milliseconds(r.d.P50), render.Milliseconds(r.d.P99),
			render.Milliseconds(r.d.Max))
	}
	t.Write(w)
	fmt.Fprintf(w, "\nremoval: made in %s, stored in %s; the admin sends %d B, a member fetches a slot of "+
		"%d B and the commit of %d B\n", render.Milliseconds(d.Removal.Make),
		render.Milliseconds(d.Removal.Store),
		d.Removal.AdminBytes, d.Removal.SlotBytes, d.Removal.CommitBytes)
	fmt.Fprintf(w, "one by one to inboxes: %s each (%d measured), %s for all: %.1f times as long\n",
		render.Milliseconds(d.Pairwise.Each), d.Pairwise.Measured, render.Milliseconds(d.Pairwise.All),
		d.Pairwise.Ratio)
}

// WritePlays prints the result of "e2e run".
func WritePlays(w io.Writer, st render.Style, doc sessionapi.ScenarioRun) {
	converged := func(p sessionapi.ScenarioPlay, v float64) string {
		if p.Changes == 0 {
			return "-"
		}
		return render.Milliseconds(v)
	}
	t := render.NewTable("SCENARIO", "DEVICES", "FAULT", "RESULT", "TIME", "CHANGES", "P50", "P95", "NOTE")
	for _, p := range doc.Plays {
		result, broken := "ok", "-"
		if !p.OK {
			result = "FAILED"
		}
		if p.Fault {
			broken = sessionapi.DescribeFault(p.FaultKind)
		}
		t.Row(p.Scenario, fmt.Sprint(p.Devices), broken, result, render.Milliseconds(p.MS),
			fmt.Sprint(p.Changes),
			converged(p, p.P50), converged(p, p.P95), p.Note)
	}
	t.Write(w)
	fmt.Fprintf(w, "\n%d passed, %d failed, ", doc.Passed, doc.Failed)
	if len(doc.NotRun) > 0 {
		fmt.Fprintf(w, "%d not run, ", len(doc.NotRun))
	}
	fmt.Fprintf(w, "%s, seed %d\n", doc.Cluster, doc.Seed)
	if doc.Changes > 0 {
		fmt.Fprintf(w, "%d changes converged without faults: p50 %s, p95 %s\n", doc.Changes,
			st.Cyan(render.Milliseconds(doc.P50)), st.Cyan(render.Milliseconds(doc.P95)))
	}
}

// WriteWAN prints the result of "bench wan".
func WriteWAN(w io.Writer, d sessionapi.BenchWAN) {
	fmt.Fprintf(w, "wan: %g ms on every link", d.Delay)
	if d.Users > 0 {
		fmt.Fprintf(w, ", %d users, nodes at %g Mbit/s", d.Users, d.NodeMbit)
	}
	if d.Mbit > 0 {
		fmt.Fprintf(w, ", clients at %g Mbit/s", d.Mbit)
	}
	if d.Loss > 0 {
		fmt.Fprintf(w, ", %g %% loss on clients' lines", d.Loss)
	}
	fmt.Fprintln(w)
	number := func(n float64) string {
		if n == 0 {
			return "-"
		}
		return fmt.Sprint(n)
	}
	t := render.NewTable("", "MEASURED", "FLOOR", "WANTED", "UNIT", "")
	for _, r := range d.Rows {
		wanted, verdict := number(r.Wanted), ""
		if r.AtLeast {
			wanted += " or more"
		}
		if !r.Met {
			verdict = "missed"
		}
		t.Row(r.What, fmt.Sprint(r.Measured), number(r.Floor), wanted, r.Unit, verdict)
	}
	t.Write(w)
}
