package naming

import (
	"errors"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/fault"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // fixes the seed of rapid
)

func TestNamesThatPeopleHaveAreTaken(t *testing.T) {
	for in, want := range map[string]string{
		"Bob": "", "  Bob   Miller ": "Bob Miller", "O'Brien-Smith, Jr.": "", "Żółw": "", "山田太郎": "",
		"नमस्ते": "", "می\u200cخواهم": "", "Иван Smith": "", "👨‍👩‍👧": "", "❤️ Ann": "", "👍🏽": "",
		"1️⃣": "", "🇩🇪": "", "Ye\u0301": "", "x²": "", "東京タワー Bar": "", "vm-1.example": "",
		strings.Repeat("ü", Max): "",
	} {
		if want == "" {
			want = in
		}
		got, err := Check("rename", in)
		if err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", in, got, err, want)
		}
		if got := Clean(in); got != want {
			t.Errorf("%q of somebody else: got %q, want %q", in, got, want)
		}
	}
}

func TestDeceptiveNames(t *testing.T) {
	for _, tt := range []struct{ name, in, clean string }{
		{"empty", "", ""},
		{"space", " \t\u00a0\u3000", ""},
		{"zero width", "\u200b\u200c\u200d\u2060\ufeff", ""},
		{"a blank Braille cell", "\u2800", ""},
		{"a filler letter", "\u3164", ""},
		{"zero width inside", "Bo\u200bb", "Bo�b"},
		{"a joiner that joins nothing", "Bo\u200db", "Bo�b"},
		{"an escape", "\x1b]0;owned\x07", "�]0;owned�"},
		{"a line break", "Bob\x00x", "Bob�x"},
		{"turned around", "\u202ebob", "�bob"},
		{"soft hyphen", "Bo\u00adb", "Bo�b"},
		{"a tag", "Bob\U000E0041", "Bob�"},
		{"not UTF-8", "Bob\xff", "Bob�"},
		{"a Cyrillic letter among Latin ones", "b\u043eb", "b�b"},
		{"a Greek one", "\u0391lice", "Α�"},
		{"me", "Me", ""},
		{"what looks like me", "m\u0435", "m�"},
		{"an ID", "05ab12cd34ef", ""},
		{"as IDs are printed", "05ab12cd34…", ""},
		{"a link", "starling:05ab", ""},
		{"a group", "#team", "team"},
		{"a flag", "--help", "help"},
		{"long", strings.Repeat("x", Max+1), strings.Repeat("x", Max-1) + "…"},
		{"a pile of accents", "a" + strings.Repeat("\u0316", 20), "a" + strings.Repeat("\u0316", 4)},
		{"an accent on what stands before", "\u0301bob", "bob"},
	} {
		if _, err := Check("rename", tt.in); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v, want it refused", tt.name, err)
		}
		if got := Clean(tt.in); got != tt.clean {
			t.Errorf("%s of somebody else: got %+q, want %+q", tt.name, got, tt.clean)
		}
	}
}

func TestNamesOfOthersAreCleanOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := rapid.String().Draw(t, "name")
		got := Clean(in)
		if again := Clean(got); again != got {
			t.Fatalf("%+q became %+q, then %+q", in, got, again)
		}
		if utf8.RuneCountInString(got) > Max || strings.ContainsFunc(got, unicode.IsControl) {
			t.Fatalf("%+q became %+q", in, got)
		}
		if name, err := Check("rename", in); err == nil && name != got {
			t.Fatalf("%+q is kept as %+q, and shown as %+q", in, name, got)
		}
	})
}

func TestLookAlikes(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want bool
	}{
		{"bob", "BOB", true}, {"coco", "сосо", true}, {"Bill", "BiIl", true}, {"❤", "❤️", true},
		{"bob", "bobby", false}, {"Ann", "Anna", false}, {"é", "e", false},
	} {
		if got := Alike(tt.a, tt.b); got != tt.want {
			t.Errorf("%+q and %+q: got %v, want %v", tt.a, tt.b, got, tt.want)
		}
	}
}
