package content

import "testing"

func TestOnlyOneEmojiIsAReaction(t *testing.T) {
	for s, want := range map[string]bool{
		"👍": true, "👍🏽": true, "❤️": true, "1️⃣": true, "🇩🇪": true, "👨‍👩‍👧": true,
		"\U0001FC00": true, "\U0001FC00🏽": true, "🐈\u200d\U0001FC00": true, "🇿🇿": true, // not assigned yet
		"": false, "P": false, "7": false, "字": false, "🇵": false, "🅐": false, "👍👍": false, "👍 pay": false,
		"👍\u0301\u0302": false, "\u200d": false, "\u202e": false, "\xff": false, "﷽": false,
	} {
		if got := IsEmoji(s); got != want {
			t.Errorf("%+q: got %v, want %v", s, got, want)
		}
	}
}
