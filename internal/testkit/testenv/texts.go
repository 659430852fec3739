package testenv

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// textPieces are the parts of Texts, by kind.
var textPieces = [][]string{
	// Links, whole and in pieces.
	{"www.", "WWW.", "www.example.com", "www.例え.jp", "http://", "https://", "HTTPS://", "://", "example.org", "/go?to=",
		"/#", "%", "%3A", ":8080", "[::1]", "xn--", "user@", "starling:", "starling:invite/", "starling:group/",
		"starling:device/", "starling:cluster/", "starling:05", "javascript:", "https://example.org/a_(b)"},
	// Marks of styles.
	{"*", "**", "_", "~", "~~", "`", "```", "||", "|", `\`},
	// Punctuation and spaces, which end links and styles.
	{" ", " ", "\n", "\r\n", "\t", ".", ",", "!", "?", ":", "/", "-", "(", ")", "[", "]", "{", "}", "'", `"`, "…", "。", "»"},
	// Mentions.
	{"@", "@@", "@Alice", "@bob", "@Bob Smith", "@İ", "#"},
	// Writing systems, letters whose case changes their length, and characters without width.
	{"a", "word", "7", "Straße", "İ", "Ⱥ", "K", "ſ", "ﬃ", "e\u0301", "\u0301", "重点", "ไทย", "עברית", "العربية", "हिन्दी",
		"👍🏽", "👩‍👩‍👧", "🇩🇪", "\ufe0f", "\u200b", "\u200d", "\u202e", "\u2066", "\u00a0", "\u2028", "\ufffd"},
	// Code for browsers and terminals.
	{"<script>alert(1)</script>", "<img src=x onerror=alert(1)>", "</p>", "&amp;", "{{.}}", "%s", "\x1b[31m", "\x1b]0;x\a",
		"\u009b", "\x00", "\x7f"},
}

// Texts returns n texts of valid UTF-8 for tests of code that displays messages. They are built from pieces of links,
// styles, mentions, writing systems and scripts, and depend only on Seed and the name of t.
func Texts(t testing.TB, n int) []string {
	r := Rand(t)
	texts := make([]string, n)
	for i := range texts {
		texts[i] = randomText(r)
	}
	return texts
}

func randomText(r *rand.Rand) string {
	// Faults need several pieces of one kind side by side, so each text prefers a kind.
	preferred := textPieces[r.IntN(len(textPieces))]
	var b strings.Builder
	for range 1 + r.IntN(1<<(1+r.IntN(5))) {
		pieces := preferred
		if r.IntN(2) == 0 {
			pieces = textPieces[r.IntN(len(textPieces))]
		}
		b.WriteString(pieces[r.IntN(len(pieces))])
	}
	return b.String()
}
