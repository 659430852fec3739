package webui

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestPageWarnsOfFilesThatCannotReturnAndShowsHistories(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		for _, keep := range []time.Duration{time.Minute, 0} {
			if _, err := bob.sess.Client.Send(t.Context(), alice.sess.Client.Account().ID, client.Outgoing{Keep: keep,
				Files: []client.File{{Name: "a.txt", Data: strings.NewReader("a")}}}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		alice.do("dialog", "name", "free", "peer", bob.id())
		alice.sees("dialog", "1 file (1.0 kB) cannot be downloaded again")
		alice.do("storage.free", "peer", bob.id())
		alice.do("open", "peer", bob.id())
		alice.sees("rows", "Expires")
		if html := alice.html("rows"); strings.Contains(html, "Expired") {
			t.Errorf("an expired file was removed unasked: %s", html)
		}
		alice.do("storage.free", "peer", bob.id(), "expired", "1")
		alice.sees("rows", "Expired")

		for want, transfer := range map[string]client.HistoryTransfer{
			"1 of 2 messages":           {Messages: 1, Total: 2},
			"1.0 MB of 3.0 MB of files": {Outgoing: true, Messages: 2, Total: 2, Files: 1e6, FilesTotal: 3e6},
		} {
			var out bytes.Buffer
			alice.inTab(func(p *page) { p.tab.execute(&out, "history-progress", transfer) })
			if !strings.Contains(out.String(), want) {
				t.Errorf("got %s, want %q", &out, want)
			}
		}
	})
}
