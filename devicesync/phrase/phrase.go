// Package phrase converts between 256 bits of entropy and the 24 words of a recovery phrase. It exists for
// Starling's own commands, and has no stable API.
//
// The words are those of BIP39 (English); the entropy is used directly, without BIP39's seed derivation. For
// a mistyped phrase, Decode reports the position and likely corrections; see WordError and ChecksumError. The
// package is pure. Format: docs/internals/formats/accounts.md, section 5.1.
package phrase

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// Words is the number of words of a phrase.
const Words = 24

// MaxInput limits the input of Decode, in bytes. It allows for a page of other text.
const MaxInput = 64 << 10

// nearestWords is how many suggestions a WordError has at most.
const nearestWords = 3

// Encode returns the 24 words of entropy, separated by single spaces.
func Encode(entropy private.Key) string {
	b := entropy.Reveal()
	sum := sha256.Sum256(b[:])
	words := make([]string, Words)
	bits := append(b[:], sum[0])
	for i := range words {
		words[i] = english[eleven(bits, i)]
	}
	return strings.Join(words, " ")
}

// eleven returns bits 11i to 11i+10 of b, high bit first.
func eleven(b []byte, i int) (n int) {
	for bit := 11 * i; bit < 11*i+11; bit++ {
		n = n<<1 | int(b[bit/8]>>(7-bit%8)&1)
	}
	return n
}

// itemPattern matches a word and the number before it, if there is one. Chinese and Japanese put no space around a word.
var itemPattern = regexp.MustCompile(`(?:(\d+)[^\pL\d]*)?([^\PL` + unspaced + `]+|[` + unspaced + `]+)`)

const unspaced = `\p{Han}\p{Hiragana}\p{Katakana}ー`

// These match the ends of lines, and the tags that begin them, in a note that was exported as HTML or JSON.
var (
	lineEndPattern   = regexp.MustCompile(`(?i)</(?:li|ol|ul|p|div|td|tr)>|<(?:br|ol|ul|p)\b[^<>]*>|(?:\\r)?\\n`)
	lineStartPattern = regexp.MustCompile(`(?i)<(?:li|div|td|tr)\b[^<>]*>`)
)

// colorPattern matches the escape sequences in text that was captured from a terminal.
var colorPattern = regexp.MustCompile(`\x1b\[[0-9;]*[A-Za-z]`)

// An item is a word of a text.
type item struct {
	word   string // in lower case
	number int    // 0: it has none
	gap    gap    // before it
}

func itemsOf(s string) (items []item) {
	s = colorPattern.ReplaceAllString(s, "")
	s = lineStartPattern.ReplaceAllString(s, " ")
	s = strings.ToLower(lineEndPattern.ReplaceAllString(s, "\n"))
	end := 0
	for _, at := range itemPattern.FindAllStringSubmatchIndex(s, -1) {
		next := item{word: s[at[4]:at[5]], gap: gapOf(s[end:at[0]])}
		if at[2] >= 0 {
			next.number, _ = strconv.Atoi(s[at[2]:at[3]]) // one that overflows is no position either
		}
		items, end = append(items, next), at[1]
	}
	return items
}

// Split returns the words of a phrase as people copy it, in lower case and without numbers or punctuation. If the
// words are numbered 1 to n in another order, as when columns are read across, it sorts them.
func Split(s string) []string { return wordsOf(itemsOf(s)) }

func wordsOf(items []item) []string {
	written, sorted := make([]string, len(items)), make([]string, len(items))
	for i, it := range items {
		written[i] = it.word
		if it.number >= 1 && it.number <= len(items) {
			sorted[it.number-1] = it.word
		}
	}
	if slices.Contains(sorted, "") {
		return written
	}
	return sorted
}

// IsWord reports whether the list has a word, which must be in lower case.
func IsWord(word string) bool {
	_, ok := slices.BinarySearch(english, word)
	return ok
}

