package refs

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/ident"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // fixes the seed of rapid
	"github.com/starling-swarm/starling/internal/text/naming"
)

func people(names ...string) (out []Named) {
	for i, n := range names {
		out = append(out, Named{ident.AccountID{5, byte(i + 1)}, naming.Called{Name: n, Known: n}})
	}
	return out
}

func TestMentions(t *testing.T) {
	crowd := people("Bob", "Bobby", "Ann Lee", "Ann Marie", "Żółw", "carol")
	for _, tc := range []struct {
		name, text, who, unclear string
	}{
		{"a name", "@Bob lunch?", "Bob", ""},
		{"case does not count", "hey @CAROL and @bob!", "carol Bob", ""},
		{"the longest name counts", "@bobby", "Bobby", ""},
		{"a part of a word is nobody", "@bobbyx @bo", "", ""},
		{"two words", "(@ann lee)", "Ann Lee", ""},
		{"a first word that fits two", "@Ann?", "", "@Ann"},
		{"not in a mail address", "mail me: x@bob.example", "", ""},
		{"each once", "@bob @Bob @bob", "Bob", ""},
		{"other letters", "@żółw,", "Żółw", ""},
		{"a full-width sign", "＠bob 元気？", "Bob", ""},
		{"in a script without spaces", "ねえ@Bobさん、@carol님", "Bob carol", ""},
		{"not in a Japanese mail address", "太郎@bob.example", "", ""},
		{"at the end", "@", "", ""},
		{"in italics", "_ask @bob_ or __@carol__", "Bob carol", ""},
		{"not in a word with underscores", "x_@bob.example @carol_two", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			found := ResolveMentions(tc.text, crowd, nil)
			ids, unclear := found.Who, found.Unclear
			var who []string
			for _, id := range ids {
				who = append(who, crowd[id[1]-1].Name)
			}
			if got := strings.Join(who, " "); got != tc.who || strings.Join(unclear, " ") != tc.unclear {
				t.Errorf("got %q and unclear %q, want %q and %q", got, unclear, tc.who, tc.unclear)
			}
		})
	}
}

func TestHighlightChangesNothingButColour(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.String().Draw(t, "text")
		crowd := people(rapid.SliceOf(rapid.String()).Draw(t, "names")...)
		if got := Highlight(text, crowd, func(s string) string { return s }); got != text {
			t.Fatalf("got %q, want %q", got, text)
		}
	})
}

func TestHighlight(t *testing.T) {
	got := Highlight("hi @Bob, x@bob", people("bob"), func(s string) string { return "<" + s + ">" })
	if want := "hi <@Bob>, x@bob"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNamesCannotStealMentions(t *testing.T) {
	bob, mallory := Named{ID: ident.AccountID{5, 1}}, Named{ID: ident.AccountID{5, 2}}
	for _, tt := range []struct {
		name         string
		bob, mallory naming.Called
		who, unclear int
	}{
		{"a petname", naming.Called{Nick: "Bob Miller", Name: "robert"},
			naming.Called{Name: "bob", Known: "bob"}, 1, 0},
		{"a longer name than a petname", naming.Called{Nick: "bob"}, naming.Called{Name: "bob lunch"}, 1, 0},
		{"a name that was accepted", naming.Called{Name: "Bob Miller", Known: "Bob Miller"},
			naming.Called{Name: "bob", Known: "mallory"}, 0, 1},
	} {
		bob.Called, mallory.Called = tt.bob, tt.mallory
		found := ResolveMentions("@bob lunch?", []Named{mallory, bob}, nil)
		who, unclear := found.Who, found.Unclear
		if len(who) != tt.who || tt.who == 1 && who[0] != bob.ID || len(unclear) != tt.unclear {
			t.Errorf("%s: got %v and unclear %q, want Bob, or nobody", tt.name, who, unclear)
		}
	}
}

func TestWorkForManySignsIsBounded(t *testing.T) {
	if got := len(MentionSpans(strings.Repeat("@Bob ", 2*maxMentionSigns), people("Bob"))); got != maxMentionSigns {
		t.Errorf("got %d mentions, want %d", got, maxMentionSigns)
	}
}

func TestMentionsKeepNicknamesPrivate(t *testing.T) {
	person := func(n byte, nick, name string) Named {
		return Named{ident.AccountID{5, n}, naming.Called{Nick: nick, Name: name, Known: name}}
	}
	club := []Named{person(1, "", "Maria"), person(2, "", "Maria"), person(3, "Grumpy Neighbor", "Karl Otto"),
		person(4, "Bob", "Bob Miller"), person(5, "Landlord", ""), person(6, "Anna", "Zoe"), person(7, "", "Anna"),
		person(8, "Karl admirer", "Eva"), person(9, "Ida the Bore", "Ida")}
	for _, tt := range []struct {
		text, want  string
		chosen, who []byte
	}{
		{"@Maria hi", "@Maria hi", nil, nil},
		{"@Maria hi", "@Maria hi", []byte{2}, []byte{2}},
		{"@Maria and @Maria", "@Maria and @Maria", []byte{1, 2}, []byte{1, 2}},
		{"nobody after all", "nobody after all", []byte{2}, nil},
		{"@Karl Otto, hi", "@Karl Otto, hi", []byte{3}, []byte{3}},
		{"@grumpy neighbor, @Grumpy!", "@Karl Otto, @Karl Otto!", nil, []byte{3}},
		{"_ask @Grumpy_, *_@grumpy_*", "_ask @Karl Otto_, *_@Karl Otto_*", nil, []byte{3}},
		{"@Grumpy@Grumpy", "@Karl Otto@Karl Otto", nil, []byte{3}},
		{"@Bob hi", "@Bob hi", nil, []byte{4}},
		{"@Landlord hi", "@0505000000… hi", nil, []byte{5}},
		{"@0505000000… hi", "@0505000000… hi", []byte{5}, []byte{5}},
		{"@Anna hi", "@Zoe hi", nil, []byte{6}},
		{"@Anna hi", "@Anna hi", []byte{7}, []byte{7}},
		{"https://example.org/@grumpy/post", "https://example.org/@grumpy/post", nil, nil},
		{"example.org/@grumpy", "example.org/@grumpy", nil, nil},
		{"`npm i @grumpy/cli` @grumpy", "`npm i @grumpy/cli` @Karl Otto", nil, []byte{3}},
		{"@Zoe/@Grumpy", "@Zoe/@Karl Otto", nil, []byte{6, 3}},
		{"@Karl Otto pays", "@Karl Otto pays", nil, []byte{3}},
		{"@Ida the Bore", "@Ida", []byte{9}, []byte{9}},
	} {
		ids := func(numbers []byte) (out []ident.AccountID) {
			for _, n := range numbers {
				out = append(out, ident.AccountID{5, n})
			}
			return out
		}
		got := ResolveMentions(tt.text, club, ids(tt.chosen))
		if got.Text != tt.want || !slices.Equal(got.Who, ids(tt.who)) {
			t.Errorf("%q with %v chosen: got %q for %v, want %q for %v", tt.text, tt.chosen, got.Text, got.Who, tt.want, tt.who)
		}
	}
}
