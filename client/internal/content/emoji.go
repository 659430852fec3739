package content

import (
	"strings"
	"unicode"

	"github.com/forPelevin/gomoji"
	"github.com/rivo/uniseg"
)

// IsEmoji reports whether s is a single emoji, which may be newer than this release. Only such reactions are shown.
func IsEmoji(s string) bool {
	if uniseg.GraphemeClusterCount(s) != 1 {
		return false
	}
	all := []rune(s)
	if unicode.Is(unicode.Regional_Indicator, all[0]) { // alone it shows a letter, with which reactions could spell words
		return len(all) == 2 && unicode.Is(unicode.Regional_Indicator, all[1])
	}
	if _, err := gomoji.GetInfo(s); err == nil {
		return true
	}
	isForeign := func(r rune) bool { return !isPictograph(r) && !modifiesEmoji(r) }
	return isPictograph(all[0]) && !strings.ContainsFunc(s, isForeign)
}

// isPictograph reports whether r has the property Extended_Pictographic, which Unicode also gives to the code points that it
// reserves for emoji. Only such a character continues a cluster after a joiner, and not without one.
func isPictograph(r rune) bool {
	return uniseg.GraphemeClusterCount("👍\u200d"+string(r)) == 1 && uniseg.GraphemeClusterCount("👍"+string(r)) == 2
}

// modifiesEmoji reports whether r is a joiner, a variation selector, a skin tone or a tag.
func modifiesEmoji(r rune) bool {
	return r == '\u200d' || r == '\ufe0f' || (r >= 0x1f3fb && r <= 0x1f3ff) || (r >= 0xe0020 && r <= 0xe007f)
}
