package view

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestStrandedGroupShowsTheNextStep(t *testing.T) {
	today := time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC)
	for want, stranding := range map[string]client.GroupStranding{
		"From 2027-01-03, any member": {MembersFrom: today.AddDate(0, 0, 1)},
		"group take-over family":      {MembersFrom: today},
		"group decline family":        {MembersFrom: today, OfferedBy: ident.AccountID{5}},
	} {
		v := Group{Command: "group", Called: func(ident.AccountID) string { return "Bob" },
			Group: client.Group{Name: "family", Known: "family", Status: client.GroupJoined, Role: client.RoleMember, Stranded: &stranding}}
		var out strings.Builder
		v.Write(&out, render.StyleFor(&out), today)
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %s, want %q", &out, want)
		}
	}
}

func TestStrandedGroupPromisesNoKeysFromASibling(t *testing.T) {
	today := time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC)
	v := Group{Command: "group", Group: client.Group{Name: "family", Known: "family", Status: client.GroupReturning,
		Stranded: &client.GroupStranding{MembersFrom: today}}}
	var out strings.Builder
	v.Write(&out, render.StyleFor(&out), today)
	if got := out.String(); strings.Contains(got, "waiting for keys") || !strings.Contains(got, "keys once it has moved") {
		t.Errorf("got %s, want it to say that the keys come with the move", got)
	}
}
