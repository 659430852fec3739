package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/swarmtest"
)

func TestInvitationLeadsIntoAPrivateCluster(t *testing.T) {
	t.Parallel()
	c := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	invite := func() string {
		link, err := c.Invite(t.Context(), "friend")
		if err != nil {
			t.Fatal(err)
		}
		return link
	}
	invitation := invite()
	term := &shell{t: t, home: t.TempDir(), file: c.ClusterFile().Link().String()}
	account := term.do("-p", "alice", "init", "--name", "Alice", "--invite", invitation)
	phrase, _ := account["recovery_phrase"].(string)
	for why, flags := range map[string][]string{"by invitation only": nil, "used": {"--invite", invitation},
		"cut off": {"--invite", invitation[:101]}} {
		code, _, errs := term.try(append([]string{"-p", "eve", "init", "--name", "Eve"}, flags...)...)
		if code != 4 || !strings.Contains(errs, why) {
			t.Errorf("got exit code %d and %s; want 4 and %q", code, errs, why)
		}
	}

	term.home = t.TempDir()
	bob := term.sit(300, 30)
	bob.sees("What do others call you?")
	bob.press("Bob", enter)
	bob.sees("Paste an invitation")
	bob.press(invite(), enter)
	bob.sees("24 words")

	term.home = t.TempDir()
	alice := term.sit(300, 30)
	alice.sees("/link", "/restore")
	alice.press("/restore", enter)
	alice.sees("Type the 24 words")
	alice.press(phrase, enter)
	alice.sees("such a device")
	alice.press("no", enter)
	alice.sees(fmt.Sprint("starling:", account["account_id"]), "● online")
}
