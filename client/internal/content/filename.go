package content

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// maxFileName is the maximum length of a file name in bytes: the usual limit, less room for a number.
const maxFileName = 200

// SafeName turns an untrusted file name into one that is safe on any system: it has no path, is not hidden, and
// has no special meaning to a system or a shell.
func SafeName(name string) string {
	for {
		safe := safer(name)
		if safe == name {
			return name
		}
		name = safe
	}
}

// safer is one pass of SafeName. Passes repeat because replacing or cutting text can separate a character from
// the neighbour that made it visible, as in a multi-part emoji.
func safer(name string) string {
	name = name[strings.LastIndexAny(name, `/\`)+1:]
	name = strings.Map(func(r rune) rune {
		if r == plain.Mark || strings.ContainsRune(`<>:"|?*`, r) {
			return '_'
		}
		return r
	}, plain.Line(name))
	name = strings.TrimRight(strings.TrimLeft(name, ". -~"), ". ")
	stem, _, _ := strings.Cut(name, ".")
	if name == "" {
		return "file"
	}
	if slices.Contains([]string{"CON", "PRN", "AUX", "NUL"}, strings.ToUpper(stem)) ||
		len(stem) == 4 && (strings.EqualFold(stem[:3], "COM") || strings.EqualFold(stem[:3], "LPT")) {
		name = "file_" + name
	}
	if len(name) > maxFileName {
		ending := filepath.Ext(name)
		if len(ending) > 16 {
			ending = ""
		}
		cut := maxFileName - len(ending)
		for !utf8.RuneStart(name[cut]) {
			cut--
		}
		name = strings.TrimRight(name[:cut]+ending, ". ")
	}
	return name
}
