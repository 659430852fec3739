package webui

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestInactiveAdminIsReplacedAndThenDemoted(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		carol := newBrowser(t, w, "Carol")
		carol.do("write", "name", alice.id())
		bobID, carolID := bob.id(), carol.id()
		g, err := alice.sess.Client.CreateGroup(t.Context(), client.GroupInfo{Name: new("family")}, "")
		must(t, err)
		must(t, alice.sess.Client.Group(g.ID).Add(t.Context(), 0, bob.sess.Client.Account().ID, carol.sess.Client.Account().ID))
		time.Sleep(10 * time.Second)
		group := g.ID.String()
		alice.do("group.admin", "group", group, "member", bobID)
		bob.srv.closeProfile(start{Step: "locked"})
		carol.srv.closeProfile(start{Step: "locked"})

		pause(t, w, 31, func() {}, alice)
		alice.do("open", "peer", group)
		alice.sees("notice", "No other admin has been active")
		shown, err := alice.srv.cfg.Service.ShowGroup(t.Context(), sessionapi.GroupRequest{Group: group})
		must(t, err)
		var text strings.Builder
		shown.Write(&text, render.Style{}, time.Now())
		if want := "demote family " + bobID; !strings.Contains(text.String(), want) {
			t.Errorf("got %s, want %q", &text, want)
		}
		doc, err := json.Marshal(sessionapi.GroupOf(shown.Group, shown.Called))
		must(t, err)
		if want := `"inactive_admins":["` + bobID + `"],"inactive_since":`; !strings.Contains(string(doc), want) {
			t.Errorf("got %s, want %s", doc, want)
		}

		wantAdmins := func(want int) {
			t.Helper()
			time.Sleep(5 * time.Second)
			g, err := alice.sess.Client.Group(g.ID).Get(t.Context())
			must(t, err)
			admins := 0
			for _, m := range g.Members {
				if m.Role == client.RoleAdmin {
					admins++
				}
			}
			if banner := alice.html("notice"); admins != want || strings.Contains(banner, "admin") {
				t.Errorf("got %d admins and the banner %s, want %d and none", admins, banner, want)
			}
		}
		alice.do("dialog", "name", "admin-choose")
		alice.sees("dialog", `name="inactive" value="`+bobID)
		alice.do("group.admin", "group", group, "member", carolID, "inactive", bobID)
		wantAdmins(2)

		alice.do("group.demote-inactive", "group", group, "inactive", carolID)
		wantAdmins(1)
	})
}
