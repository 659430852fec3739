package admin

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestRequestIsDecryptedOnceForEachHead(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	genesis, err := groups.NewGenesis(rand.Reader)
	must(err)
	keys, err := groups.NewKeys(rand.Reader)
	must(err)
	s, first, err := groups.Create(rand.Reader, now, genesis, ident.ClusterID{}, ident.AccountID{5, 1}, keys, nil,
		groups.Info{Name: "club"}, groups.FormShared)
	must(err)
	slot, _, err := s.Needs(first.Commit)
	must(err)
	must(s.Apply(now, first.Commit, first.Find(slot)))
	commit := func(ch groups.Change) {
		p, err := s.Propose(rand.Reader, now, ch)
		must(err)
		must(s.Apply(now, p.Commit, nil))
	}
	invite, seed, err := groups.NewInvite(rand.Reader, groups.FormShared, now.Add(time.Hour), 1, 0)
	must(err)
	commit(invite)
	serial := s.Invites()[0].Serial
	invitation, err := s.Invitation(serial, seed)
	must(err)
	newcomer, err := groups.NewKeys(rand.Reader)
	must(err)
	ask := store.GroupAsk{Kind: member.AskRequest}
	ask.Body, err = invitation.Request(ident.AccountID{5, 2}, newcomer, nil)
	must(err)

	var cache openedAsks
	opened := cache.open(s, ask)
	must(opened.err)
	cache.keepOnly([]store.GroupAsk{ask})
	if cache.open(s, ask).change.Adds[0].Member != opened.change.Adds[0].Member {
		t.Error("got a second decryption, want the result of the first")
	}
	commit(groups.Change{Kind: groups.KindRevokeInvite, Serial: serial})
	if err := cache.open(s, ask).err; !errors.Is(err, fault.NotFound) {
		t.Errorf("after the link was revoked: got %v, want not found", err)
	}
	cache.keepOnly(nil)
	if len(cache.byBody) != 0 {
		t.Errorf("got %d entries without a request, want none", len(cache.byBody))
	}
}
