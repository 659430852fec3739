package pasted_test

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/text/pasted"
)

func TestPastedIDsAndLinksAreFound(t *testing.T) {
	id := "05" + strings.Repeat("ab", 32)
	for name, around := range map[string]func(string) string{
		"a full stop":      func(s string) string { return s + "." },
		"brackets":         func(s string) string { return "(<" + s + ">)," },
		"quotes":           func(s string) string { return "„" + s + "“!" },
		"backquotes":       func(s string) string { return "`" + s + "`" },
		"a list":           func(s string) string { return " - " + s + "\r\n" },
		"zero-width marks": func(s string) string { return "\ufeff" + s[:9] + "\u200b" + s[9:] + "\u2060" },
		"two lines":        func(s string) string { return s[:30] + "\n  " + s[30:] },
		"a quoted mail":    func(s string) string { return "> " + s[:30] + "\n> " + s[30:] },
		"a soft hyphen":    func(s string) string { return s[:30] + "\u00ad\u00a0" + s[30:] },
	} {
		if got := pasted.ID(around(strings.ToUpper(id))); got != id {
			t.Errorf("ID in %s: got %q", name, got)
		}
		coded := "AbC-_x-" + strings.Repeat("y", 30)
		got, ok := pasted.CutPrefix(around("Starling:GROUP/"+coded), "starling:group/")
		if !ok || got != coded {
			t.Errorf("link in %s: got %q, %t", name, got, ok)
		}
	}
	if _, ok := pasted.CutPrefix("starling", "starling:"); ok {
		t.Error("a word was taken for a link")
	}
}
