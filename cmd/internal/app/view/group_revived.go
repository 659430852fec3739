package view

import (
	"fmt"
	"io"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// RevivedText returns the reason why messages wait in a group that has a removed member again.
func RevivedText(name string) string {
	return refs.Say(name) + " was removed, but a restore of the cluster has undone that"
}

// ClaimText returns what a member has told the admins.
func ClaimText(by, name string) string {
	return refs.Say(by) + " says that " + refs.Say(name) + " was removed before a restore of the cluster"
}

// writeRevived prints the undone removals and the claims of such, and what the user can do.
func (v Group) writeRevived(w io.Writer, st render.Style) {
	name := render.Quote(refs.GroupArg(v.Group))
	for _, id := range v.Revived {
		fmt.Fprintln(w, st.Red("! "+RevivedText(v.Called(id))))
	}
	if len(v.Revived) > 0 {
		fmt.Fprintln(w, "  Your messages stay queued until an admin answers. To send them now:")
		fmt.Fprintf(w, "  %s send-anyway %s\n", v.Command, name)
	}
	for _, claim := range v.Claims {
		fmt.Fprintln(w, st.Yellow("! "+ClaimText(v.Called(claim.By), v.Called(claim.Account))))
		fmt.Fprintln(w, "  Their messages wait for your answer:")
		fmt.Fprintf(w, "  %[1]s remove %[2]s %[3]s\n  %[1]s keep %[2]s %[3]s\n", v.Command, name, claim.Account)
	}
}
