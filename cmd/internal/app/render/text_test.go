package render

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // fixes the seed of rapid
)

func TestPrintableLeavesNothingThatDrivesATerminal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.String().Draw(t, "text")
		for _, got := range []string{Printable(text), Quote(text)} {
			if i := strings.IndexFunc(got, control); i >= 0 {
				t.Fatalf("%q became %q", text, got)
			}
		}
		got := PrintableText(text)
		if i := strings.IndexFunc(strings.NewReplacer("\n", "", "\t", "").Replace(got), control); i >= 0 {
			t.Fatalf("%q became %q", text, got)
		}
		if strings.Count(got, "\n") != strings.Count(text, "\n") {
			t.Fatalf("%q became %q: line breaks of a message stay", text, got)
		}
	})
}

func control(r rune) bool {
	return r < 0x20 || r >= 0x7f && r < 0xa0 || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

func TestQuote(t *testing.T) {
	for in, want := range map[string]string{
		"team": "team", "a-b_c.d:e/f@g+h,i": "a-b_c.d:e/f@g+h,i", "Żółw": "Żółw", "": "''",
		"two words": "'two words'", "it's": `'it'\''s'`, "$HOME": "'$HOME'",
	} {
		if got := Quote(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestShortenAndWrapCountCharacters(t *testing.T) {
	if got, want := Shorten("żółw", 3), "żół…"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Shorten("żółw", 4); got != "żółw" {
		t.Errorf("got %q, want it whole", got)
	}
	if got, want := Shorten("山田太郎", 5), "山田…"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	got := Wrap("ąą bb cc\n\ndd", 5)
	if want := []string{"ąą bb", "cc", "dd"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCount(t *testing.T) {
	for n, want := range map[int]string{0: "0 members", 1: "1 member", 2: "2 members"} {
		if got := Count(n, "member"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFoldedTextNeverBeginsALine(t *testing.T) {
	for _, tt := range []struct {
		text          string
		width, before int
		want          string
	}{
		{"short", 20, 10, "short"},
		{"hello            15:04:05 Bob: hi", 17, 5, "hello       \n         15:04:05\n     Bob: hi"},
		{"山田太郎山田", 10, 6, "山田\n    太郎山\n    田"},
		{"a\nb", 0, 10, "a\n    b"},
		{"wide enough", 0, 10, "wide enough"},
		{"x", 5, 10, "\n    x"},
	} {
		if got := Fold(tt.text, tt.width, tt.before, "    "); got != tt.want {
			t.Errorf("%q: got %q, want %q", tt.text, got, tt.want)
		}
	}
}
