package phrase

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func phraseOf(n int) string { return Encode(KeyOf([32]byte{byte(n), byte(n >> 8), 31: 1})) }

func numbered(words, format string) (text string) {
	for i, word := range strings.Fields(words) {
		text += fmt.Sprintf(format, i+1, word)
	}
	return text
}

// Among 1,000 phrases, several form another valid one with a neighboring word of the list, such as "phone" or "keep".
func TestPhraseIsFoundAmongOtherText(t *testing.T) {
	for name, layout := range map[string]func(words string) string{
		"paragraph": func(w string) string { return "Keep them away from your phone.\n\n" + w + "\n\nOpen the app" },
		"line":      func(w string) string { return "my secret\r\n" + w + "\r\nkeep safe" },
		"label":     func(w string) string { return "Starling phrase: " + w + " (keep safe)" },
		"twice":     func(w string) string { return w + "\n" + strings.ToUpper(w) },
		"numbered":  func(w string) string { return "Saved in 2027 by Alice\n\n" + numbered(w, "%d. %s\n") + "\npage end" },
		"chinese":   func(w string) string { return "我的恢复短语是" + w + "请妥善保管" },
		"html":      func(w string) string { return "<p>Phrase</p><ol>" + numbered(w, `<li value="%d">%s</li>`) + "</ol>" },
		"json": func(w string) string {
			return `{"text":"Recovery phrase\n\n` + strings.ReplaceAll(w, " ", `\n`) + `\n\n"}`
		},
		"labeled": func(w string) string { return numbered(w, "Word %d: %s\n") },
	} {
		for n := range 1_000 {
			want := phraseOf(n)
			if got, err := Decode(layout(want)); err != nil || Encode(got) != want {
				t.Fatalf("%s: got %v, want the phrase in %q", name, err, layout(want))
			}
		}
	}
}

func TestNoneOfSeveralPhrasesIsChosen(t *testing.T) {
	one, two := phraseOf(1), phraseOf(2)
	for _, text := range []string{one + "\n\n" + two, one + " " + two, one + "\n\nthe old one was " + two + " I think",
		numbered(one, "%d. %s\n") + two} {
		if _, err := Decode(text); !errors.As(err, new(*AmbiguousError)) {
			t.Errorf("%q: got %v, want an ambiguous text", text, err)
		}
	}
}

func TestMistakeIsNamedAmongOtherText(t *testing.T) {
	words := strings.Fields(phraseOf(1))
	decode := func(words ...string) error {
		_, err := Decode("The phrase of Alice\n\n" + strings.Join(words, " ") + "\n\nOn a new phone, enter it.")
		return err
	}
	if got, ok := errors.AsType[*CountError](decode(words[1:]...)); !ok || got.Got != 23 {
		t.Errorf("a missing word: got %v, want a count of 23", got)
	}
	words[4] = "abandn"
	if got, ok := errors.AsType[*WordError](decode(words...)); !ok || got.Position != 5 {
		t.Errorf("a mistyped word: got %v, want word 5", got)
	}
}
