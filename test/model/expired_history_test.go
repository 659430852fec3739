package model

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A script cannot stop a device between its link and the offer, so the history is sent separately.
func TestExpiredHistoryIsSentAgain(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, before := range map[string]string{"unsent": "off A1; off A2", "unread": "off A2"} {
		t.Run(name, func(t *testing.T) {
			out := withModel(t, shortSetup, func(m *model) {
				m.playText(`account A; account B; contacts A1 B1; send B1 A old; sleep 10s
link A1 A2 no-history; link A1 A3 no-history; sleep 10s; ` + before)
				m.playText("history A1 A2; sleep 1m; downtime 31d; check; expect A2 has old; expect A3 lacks old")
			})
			if len(out.findings) > 0 {
				t.Errorf("got %v, want no finding", out.findings)
			}
		})
	}
}

func TestSiblingReplacesTheHistoryOfARevokedDevice(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	out := withModel(t, shortSetup, func(m *model) {
		m.playText(`account A; account B; contacts A1 B1; send B1 A old; sleep 10s
link A1 A2 no-history; link A1 A3 no-history; link A1 A4 history; sleep 10s; off A2`)
		m.playText(`history A1 A2; sleep 1m; off A1; downtime 31d; on A2; sleep 1m; expect A2 lacks old
revoke A2 A1; check; expect A2 has old; expect A3 lacks old`)
	})
	if len(out.findings) > 0 {
		t.Errorf("got %v, want no finding", out.findings)
	}
}
