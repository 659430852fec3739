package refs

import (
	"sort"
	"strings"

	"github.com/hbollon/go-edlib"
)

// Nearest returns up to three candidates that s may be a misspelling of, best first. A candidate matches if s
// is its prefix, or if at most a third of the letters differ.
func Nearest(s string, candidates []string) []string {
	const longestName = 256 // bytes; the work grows with the product of two lengths
	if len(s) > longestName {
		return nil
	}
	type scored struct {
		name string
		d    int
	}
	var found []scored
	low := strings.ToLower(s)
	for _, c := range candidates {
		lc := strings.ToLower(c)
		d := edlib.OSADamerauLevenshteinDistance(low, lc)
		limit := max(1, (max(len(low), len(lc))+1)/3)
		if low != "" && strings.HasPrefix(lc, low) {
			d = min(d, 1)
		}
		if d <= limit {
			found = append(found, scored{c, d})
		}
	}
	sort.SliceStable(found, func(i, j int) bool { return found[i].d < found[j].d })
	var out []string
	for _, f := range found {
		if len(out) == 3 {
			break
		}
		out = append(out, f.name)
	}
	return out
}
