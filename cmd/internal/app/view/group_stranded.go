package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// StrandedText returns the reason why a stranded group waits.
func StrandedText(g client.Group) string {
	switch {
	case g.Offered():
		return "waiting for your answer"
	case g.Role == client.RoleAdmin:
		return "waiting for another member to move"
	}
	return "waiting for an admin to move"
}

// writeStranded prints the state of a stranded group, and what the user can do.
func (v Group) writeStranded(w io.Writer, st render.Style, now time.Time) {
	name := render.Quote(refs.GroupArg(v.Group))
	fmt.Fprintln(w, st.Yellow("! not on the new cluster yet: "+StrandedText(v.Group)))
	fmt.Fprintln(w, "  Messages stay queued.")
	switch {
	case v.Offered():
		fmt.Fprintf(w, "  %s has continued the group, and is its admin if you join:\n", refs.Say(v.Called(v.Stranded.OfferedBy)))
		fmt.Fprintf(w, "  %[1]s join %[2]s\n  %[1]s decline %[2]s\n", v.Command, name)
	case v.CanContinue(now):
		fmt.Fprintf(w, "  To continue it now, as its admin:\n  %s take-over %s\n", v.Command, name)
	case v.Status == client.GroupJoined:
		fmt.Fprintf(w, "  From %s, any member can continue it.\n", render.Day(v.Stranded.MembersFrom, now))
	case v.Status == client.GroupReturning:
		fmt.Fprintln(w, "  This device gets the group's keys once it has moved.")
		fmt.Fprintf(w, "  From %s, any member can continue it on a device that had them.\n", render.Day(v.Stranded.MembersFrom, now))
	}
}