// Decode reads a phrase in any form that Split accepts, also among other text. Errors: *CountError, *WordError,
// *ChecksumError, *AmbiguousError, all fault.Invalid.
func Decode(s string) (entropy private.Key, err error) {
	if len(s) > MaxInput {
		return entropy, &CountError{Got: -1}
	}
	items := itemsOf(s)
	switch found := find(items); len(found) {
	case 0:
		return decodeWords(wordsOf(likeliest(items)))
	case 1:
		return private.KeyOf(found[0]), nil
	default:
		return entropy, &AmbiguousError{Count: len(found)}
	}
}

// decodeWords is Decode for exactly the words of a phrase.
func decodeWords(words []string) (entropy private.Key, err error) {
	if len(words) != Words {
		return entropy, &CountError{Got: len(words)}
	}
	index := make([]int, Words)
	for i, w := range words {
		n, ok := slices.BinarySearch(english, w)
		if !ok {
			return entropy, &WordError{Position: i + 1, Word: w, Nearest: nearest(w)}
		}
		index[i] = n
	}
	b, ok := join(index)
	if !ok {
		return private.Key{}, &ChecksumError{Fixes: fixes(index)}
	}
	return private.KeyOf(b), nil
}

// join packs the word indexes into the entropy and verifies the 8-bit checksum.
func join(index []int) (entropy [32]byte, ok bool) {
	var b [33]byte
	for i, n := range index {
		for bit := range 11 {
			at := 11*i + bit
			b[at/8] |= byte(n>>(10-bit)&1) << (7 - at%8)
		}
	}
	copy(entropy[:], b[:])
	sum := sha256.Sum256(entropy[:])
	return entropy, sum[0] == b[32]
}

// CountError reports that a phrase does not have 24 words.
type CountError struct{ Got int } // -1: the input is too long

func (e *CountError) Error() string {
	if e.Got < 0 {
		return fmt.Sprintf("read phrase: too long, want %d words", Words)
	}
	return fmt.Sprintf("read phrase: %d words, want %d", e.Got, Words)
}

// AmbiguousError reports that a text has several valid phrases.
type AmbiguousError struct{ Count int }

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("read phrase: the text has %d valid phrases, want one: give only the %d words of this account",
		e.Count, Words)
}

// WordError names a word that is not in the list.
type WordError struct {
	Position int // from 1
	Word     string
	Nearest  []string // words of the list, nearest first; none if nothing is near
}

func (e *WordError) Error() string {
	s := fmt.Sprintf("read phrase: word %d, %q, is not in the list", e.Position, e.Word)
	if len(e.Nearest) > 0 {
		s += "; nearest: " + strings.Join(e.Nearest, ", ")
	}
	return s
}

// ChecksumError reports that all words are valid but the checksum does not match.
type ChecksumError struct {
	Fixes []Fix // single replacements by a word at edit distance 1 that make the phrase valid
}

// Fix is one replacement.
type Fix struct {
	Position int // from 1
	Word     string
}

func (e *ChecksumError) Error() string {
	s := "read phrase: a word is wrong or out of place"
	for i, f := range e.Fixes {
		sep := ", or "
		if i == 0 {
			sep = "; perhaps "
		}
		s += fmt.Sprintf("%sword %d is %q", sep, f.Position, f.Word)
	}
	return s
}

// Is makes the errors of Decode match fault.Invalid.
func (e *AmbiguousError) Is(target error) bool { return target == fault.Invalid }
func (e *CountError) Is(target error) bool     { return target == fault.Invalid }
func (e *WordError) Is(target error) bool      { return target == fault.Invalid }
func (e *ChecksumError) Is(target error) bool  { return target == fault.Invalid }

// KeyOf returns b as a key. It lets programs outside this module, which cannot import the key's type, make the
// argument of Encode and of other functions that take a key.
func KeyOf(b [32]byte) private.Key { return private.KeyOf(b) }
