package swarm

import (
	"testing"
	"time"
)

func TestSurveysTakeASmallShareOfTheTime(t *testing.T) {
	const took = 10 * time.Minute
	var budget surveyBudget
	start := time.Unix(2e9, 0)
	now, count := start, 0
	for ; now.Sub(start) < 1000*took; count++ {
		if count < surveyBurst && now.Sub(start) > time.Duration(count)*took {
			t.Errorf("survey %d had to wait", count)
		}
		next := budget.spend(now, took)
		now = now.Add(took)
		if next.After(now) {
			now = next
		}
	}
	if want := 1000/surveyShare + surveyBurst; count > want {
		t.Errorf("got %d surveys in the time of 1000, want at most %d", count, want)
	}
}
