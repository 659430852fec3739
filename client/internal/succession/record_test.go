package succession

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

func TestRecordNeedsItsAuthorsClaimInTheWeekBeforeLast(t *testing.T) {
	log := []Entry{
		{Claim{bob, onDay(60)}, false},
		{Claim{bob, onDay(66)}, true},   // early
		{Claim{carol, onDay(67)}, true}, // unclaimed
		{Claim{bob, onDay(67)}, true},
		{Claim{bob, onDay(70)}, false}, // a later claim does not hide the first
		{Claim{bob, onDay(74)}, true},
		{Claim{bob, onDay(75)}, true}, // one claim has lapsed, and the other is not due
	}
	if got, want := Candidates(log), []Candidate{{0, 3}, {0, 5}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A device that writes to a group before Clear or ClearAfter must never miss a valid record.
func TestNoRecordIsValidWhileClear(t *testing.T) {
	hour := func(n int) unixms.Time { return onDay(0).Add(time.Duration(n) * time.Hour) }
	for claimed := 59 * 24; claimed < 62*24; claimed += 7 {
		for stored := claimed; stored < claimed+16*24; stored += 5 {
			claim := Entry{Claim{bob, hour(claimed)}, false}
			record := Entry{Claim{bob, hour(stored)}, true}
			if len(Candidates([]Entry{claim, record})) == 0 || Voids(hour(0), claim.Claim, record.At) {
				continue
			}
			if record.At <= ClearAfter(hour(0)) {
				t.Fatalf("a record of hour %d is valid before %v", stored, ClearAfter(hour(0)))
			}
			for read := claimed - 24; read < stored; read += 11 {
				var seen []Entry
				if read >= claimed {
					seen = []Entry{claim}
				}
				if until := Clear(seen, hour(read)); record.At <= until {
					t.Fatalf("claim in hour %d, read in %d: clear until %v, but valid from hour %d", claimed, read, until, stored)
				}
			}
		}
	}
}

func TestCommitsThatVoidARecord(t *testing.T) {
	claim := Claim{bob, onDay(100)}
	for _, c := range []struct {
		name           string
		commit, record unixms.Time
		want           bool
	}{
		{"before the absence", onDay(40), onDay(107), false},
		{"during the absence", onDay(41), onDay(107), true},
		{"at the end of the notice", onDay(107), onDay(107), true},
		{"before a late record", onDay(108), onDay(109), true},
		{"in a race with the record", onDay(109).Add(-time.Minute), onDay(109), false},
		{"after the record", onDay(110), onDay(109), false},
	} {
		if got := Voids(c.commit, claim, c.record); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
