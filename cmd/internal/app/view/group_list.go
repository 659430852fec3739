package view

import (
	"fmt"
	"io"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// WriteGroups lists groups. known is their number including former groups.
func WriteGroups(w io.Writer, all []client.Group, known int) {
	switch {
	case len(all) == 0 && known == 0:
		fmt.Fprintln(w, "no groups yet")
		return
	case len(all) == 0:
		fmt.Fprintln(w, "no active groups; to see past ones: group list --all")
		return
	}
	t := render.NewTable("NAME", "YOU", "FORM", "MEMBERS", "PENDING", "ID")
	for _, g := range all {
		you, members, pending := MembershipText(g), "", ""
		if g.Status == client.GroupJoined {
			you = string(g.Role)
		}
		if n := CountMembers(g.Members); n > 0 {
			members = fmt.Sprint(n)
		}
		if n := len(g.Pending); n > 0 {
			pending = fmt.Sprint(n)
		}
		name := refs.Cell(refs.GroupLabel(g))
		if g.Warning != "" || g.Stranded != nil || len(g.Advice.Inactive)+len(g.Revived)+len(g.Claims) > 0 {
			name += " (!)"
		}
		t.Row(name, you, string(g.Form), members, pending, g.ID.Short()+"…")
	}
	t.Write(w)
	for _, g := range all {
		if g.Stranded != nil {
			fmt.Fprintf(w, "! %s is %s\n", refs.SayGroup(g), StrandedText(g))
		}
	}
}
