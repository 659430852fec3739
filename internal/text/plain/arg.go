package plain

import "strings"

// Arg is an argument as a shell takes it.
func Arg(s string) string {
	if s != "" && strings.IndexFunc(s, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r < 0x80 &&
			!strings.ContainsRune("-_.:/@+,=", r)
	}) < 0 {
		return Line(s)
	}
	return "'" + strings.ReplaceAll(Line(s), "'", `'\''`) + "'"
}
