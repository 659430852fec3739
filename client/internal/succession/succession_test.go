package succession

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func onDay(n int) unixms.Time { return unixms.Time(1).Add(time.Duration(n) * day) }

var bob, carol = ident.AccountID{5, 1}, ident.AccountID{5, 2}

func TestClaimNeedsKeepDaysAndAtLeastSixty(t *testing.T) {
	for _, c := range []struct {
		keep, at int
		want     bool
	}{{14, 59, false}, {14, 60, true}, {90, 89, false}, {90, 90, true}, {365, 364, false}} {
		w := Watch{Active: onDay(0)}
		if got := w.Add(Claim{bob, onDay(c.at)}, time.Duration(c.keep)*day); got != c.want {
			t.Errorf("keep-days %d, day %d: got %t, want %t", c.keep, c.at, got, c.want)
		}
	}
}

func TestFirstClaimCountsUntilItLapsesOrAnAdminReturns(t *testing.T) {
	w := Watch{Active: onDay(0)}
	w.Add(Claim{bob, onDay(60)}, 0)
	if w.Add(Claim{carol, onDay(73)}, 0) || !w.Add(Claim{carol, onDay(74)}, 0) {
		t.Errorf("got the claims %v, want a second one only on day 74", w.Claims)
	}
	if _, ok := w.ClaimOf(carol, onDay(80)); ok {
		t.Error("an invitation counts before the notice has passed")
	}
	if c, ok := w.ClaimOf(bob, onDay(67)); !ok || c.At != onDay(60) {
		t.Errorf("got %v, %t, want the earlier claim for an invitation that is read late", c, ok)
	}
	w.Active = onDay(75)
	if _, pending := w.Pending(onDay(76)); pending {
		t.Error("a claim is pending after an admin's commit")
	}
}

func TestWatchStaysSmall(t *testing.T) {
	w := Watch{Active: onDay(0)}
	for i := range 100 {
		w.Add(Claim{bob, onDay(60 + 14*i)}, 0)
	}
	if len(w.Claims) != maxClaims {
		t.Errorf("got %d claims, want %d", len(w.Claims), maxClaims)
	}
}

func TestCommitsThatVeto(t *testing.T) {
	claim := Claim{bob, onDay(100)}
	for _, c := range []struct {
		name            string
		commit, invited int
		want            bool
	}{
		{"before the absence", 40, 107, false},
		{"during the absence", 41, 107, true},
		{"during the notice", 107, 107, true},
		{"after the invitation", 108, 107, false},
		{"before a late invitation", 108, 120, true},
	} {
		if got := Vetoes(onDay(c.commit), claim, onDay(c.invited), 0); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
