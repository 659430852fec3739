package main

import (
	"io"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// onCall runs a test with the default profile, its contacts bob and carol, and the stranger mallory. All can write to alice.
func onCall(t *testing.T, test func(s simulatedShell, alice string)) {
	testenv.Extended(t)
	testenv.NoRace(t)
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		s.writeCluster()
		alice := s.do("init --name Alice", "account_id")
		for _, name := range []string{"bob", "carol"} {
			s.do("contact add "+s.do("-p "+name+" init --name "+name, "account_id")+" --nick "+name, "")
		}
		s.do("-p mallory init --name Mallory", "")
		test(s, alice)
	})
}

func TestReceiveFiltersLeaveTheRestForLater(t *testing.T) {
	onCall(t, func(s simulatedShell, alice string) {
		s.do("-p mallory send "+alice+" ACK-stranger", "")
		s.do("-p bob send "+alice+" ACK-old", "")
		time.Sleep(time.Hour)
		page := s.do("send bob page", "id")
		s.do("-p carol send "+alice+" ACK-carol", "")
		s.do("-p bob receive", "")
		s.do("-p bob send "+alice+" ACK-loose", "")
		s.do("-p bob reply "+page+" ACK-reply", "")

		s.says("receive --reply-to "+page, cli.ExitOK, "ACK-reply")
		s.says("receive --reply-to "+page, cli.ExitTimeout, "got 0 of 1")
		s.says("receive --reply-to "+page+" --in carol", cli.ExitUsage, "not in the conversation")
		s.says("receive --from bob --since 5m", cli.ExitOK, "ACK-loose")
		s.says("receive --in carol", cli.ExitOK, "ACK-carol")
		s.says("receive --expect ^ACK", cli.ExitOK, "ACK-old")
		s.says("receive --expect ^ACK", cli.ExitTimeout, "got 0 of 1")
		s.says("receive --expect ^ACK --timeout 1ms", cli.ExitTimeout, "got 0 of 1") // ends before the connection is made
		s.says("receive --from=", cli.ExitUsage, "--from is empty")
		s.says("receive --expect=", cli.ExitUsage, "--expect is empty")
		s.says("receive --from me", cli.ExitUsage, "messages of others")
		s.says("receive --expect ^ACK --strangers", cli.ExitOK, "ACK-stranger")
	})
}

func TestSendWithAUsedIDSaysWhatHappened(t *testing.T) {
	onCall(t, func(s simulatedShell, _ string) {
		const id = " --id 11111111-2222-4333-8444-555555555555"
		s.do("send bob full"+id, "")
		s.says("send carol full"+id, cli.ExitFailed, "another recipient")
		s.says("send bob resolved"+id, cli.ExitFailed, "another text")
		s.says("send bob resolved --at 2h"+id, cli.ExitFailed, "another text")
		s.says("poll create bob When? Friday Sunday"+id, cli.ExitFailed, "another text")
		s.says("send bob full"+id, cli.ExitOK, "already existed")
		s.says("--json send bob full"+id, cli.ExitOK, `"existed":true`)
		s.says("--json send bob full --at 2h"+id, cli.ExitOK, `"status":"stored"`)
	})
}
