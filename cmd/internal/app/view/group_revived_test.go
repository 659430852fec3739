package view

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestGroupNamesARevivedMemberAndTheAnswers(t *testing.T) {
	bob, carol := ident.AccountID{5, 1}, ident.AccountID{5, 2}
	names := map[ident.AccountID]string{bob: "Bob", carol: "Carol\x1b[2J"}
	for name, c := range map[string]struct {
		group client.Group
		want  []string
	}{
		"member": {client.Group{Revived: []ident.AccountID{carol}}, []string{"Carol", "was removed", "sessionctl group send-anyway "}},
		"admin": {client.Group{Claims: []client.GroupClaim{{By: bob, Account: carol}}},
			[]string{"Bob says that", "sessionctl group remove ", "sessionctl group keep ", carol.String()}},
	} {
		var out strings.Builder
		v := Group{Group: c.group, Called: func(id ident.AccountID) string { return names[id] }, Command: "sessionctl group"}
		v.Write(&out, render.Style{}, time.Time{})
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: got %q, want %q in it", name, out.String(), want)
			}
		}
		if strings.Contains(out.String(), "\x1b") {
			t.Errorf("%s: got %q, want no escape sequence", name, out.String())
		}
	}
}
