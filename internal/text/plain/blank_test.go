package plain

import "testing"

func TestTextOfNothingToSeeBlank(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, " \t\n": true, "\u200b\ufeff": true, "\u00a0\u3000": true, "\u3164": true, "\u2800\ufe0f": true,
		" .": false, "👍": false, "山": false, "\u0301": false,
	} {
		if got := Blank(text); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
