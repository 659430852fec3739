package render

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/mattn/go-runewidth"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// Printable makes untrusted text safe to print within a line; see package plain.
func Printable(s string) string { return plain.Line(s) }

// PrintableText is like Printable, but keeps line breaks and tabs.
func PrintableText(s string) string { return plain.Text(s) }

// cells measures text independently of the locale.
var cells = &runewidth.Condition{StrictEmojiNeutral: true}

// Width returns the width of a line in terminal cells.
func Width(s string) int { return cells.StringWidth(s) }

// Shorten shortens s to n cells with an ellipsis.
func Shorten(s string, n int) string {
	if Width(s) <= n {
		return s
	}
	return cells.Truncate(s, n, "") + "…"
}

// Fold wraps text at width cells and indents every line but the first, which has before cells less room.
// Width 0 disables wrapping.
func Fold(text string, width, before int, indent string) string {
	if width > 0 {
		text = strings.ReplaceAll(text, "\t", "    ")
		first, rest, more := strings.Cut(text, "\n")
		head := cells.Truncate(first, max(width-before, 0), "")
		switch tail := first[len(head):]; {
		case tail != "" && more:
			rest = tail + "\n" + rest
		case tail != "":
			rest, more = tail, true
		}
		text = head
		if more {
			text += "\n" + cells.Wrap(rest, max(width-Width(indent), 2))
		}
	}
	return strings.ReplaceAll(text, "\n", "\n"+indent)
}

// Wrap breaks text into lines of at most width cells, between words. Unlike ansi.Wordwrap it does not break at
// hyphens, which would split flags and links.
func Wrap(text string, width int) (lines []string) {
	for paragraph := range strings.SplitSeq(text, "\n") {
		line := ""
		for word := range strings.FieldsSeq(paragraph) {
			if line != "" && Width(line)+1+Width(word) > width {
				lines, line = append(lines, line), ""
			}
			line = strings.TrimSpace(line + " " + word)
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// Quote quotes an argument for a shell.
func Quote(s string) string { return plain.Arg(s) }

// Count formats a count with its noun: "1 member", "3 members".
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Size formats a number of bytes: "812 B", "2.3 MB".
func Size(n int64) string { return humanize.Bytes(uint64(max(n, 0))) }
