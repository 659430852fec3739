package phrase

import (
	"cmp"
	"slices"

	"github.com/hbollon/go-edlib"
)

// nearest returns the words of the list at the least edit distance from w, up to 2.
func nearest(w string) []string {
	type candidate struct {
		word     string
		distance int
	}
	if len(w) > 16 {
		return nil
	}
	var found []candidate
	for _, word := range english {
		if d := edlib.OSADamerauLevenshteinDistance(w, word); d <= 2 {
			found = append(found, candidate{word, d})
		}
	}
	slices.SortStableFunc(found, func(a, b candidate) int { return cmp.Compare(a.distance, b.distance) })
	var out []string
	for _, c := range found {
		if len(out) == nearestWords || c.distance > found[0].distance {
			break
		}
		out = append(out, c.word)
	}
	return out
}

// fixes returns every single replacement by a word at distance 1 that makes the checksum right.
func fixes(index []int) []Fix {
	var out []Fix
	trial := slices.Clone(index)
	for i, n := range index {
		for m, word := range english {
			if edlib.OSADamerauLevenshteinDistance(english[n], word) != 1 {
				continue
			}
			trial[i] = m
			if _, ok := join(trial); ok {
				out = append(out, Fix{Position: i + 1, Word: word})
			}
		}
		trial[i] = n
	}
	return out
}
