package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestDailyBackupsThatStay(t *testing.T) {
	// A day has a good backup (g), one with a warning (w), a loss (L), a loss that only the saving node reports (l), or
	// one that only another reports (p).
	for days, want := range map[string][]int{
		"gg":         {0, 1},
		"ggggg":      {3, 4},
		"gggwww":     {1, 2, 3, 4, 5},
		"gggwwg":     {2, 3, 4, 5},
		"gggwwgg":    {5, 6},
		"gggLgggg":   {2, 6, 7},
		"ggLgglgggg": {1, 4, 8, 9},
		"ggwwLwggg":  {1, 3, 7, 8},
		"ggpgggg":    {1, 5, 6},
		"ggwpggg":    {1, 2, 5, 6},
		// A node that reports a loss every day fills no disk, and displaces no backup from before a trusted loss.
		"gLglg" + strings.Repeat("pg", 12): {0, 2, 12, 14, 16, 18, 20, 22, 24, 26, 28},
	} {
		var files []Dated
		var losses Losses
		for day, event := range days {
			switch event {
			case 'L':
				losses.Count++
			case 'l':
				losses.Last++
			case 'p':
				losses.Peer++
			default:
				d := Dated{SavedAt: time.Date(2030, 1, 1+day, 0, 0, 0, 0, time.UTC), After: losses, Warned: event == 'w'}
				replaced := Replaced(files, d, 2)
				files = slices.DeleteFunc(append(files, d), func(d Dated) bool { return slices.Contains(replaced, d) })
			}
		}
		var got []int
		for _, d := range files {
			got = append(got, d.SavedAt.Day()-1)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got days %v, want %v", days, got, want)
		}
	}
}

func TestClockThatIsBehindDeletesNothing(t *testing.T) {
	others := []Dated{{SavedAt: time.Unix(2e9, 0)}, {SavedAt: time.Unix(3e9, 0)}}
	if got := Replaced(others, Dated{SavedAt: time.Unix(60, 0)}, 1); len(got) > 0 {
		t.Errorf("got %v, want none", got)
	}
}

func TestOnlyOwnNamesParse(t *testing.T) {
	d := Dated{Cluster: ident.ClusterID{1}, SavedAt: time.UnixMilli(2e12 + 7).UTC(), After: Losses{2, 1e9, 2e9}, Warned: true}
	if got, ok := ParseName(d.Cluster, d.Name()); !ok || got != d {
		t.Errorf("got %v, %v; want %v", got, ok, d)
	}
	for _, name := range []string{"club.backup", d.Name() + ".copy", "keep-" + d.Name(), Dated{SavedAt: d.SavedAt}.Name(),
		strings.Replace(d.Name(), "T", "t", 1), strings.Replace(d.Name(), "loss", "loss0", 1)} {
		if _, ok := ParseName(d.Cluster, name); ok {
			t.Errorf("%s passes as a backup of the cluster", name)
		}
	}
}
