package webui

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/forPelevin/gomoji"

	"github.com/starling-swarm/starling/internal/text/naming"
)

// emojiGroup is a tab of the emoji picker. Its Name is Unicode's, and the ID of a message.
type emojiGroup struct{ Name, Symbol string }

var emojiGroups = []emojiGroup{{msg("Common"), "🕘"}, {msg("Smileys & Emotion"), "😀"}, {msg("People & Body"), "👋"},
	{msg("Animals & Nature"), "🐻"}, {msg("Food & Drink"), "🍎"}, {msg("Travel & Places"), "🚲"},
	{msg("Activities"), "⚽"}, {msg("Objects"), "💡"}, {msg("Symbols"), "🔣"}, {msg("Flags"), "🏁"}}

var commonEmoji = strings.Fields("👍 ❤️ 😂 🎉 🙏 😊 😍 🥰 😮 😢 😭 😅 🤣 😉 🙂 😀 😎 🤔 🙄 😬 😴 🤗 🥳 😇 " +
	"👏 🙌 👌 💪 👋 🤞 👀 👎 🔥 ✨ 💯 ✅ ❌ ⭐ ☕ 🍻")

// emojiAliases are the words that people use where Unicode has another name.
var emojiAliases = map[string]string{"👍": "+1 thumbsup yes like", "👎": "-1 thumbsdown no", "❤️": "heart love",
	"😂": "joy lol laugh haha", "🤣": "rofl laugh", "🎉": "tada party congratulations", "🙏": "pray thanks please",
	"😊": "blush happy", "😄": "smile happy", "😀": "grinning happy", "😢": "cry sad", "😭": "sob sad", "😉": "wink",
	"😮": "wow surprised", "😎": "cool sunglasses", "😘": "kiss", "🤗": "hug", "👏": "clap applause",
	"👋": "wave hello bye",
	"💪": "muscle strong", "👌": "ok", "💯": "100", "✅": "check done", "❌": "x", "☕": "coffee tea",
	"🍻": "beers cheers",
	"💩": "poop", "🤷": "shrug", "🤦": "facepalm", "😅": "phew", "😍": "love"}

var skinTones = []string{"light", "medium-light", "medium", "medium-dark", "dark"}

type emoji struct {
	Character, Name string
	group, subgroup string
	tones           map[string]string // by skin tone
}

// withTone returns e in a skin tone, if it has one.
func (e emoji) withTone(tone string) emoji {
	e.Character = cmp.Or(e.tones[tone], e.Character)
	return e
}

// emojiName matches the names of standard emoji, such as "E1.0 man: dark skin tone, red hair".
var emojiName = regexp.MustCompile(`^E[\d.]+ (.*?)(?:: ([a-z-]+) skin tone(?:, (.*))?)?$`)

// allEmoji returns each emoji once, in its fully qualified form.
var allEmoji = sync.OnceValue(func() (out []emoji) {
	byName := map[string]emoji{}
	for _, e := range gomoji.AllEmojis() {
		parts := emojiName.FindStringSubmatch(e.UnicodeName)
		if parts == nil {
			continue
		}
		name, tone := parts[1], parts[2]
		if parts[3] != "" {
			name += ": " + parts[3]
		}
		entry, seen := byName[name]
		if !seen {
			entry = emoji{Name: name, group: e.Group, subgroup: e.SubGroup, tones: map[string]string{}}
		}
		if len(e.Character) > len(entry.tones[tone]) {
			entry.tones[tone] = e.Character
		}
		byName[name] = entry
	}
	for _, e := range byName {
		if e.tones[""] != "" && e.group != "Component" {
			out = append(out, e.withTone(""))
		}
	}
	rank := func(e emoji) int {
		return -slices.Index([]string{"face-tongue", "face-affection", "face-smiling"}, e.subgroup)
	}
	slices.SortFunc(out, func(a, b emoji) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.subgroup, b.subgroup),
			cmp.Compare(a.Character, b.Character))
	})
	return out
})

const maxEmojiHits = 200

// searchEmoji returns the emoji with all typed words in their names. Whole names come first, then common emoji.
func searchEmoji(typed string) (found []emoji) {
	words := strings.Fields(strings.NewReplacer("_", " ", ":", " ").Replace(naming.Fold(typed)))
	whole := strings.Join(words, " ")
	ranks := map[string]int{}
	for _, e := range allEmoji() {
		name, aliases := naming.Fold(e.Name), emojiAliases[e.Character]
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(name+" "+aliases, w) }) {
			continue
		}
		found = append(found, e)
		switch {
		case name == whole || strings.HasPrefix(aliases+" ", whole+" "):
			ranks[e.Name] = -4
		case !strings.Contains(" "+name+" "+aliases, " "+whole): // inside a word
		case e.Character == commonEmoji[0]:
			ranks[e.Name] = -3
		case slices.Contains(commonEmoji, e.Character):
			ranks[e.Name] = -2
		default:
			ranks[e.Name] = -1
		}
	}
	slices.SortStableFunc(found, func(a, b emoji) int { return ranks[a.Name] - ranks[b.Name] })
	return found[:min(len(found), maxEmojiHits)]
}

// emojiOf returns the emoji that a search finds or, without one, those of a group.
func emojiOf(group, search, tone string) (out []emoji) {
	all := allEmoji()
	switch {
	case strings.TrimSpace(search) != "":
		out = searchEmoji(search)
	case group == "" || group == "Common":
		for _, character := range commonEmoji {
			out = append(out, all[slices.IndexFunc(all, func(e emoji) bool { return e.Character == character })])
		}
	default:
		out = slices.DeleteFunc(slices.Clone(all), func(e emoji) bool { return e.group != group })
	}
	for i := range out {
		out[i] = out[i].withTone(tone)
	}
	return out
}

// QuickReactions returns the emoji of a message's menu.
func (p *page) QuickReactions() (out []string) {
	common := emojiOf("", "", p.Pref(prefTone))
	for _, character := range []string{"👍", "❤️", "😂", "😮", "😢", "🙏"} {
		out = append(out, common[slices.Index(commonEmoji, character)].Character)
	}
	return out
}

// toneChoice is a hand in a skin tone, with the ID of its label.
type toneChoice struct{ Character, Name, Label string }

func toneChoices() []toneChoice {
	labels := []string{msg("Skin tone: light"), msg("Skin tone: medium-light"), msg("Skin tone: medium"),
		msg("Skin tone: medium-dark"), msg("Skin tone: dark")}
	choices := []toneChoice{{"✋", "", msg("Skin tone: none")}}
	for i, tone := range skinTones {
		choices = append(choices, toneChoice{"✋" + string(rune(0x1f3fb+i)), tone, labels[i]})
	}
	return choices
}

// completeEmoji answers the composer, in which the user has typed a colon and the beginning of a name.
func (k *call) completeEmoji(*view) {
	typed := k.args.Get("text")
	found := emojiOf("", typed, k.preference(prefTone))
	k.tab.command("emoji", map[string]any{"typed": typed, "found": append([]emoji{}, found[:min(len(found), 6)]...)})
}

// isFewEmoji reports whether text is only a few emoji, which are then drawn large.
func isFewEmoji(text string) bool {
	return text != "" && len(text) <= 24 && text[0] >= 0x80 &&
		strings.TrimSpace(gomoji.RemoveEmojis(text)) == ""
}
