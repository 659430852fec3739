package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// ticks are the symbols for the states of an outgoing message.
var ticks = map[client.State]string{
	client.StateQueued: "…", client.StateStored: "✓", client.StateDelivered: "✓✓", client.StateRead: "◉",
	client.StateFailed: "!",
}

// Tick returns the symbol for a state. It is at most two cells wide.
func Tick(s client.State) string { return ticks[s] }

// maxClockGap is the difference between a message's claimed time and its storage time above which both are
// shown. It means that the sender was offline or has a wrong clock.
const maxClockGap = 5 * time.Minute

// WriteMessage prints a message.
//
// No name or text can imitate another speaker or the program. Labels come before the colon and the text after
// it; continuation lines are indented by four spaces, including where a terminal would wrap. Notices begin
// with a dot, which no name does, and a name of more than one word is quoted.
func WriteMessage(w io.Writer, st render.Style, m client.Message, where Place, now time.Time) {
	if m.Notice != nil {
		fmt.Fprintln(w, st.Dim(render.Clock(m.SentAt, now)+" "+
			render.Printable(where.prefix()+"· "+m.Text)))
		return
	}
	name := refs.Author(&m)
	type mark struct {
		on    bool
		text  string
		paint func(string) string
	}
	marks := []mark{
		{m.MentionsMe, "mentions you", st.Yellow},
		{m.MentionsAll, "mentions everybody", st.Yellow},
		// the full ID, which a reply needs
		{m.Request, "request from " + m.From.String(), st.Yellow},
		{m.Unverified, "unverified", st.Yellow},
		{m.Folded, "folded", st.Dim},
		{m.PassedOnBy != nil, "passed on by an admin", st.Yellow},
		{m.Edited, "edited", st.Dim},
		{m.Deleted, "deleted", st.Dim},
		{m.Unsupported, "cannot be shown", st.Yellow},
	}
	if m.ReplyTo != nil {
		marks = append(marks, mark{true, "to #" + m.ReplyTo.Short(), st.Dim})
	}
	if m.Cause != nil {
		marks = append(marks, mark{true, "not sent: " + render.Printable(m.Cause.Error()), st.Yellow})
	}
	if !m.StoredAt.IsZero() && m.StoredAt.Sub(m.SentAt).Abs() > maxClockGap {
		marks = append(marks, mark{true, "came " + render.Clock(m.StoredAt, now), st.Yellow})
	}
	clock, place := render.Clock(m.SentAt, now), render.Printable(where.prefix())
	name = render.Printable(name)
	before := render.Width(clock + " " + place + name)
	line := st.Dim(clock) + " " + st.Cyan(place) + st.Bold(name)
	for _, k := range marks {
		if k.on {
			line += k.paint(" (" + k.text + ")")
			before += render.Width(k.text) + len(" ()")
		}
	}
	if !m.Deleted && !m.Unsupported {
		text := written(w, m.Text, before+len(": "))
		if len(m.Mentions) > 0 {
			text = refs.Highlight(text, where.of(m.Mentions), st.Cyan)
		}
		line += ": " + text
	}
	if m.Mine {
		line += " " + st.Green(ticks[m.State]) + " " + st.Dim(m.State.String())
	}
	fmt.Fprintln(w, line+" "+st.Dim("#"+sessionapi.ShortRef(m)))
}

// written makes message text safe and indents its continuation lines. before is the width already used on the
// first line.
func written(w io.Writer, text string, before int) string {
	columns, _ := render.Room(w)
	return render.Fold(render.PrintableText(text), columns, before, "    ")
}

// WriteSent prints the status of a sent message. to is the recipient's name or ID. A contact may have accepted the
// account without telling it, so only a message to a stranger is called a request.
func WriteSent(w io.Writer, st render.Style, r client.Receipt, to string, stranger bool) {
	if id, err := ident.ParsePeer(to); err == nil {
		to = id.Short() + "…"
	}
	switch r.State {
	case client.StateQueued:
		fmt.Fprintf(w, "%s queued  #%s  to %s\n", st.Yellow("…"), r.ID.Short(), render.Printable(to))
		return
	case client.StateFailed:
		fmt.Fprintf(w, "%s failed  #%s  to %s\n", st.Red("!"), r.ID.Short(), render.Printable(to))
		return
	}
	line := fmt.Sprintf("%s %s  #%s  to %s", st.Green(ticks[r.State]), r.State, r.ID.Short(),
		render.Printable(to))
	if r.Replicas == 1 {
		line += "  on 1 replica"
	} else if r.Replicas > 0 {
		line += fmt.Sprintf("  on %d replicas", r.Replicas)
	}
	if r.Path != ([3]ident.NodeID{}) {
		line += "  via " + arrowPath(r.Path)
	}
	if r.Stored.After(r.Queued) {
		line += "  " + render.Seconds(r.Stored.Sub(r.Queued))
	}
	if r.Request && stranger {
		line += "  (a message request, unless they have added you)"
	}
	fmt.Fprintln(w, line)
}

// arrowPath formats a path of relays.
func arrowPath(path [3]ident.NodeID) string {
	return path[0].Short() + " → " + path[1].Short() + " → " + path[2].Short()
}
