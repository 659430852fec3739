package naming

import (
	"cmp"
	"regexp"
	"strings"
)

// remark matches a name's parenthesis, which could imitate the mark of a namesake.
var remark = regexp.MustCompile(`\s*[(（\[].*`)

// WithoutRemark returns a name up to its first parenthesis or bracket.
func WithoutRemark(name string) string { return remark.ReplaceAllString(name, "") }

// Look returns a text that is equal for names that are easily mistaken for each other. Beyond Key it ignores accents and
// remarks in parentheses, and takes 0 for o and I for l.
func Look(name string) string {
	key := Key(Fold(cmp.Or(WithoutRemark(name), name)))
	return strings.ReplaceAll(strings.ToLower(key), "i", "l")
}

var brackets = strings.NewReplacer("(", "[", ")", "]", "（", "[", "）", "]")

// Bracketed replaces the parentheses of a name, so that only its mark has any.
func Bracketed(name string) string { return brackets.Replace(name) }

// Marked returns a name with the mark that tells it from its namesakes.
func Marked(name, mark string) string { return Bracketed(name) + " (" + mark + ")" }
