package view

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// WriteNetStatus prints the size of the cluster, the clock, the account's swarm and the circuits.
func WriteNetStatus(w io.Writer, st render.Style, n client.NetStatus) {
	fmt.Fprintf(w, "%s, %s, directory version %d, clock off by %s\n", render.Count(n.Nodes, "node"),
		render.Count(n.Swarms, "swarm"), n.Version, render.Seconds(n.ClockSkew.Abs()))
	if n.Proxy != "" {
		fmt.Fprintf(w, "through proxy %s\n", render.Printable(n.Proxy))
	}
	writeMailbox(w, st, n.Mailbox)
	fmt.Fprintln(w)
	t := render.NewTable("CIRCUIT", "GUARD", "MIDDLE", "EXIT", "AGE", "ROUND TRIP")
	for _, c := range n.Circuits {
		rtt := "-" // not measured yet
		if c.RTT > 0 {
			rtt = render.Seconds(c.RTT)
		}
		t.Row(c.Purpose, c.Path[0].Short(), c.Path[1].Short(), c.Path[2].Short(), render.Seconds(c.Age), rtt)
	}
	t.Write(w)
	writeNotes(w, st, slices.Concat(n.Caveats, n.Notes))
}

func writeMailbox(w io.Writer, st render.Style, m client.MailboxStatus) {
	switch {
	case len(m.Replicas) == 0:
		return
	case m.Err != nil:
		fmt.Fprintln(w, st.Yellow("! ")+render.Printable(m.Err.Error()))
	case m.Available:
		fmt.Fprintf(w, "your mailbox is available, in swarm %d\n", m.Swarm)
	default:
		fmt.Fprintf(w, "your mailbox is in swarm %d, whose state is not known\n", m.Swarm)
	}
	fmt.Fprintln(w)
	t := render.NewTable("REPLICA", "ADDRESS", "STATE")
	for _, r := range m.Replicas {
		t.Row(r.ID.Short(), render.Printable(r.Addr), r.State)
	}
	t.Write(w)
}

// WritePaths prints the relays of each circuit.
func WritePaths(w io.Writer, st render.Style, n client.NetStatus) {
	for _, c := range n.Circuits {
		fmt.Fprintf(w, "%s %s\n", st.Dim(fmt.Sprintf("%-6s", c.Purpose)),
			strings.Join([]string{"you", arrowPath(c.Path), "storage node"}, " → "))
	}
	writeNotes(w, st, slices.Concat(n.Caveats, n.Notes))
}

func writeNotes(w io.Writer, st render.Style, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(w, st.Yellow("! ")+render.Printable(note))
	}
}
