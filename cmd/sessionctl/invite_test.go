package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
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

	// Carol's first message needs no command to learn that she was admitted to the group.
	if err := c.SetLimit(t.Context(), "user-invites", 1); err != nil {
		t.Fatal(err)
	}
	term.do("-p", "dave", "init", "--name", "Dave", "--invite", invite())
	term.do("-p", "dave", "group", "create", "Family")
	withGroup, _ := term.do("-p", "dave", "invite", "create", "--group", "family")["link"].(string)
	term.do("-p", "carol", "init", "--name", "Carol", "--invite", withGroup)
	term.do("-p", "dave", "sync", "pull")
	term.do("-p", "carol", "send", "Family", "hello")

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

func TestDeviceLinkIsNotTakenForAnInvitation(t *testing.T) {
	testCluster(t)
	pairing, err := account.NewPairing(bytes.NewReader(make([]byte, 16)), fiveNodes.cluster.ClusterFile().Link())
	if err != nil {
		t.Fatal(err)
	}
	link := pairing.Text()
	term := &shell{t: t, home: t.TempDir()}
	if code, _, errs := term.try("init", "--invite", "Join us: "+link); code != 4 ||
		!strings.Contains(errs, "not an invitation") {
		t.Errorf("got exit code %d and %s; want 4 and an explanation", code, errs)
	}
	guided := term.sit(300, 30)
	guided.sees("Paste your invitation")
	guided.press(link, enter)
	guided.sees("not an invitation", "read everything")

	asked := term.sit(300, 30, "device", "link", link)
	asked.sees("read everything", "[y/N]")
	asked.press(enter)
	asked.sees("not confirmed")
	if left, _ := os.ReadDir(filepath.Join(term.home, "profiles")); len(left) > 0 {
		t.Errorf("got the profiles %v, want none", left)
	}
}
