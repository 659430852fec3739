package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

// writeAdvice prints the commands with which an admin keeps two active admins.
func (v Group) writeAdvice(w io.Writer, st render.Style, now time.Time) {
	suggest := func(verb, rest string) {
		fmt.Fprintln(w, "  "+v.Command+" "+verb+" "+render.Quote(refs.GroupArg(v.Group))+rest)
	}
	// Members choose their own names, so only the ID is sure to reach the right one.
	suggestFor := func(verb string, id ident.AccountID) {
		suggest(verb, " "+id.String()+"   # "+render.Printable(v.Called(id)))
	}
	a := v.Advice
	if len(a.Inactive) > 0 {
		fmt.Fprintln(w, st.Red("! no other admin has been active since "+render.Day(a.InactiveSince, now)))
		fmt.Fprintln(w, "  If you lost your devices, nobody would let you back in. Replace or demote them:")
		suggest("promote", " MEMBER")
		for _, id := range a.Inactive {
			suggestFor("demote", id)
		}
	}
	if len(a.Former) > 0 {
		fmt.Fprintln(w, st.Yellow("! a former admin is back as a member. If you are sure that it is them:"))
		for _, id := range a.Former {
			suggestFor("promote", id)
		}
	}
	if a.SecondAdmin {
		fmt.Fprintln(w, st.Yellow("! you are the only admin. Name a second, who is online regularly:"))
		suggest("promote", " MEMBER")
	}
	if len(a.Former) > 0 || a.SecondAdmin {
		suggest("dismiss", "   # leaves the roles as they are")
	}
}
