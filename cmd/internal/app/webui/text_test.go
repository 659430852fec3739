package webui

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

func tagged(all []span) (out string) {
	for _, s := range all {
		switch {
		case s.Style != "":
			out += "<" + s.Style + " " + tagged(s.Inner) + ">"
		case s.Link:
			out += "<a " + s.Text + ">"
		default:
			out += s.Text
		}
	}
	return out
}

func TestMarkup(t *testing.T) {
	for text, want := range map[string]string{
		"*a* **b** _c_ ~d~ ~~e~~ `f` ||g||":                   "<bold a> <bold b> <italic c> <struck d> <struck e> <mono f> <spoiler g>",
		"(*_both_*), `*not*`":                                 "(<bold <italic both>>), <mono *not*>",
		"```\na\n*b*\n```":                                    "<block a\n*b*>",
		"这是*重点*啊":                                             "这是<bold 重点>啊",
		"https://a.example/_x_/ _y_":                          "<a https://a.example/_x_/> <italic y>",
		"||https://a.example/x||":                             "<spoiler <a https://a.example/x>>",
		"*see www.a.example*":                                 "<bold see <a www.a.example>>",
		"||철수||입니다 *철수*가 un||believ||able":                    "<spoiler 철수>입니다 <bold 철수>가 un<spoiler believ>able",
		"||https://a.example/x||です":                           "<spoiler <a https://a.example/x>>です",
		"（https://a.example/a）を見て":                            "（<a https://a.example/a>）を見て",
		"(https://a.example/a)と「https://a.example/b」です":       "(<a https://a.example/a>)と「<a https://a.example/b>」です",
		"https://a.example/a؟نعم https://a.example/b！次":       "<a https://a.example/a>؟نعم <a https://a.example/b>！次",
		"https://a.example/東京_(都)・A–B":                        "<a https://a.example/東京_(都)・A–B>",
		"a_b _c_ https://a.example/_x https://a.example/y_":   "a_b <italic c> <a https://a.example/_x> <a https://a.example/y_>",
		"_a_b https://a.example/x_ _~~https://a.example/y~~_": "<italic a_b <a https://a.example/x>> <italic <struck <a https://a.example/y>>>",
		"me@www.a.example starling:nothing":                   "",
		"2*3*4, a * b * c, snake_case_name":                   "",
		`¯\_(ツ)_/¯ ~5 to ~6, a || b || c`:                     "",
		"* one\n* two\n*three\nfour* ****":                    "",
	} {
		if want == "" {
			want = text
		}
		if got := tagged(spans(text, nil, true)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	if got := withoutMarkup("*it* was ||the _butler_||"); got != "it was ▒▒▒▒" {
		t.Errorf("got the summary %q", got)
	}
}

func FuzzMarkupKeepsEveryLetter(f *testing.F) {
	f.Add("*a _b* c_ ||www.d.example|| ```e")
	f.Fuzz(func(t *testing.T, text string) {
		var flat func([]span) string
		flat = func(all []span) (out string) {
			for _, s := range all {
				out += s.Text + flat(s.Inner)
			}
			return out
		}
		if got, want := strings.Count(flat(spans(text, nil, true)), "a"), strings.Count(sentence(" "+text), "a"); got != want {
			t.Errorf("got %d letters, want %d", got, want)
		}
	})
}

func TestEmojiAreFoundByEverydayWords(t *testing.T) {
	for typed, want := range map[string]string{"thumbs": "👍", ":+1:": "👍", "thumbs_down": "👎", "heart": "❤️",
		":tada:": "🎉", "Fire": "🔥", "smile": "😄", "germany": "🇩🇪"} {
		if got := emojiOf("", typed, ""); len(got) == 0 || got[0].Character != want {
			t.Errorf("%s: got %v, want %s first", typed, got[:min(len(got), 3)], want)
		}
	}
	if got := emojiOf("", "", "medium"); len(got) != len(commonEmoji) || got[0].Character != "👍🏽" ||
		got[1].Character != "❤️" {
		t.Errorf("got %v, want a skin tone on the hand alone", got[:2])
	}
}

func TestHighlightIgnoresAccents(t *testing.T) {
	want := []hit{{"Die ", false}, {"Straße", true}, {" zum ", false}, {"Cafe\u0301", true}, {"!", false}}
	if got := highlight("Die Straße zum Cafe\u0301!", "café STRASSE"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestConfusableNamesLookAlike(t *testing.T) {
	for _, pair := range [][2]string{{"Bob", "BOB "}, {"Bob", "B0b"}, {"Bob", "Böb"}, {"Alice", "AIice"},
		{"Mary", "rnary"}, {"Coco", "Сосо"}, {"Bob", "Bob (0512345678…)"}} {
		if naming.Look(pair[0]) != naming.Look(pair[1]) {
			t.Errorf("%q and %q look different", pair[0], pair[1])
		}
	}
	if naming.Look("Bob") == naming.Look("Rob") {
		t.Error("Bob and Rob look alike")
	}
}

func TestTypedNameIsNotTakenOverByARename(t *testing.T) {
	peer := func(n byte, name, known string) client.NamedPeer {
		return client.NamedPeer{ID: ident.AccountID{5, n}, Called: naming.Called{Name: name, Known: known}}
	}
	peers := []client.NamedPeer{peer(0, "Bob Smith", "Bob Smith"), peer(1, "Bob", "Carol"), peer(2, "Ann", "Ann"),
		peer(3, "Anna", "Anna")}
	usernames := map[ident.Peer]string{peers[3].ID: "kim_a"}
	for typed, want := range map[string][]int{"bob": {0, 1}, "smith": {0}, "ann": {2}, "kim": {3}, "dora": nil} {
		var got []int
		for _, id := range resembling(typed, peers, usernames) {
			got = append(got, int(id.Key()[1]))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the peers %v, want %v", typed, got, want)
		}
	}
}
