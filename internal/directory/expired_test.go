package directory

import (
	"testing"

	"github.com/starling-swarm/starling/internal/unixms"
)

func TestExpiredPeriodsMergeAndKeepTheLatest(t *testing.T) {
	var e ExpiredPeriods
	for _, p := range []Span{{30, 40}, {0, 10}, {50, 60}, {40, 55}, {80, 80}, {95, 90}, {0, 5}} {
		e = e.With(p)
	}
	if want := (ExpiredPeriods{{30, 60}, {0, 10}}); e != want {
		t.Fatalf("got %v, want %v", e, want)
	}
	for times, want := range map[[2]unixms.Time]bool{{30, 59}: true, {29, 40}: false, {40, 60}: false, {5, 35}: false} {
		if got := e.Cover(times[0], times[1]); got != want {
			t.Errorf("%v: got %t, want %t", times, got, want)
		}
	}
	for i := range unixms.Time(len(e) - 1) {
		e = e.With(Span{1<<41 + 10*i, 1<<41 + 10*i + 1})
	}
	if e.Cover(5, 5) || !e.Cover(30, 30) {
		t.Errorf("got %v, want only the earliest period left out", e)
	}
	var read ExpiredPeriods
	if rest := read.takeWords(e.words()); read != e || len(rest) > 0 {
		t.Errorf("got %v and %d more words, want %v", read, len(rest), e)
	}
}
