package service

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestExportsMarkANamesake(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, carol user) {
		carol.must("account.rename", `{"name": "Alice"}`)
		alice.must("group.create", `{"name": "team", "member": "bob"}`)
		time.Sleep(time.Minute) // Bob has a notice only of later joins
		alice.must("group.add", `{"group": "team", "member": "carol"}`)
		time.Sleep(time.Minute)
		carol.must("send", `{"to": "team", "text": "it's me"}`)
		time.Sleep(time.Minute)
		alice.must("send", `{"to": "team", "text": "rehearsal"}`)
		time.Sleep(time.Minute)
		carol.must("react", `{"message": "last:team", "emoji": "👍"}`)
		time.Sleep(time.Minute)

		marked := "Alice (" + carol.id[:10] + "…)"
		for format, want := range map[string][]string{
			"html":  {"added " + marked, "👍 " + marked, ">" + marked + "<"},
			"md":    {carol.id[:10]},
			"jsonl": {"added " + marked, `"from_name":"Alice","from_namesake":true`},
		} {
			done, err := bob.Export(t.Context(), sessionapi.ConvExportRequest{Peer: "team", Format: format, Out: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			text, err := os.ReadFile(done.Value.File)
			for _, part := range want {
				if err != nil || !strings.Contains(string(text), part) {
					t.Errorf("%s: got %s, %v, want %q in it", format, text, err, part)
				}
			}
		}
	})
}
