package webui

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"

	"github.com/forPelevin/gomoji"
	"rsc.io/qr"

	"github.com/starling-swarm/starling/internal/naming"
)

// icon returns a symbol of the sprite in index.html. Its name is always a constant.
func icon(name string) template.HTML {
	return template.HTML(`<svg class="i" aria-hidden="true"><use href="#i-` + template.HTMLEscapeString(name) + `"/></svg>`)
}

// drawing is the path of a square SVG image.
type drawing struct {
	Size int
	Path string
}

// qrPath draws text as a QR code with its quiet zone.
func qrPath(text string) (drawing, error) {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return drawing{}, err
	}
	const margin = 4
	var path strings.Builder
	for y := range code.Size {
		for x := range code.Size {
			if code.Black(x, y) {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+margin, y+margin)
			}
		}
	}
	return drawing{code.Size + 2*margin, path.String()}, nil
}

// wavePath draws a waveform as 40 bars in a box of 160 by 28.
func wavePath(levels []byte) string {
	var path strings.Builder
	for i := 0; i < 40 && len(levels) > 0; i++ {
		half := 12 * float64(levels[i*len(levels)/40]) / 255
		fmt.Fprintf(&path, "M%d %.1fv%.1f", 4*i+2, 14-half, 2*half+0.1)
	}
	return path.String()
}

// emojiGroup is a tab of the emoji picker.
type emojiGroup struct{ Name, Symbol string }

var emojiGroups = []emojiGroup{{"Common", "🕘"}, {"Smileys & Emotion", "😀"}, {"People & Body", "👋"},
	{"Animals & Nature", "🐻"}, {"Food & Drink", "🍎"}, {"Travel & Places", "🚲"}, {"Activities", "⚽"},
	{"Objects", "💡"}, {"Symbols", "🔣"}, {"Flags", "🏁"}}

var commonEmoji = strings.Fields("👍 ❤️ 😂 🎉 🙏 😊 😍 🥰 😮 😢 😭 😅 🤣 😉 🙂 😀 😎 🤔 🙄 😬 😴 🤗 🥳 😇 " +
	"👏 🙌 👌 💪 👋 🤞 👀 👎 🔥 ✨ 💯 ✅ ❌ ⭐ ☕ 🍻")

type emoji struct{ Character, Name, group, subgroup string }

// allEmoji returns each emoji once, without skin tones.
var allEmoji = sync.OnceValue(func() (out []emoji) {
	bySlug := map[string]emoji{}
	for _, e := range gomoji.AllEmojis() {
		_, name, _ := strings.Cut(e.UnicodeName, " ") // after the version, as in "E0.6 crying face"
		if !strings.Contains(name, "skin tone") && len(e.Character) > len(bySlug[e.Slug].Character) {
			bySlug[e.Slug] = emoji{e.Character, name, e.Group, e.SubGroup}
		}
	}
	for _, e := range bySlug {
		out = append(out, e)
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

// emojiOf returns the emoji whose name contains search or, without one, those of a group.
func emojiOf(group, search string) (out []emoji) {
	search = strings.ToLower(strings.TrimSpace(search))
	common := search == "" && (group == "" || group == "Common")
	for _, e := range allEmoji() {
		if common && slices.Contains(commonEmoji, e.Character) || search == "" && e.group == group ||
			search != "" && len(out) < 200 && naming.Contains(e.Name, search) {
			out = append(out, e)
		}
	}
	if common {
		slices.SortFunc(out, func(a, b emoji) int {
			return slices.Index(commonEmoji, a.Character) - slices.Index(commonEmoji, b.Character)
		})
	}
	return out
}

// isFewEmoji reports whether text is only a few emoji, which are then drawn large.
func isFewEmoji(text string) bool {
	return text != "" && len(text) <= 24 && text[0] >= 0x80 &&
		strings.TrimSpace(gomoji.RemoveEmojis(text)) == ""
}
