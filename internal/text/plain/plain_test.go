package plain

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"

	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // fixes the seed of rapid
)

// TestHiddenCharactersAreNotPassedThrough tries every character there is that a terminal acts on or that has no width.
func TestHiddenCharactersAreNotPassedThrough(t *testing.T) {
	tried := 0
	for r := rune(0); r <= unicode.MaxRune; r++ {
		if r >= 0xd800 && r < 0xe000 || !hidden(r) {
			continue
		}
		tried++
		in := "a" + string(r) + "b"
		if got := Line(in); got != "a�b" {
			t.Errorf("%+q: got %+q in a line", in, got)
		}
		if got := Text(in); got != "a�b" && r != '\n' && r != '\t' {
			t.Errorf("%+q: got %+q in a text", in, got)
		}
		doc, _ := json.Marshal(in)
		var back string
		got := JSON(string(doc))
		if strings.ContainsRune(got, r) || json.Unmarshal([]byte(got), &back) != nil || back != in {
			t.Errorf("%+q: got %+q in JSON, which says %+q", in, got, back)
		}
	}
	for _, r := range "\x00\a\b\t\n\r\x1b\x7f\u0085\u009b\u00ad\u034f\u061c\u115f\u180e" +
		"\u200b\u200c\u200d\u200e\u200f" +
		"\u2028\u2029\u202a\u202e\u2060\u2066\u2069\u3164\ufe0f\ufeff\uffa0\U000e0041\U000e0100" {
		if !hidden(r) {
			t.Errorf("%+q passes for a character that can be seen", r)
		}
	}
	if tried < 400 {
		t.Errorf("tried %d characters, want all", tried)
	}
}

func TestVisibleCharactersAreKept(t *testing.T) {
	for _, s := range []string{"hello", "Żółw", "👨‍👩‍👧 ❤️ 1️⃣ 👍🏽 🇩🇪 🏳️‍🌈", "می\u200cخواهم", "क्\u200dष",
		"山田太郎", "e\u0301", "עברית"} {
		if got := Line(s); got != s {
			t.Errorf("%+q: got %+q", s, got)
		}
	}
	if got := Text("a\n\tb\r\xff"); got != "a\n\tb��" {
		t.Errorf("got %+q", got)
	}
}

func TestPlainTextIsPlainOnce(t *testing.T) {
	// What is shown or not by what stands beside it, which may be hidden itself.
	near := rapid.StringOf(rapid.SampledFrom([]rune("a1 \x00+<☺‼ب가\u0301\u17b4\u180b\u200b\u200c\u200d" +
		"\u20e3\u3164\ufe00\ufe0e\ufe0f\ufffd\U000e0100")))
	rapid.Check(t, func(t *rapid.T) {
		in := rapid.OneOf(rapid.String(), near).Draw(t, "text")
		if got := Line(in); Line(got) != got || strings.ContainsFunc(got, unicode.IsControl) {
			t.Fatalf("%+q became %+q, then %+q", in, got, Line(got))
		}
	})
}

func TestLineBreakOfWindowsIsNoMark(t *testing.T) {
	if got, want := Text("one\r\ntwo\rthree"), "one\ntwo"+string(Mark)+"three"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
