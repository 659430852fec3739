package phrase

import (
	"slices"
	"strings"
	"unicode"
)

// People keep a phrase in a note, or in the file that the app saves. Many ordinary words are in the list, and one in 256
// sequences of them has a valid checksum. So a word next to a phrase can seem to begin or end another. Of two such
// phrases, the one counts that the layout sets apart more clearly.

// A gap is the kind of separator between two words, from weakest to strongest.
type gap int

const (
	gapSpace gap = iota
	gapPunctuation
	gapLine
	gapParagraph // also the start and the end of the text
)

func gapOf(between string) gap {
	switch lines := max(strings.Count(between, "\n"), strings.Count(between, "\r")); {
	case lines > 1:
		return gapParagraph
	case lines == 1:
		return gapLine
	case strings.TrimFunc(between, unicode.IsSpace) != "":
		return gapPunctuation
	}
	return gapSpace
}

// gapBefore returns the gap before item i, which may be len(items).
func gapBefore(items []item, i int) gap {
	if i == 0 || i == len(items) {
		return gapParagraph
	}
	return items[i].gap
}

// A candidate is a sequence of words with a valid checksum.
type candidate struct {
	entropy [32]byte
	start   int
	clarity gap // the sum of the gaps at its ends
}

// find returns the distinct phrases among items.
func find(items []item) (found [][32]byte) {
	// Labels or the header of a page can stand between numbered words.
	numbered := slices.DeleteFunc(slices.Clone(items), func(it item) bool { return it.number == 0 })
	if all := candidates(numbered); len(numbered) == Words && len(all) == 1 {
		found = append(found, all[0].entropy)
		items = slices.Clone(items)
		for i := range items {
			if items[i].number != 0 {
				items[i].word = "" // it is part of no other phrase
			}
		}
	}
	all := candidates(items)
	for _, c := range all {
		clearer := func(o candidate) bool {
			return o.clarity > c.clarity && o.start > c.start-Words && o.start < c.start+Words
		}
		if !slices.ContainsFunc(all, clearer) && !slices.Contains(found, c.entropy) {
			found = append(found, c.entropy)
		}
	}
	return found
}

func candidates(items []item) (all []candidate) {
	listed := 0 // words of the list in a row
	for i, it := range items {
		listed++
		if !IsWord(it.word) {
			listed = 0
		}
		if listed < Words {
			continue
		}
		start, end := i+1-Words, i+1
		var index []int
		for _, word := range wordsOf(items[start:end]) {
			n, _ := slices.BinarySearch(english, word)
			index = append(index, n)
		}
		if entropy, ok := join(index); ok {
			all = append(all, candidate{entropy, start, gapBefore(items, start) + gapBefore(items, end)})
		}
	}
	return all
}

// likeliest returns the items that an error should describe: the line or paragraph that is nearly a phrase, or else all.
func likeliest(items []item) []item {
	const slack = 3 // words that are mistyped, missing or repeated
	if len(items) <= Words+slack {
		return items
	}
	for _, least := range []gap{gapParagraph, gapLine} {
		start, listed := 0, 0
		for i, it := range items {
			if IsWord(it.word) {
				listed++
			}
			if gapBefore(items, i+1) < least {
				continue
			}
			if listed >= Words-slack && i+1-start <= Words+slack {
				return items[start : i+1]
			}
			start, listed = i+1, 0
		}
	}
	return items
}
