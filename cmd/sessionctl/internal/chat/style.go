package chat

import (
	"slices"
	"strings"
	"unicode"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// Theme maps each part of the screen to a style. The default uses the 16 standard colours, so it suits light
// and dark terminals. Colour is never the only cue.
type Theme map[string]lipgloss.Style

// The parts that a theme paints.
const (
	paintName    = "name"    // of others beside their messages
	paintMe      = "me"      // the own name
	paintDim     = "dim"     // times, borders, hints
	paintTick    = "tick"    // delivery status
	paintUnread  = "unread"  // unread counts and the unread line
	paintWarning = "warning" // what needs attention
	paintChosen  = "chosen"  // the row or message that keys act on
	paintMention = "mention" // mentions of this account
)

// DefaultTheme returns the default colours.
func DefaultTheme() Theme {
	plain := lipgloss.NewStyle()
	colour := func(n string) lipgloss.Style { return plain.Foreground(lipgloss.Color(n)) }
	return Theme{paintName: colour("6").Bold(true), paintMe: colour("4").Bold(true),
		paintDim:  plain.Faint(true),
		paintTick: colour("2"), paintUnread: colour("3").Bold(true), paintWarning: colour("3"),
		paintChosen: plain.Bold(true).Reverse(true), paintMention: colour("5").Bold(true)}
}

// paint paints a piece of a line.
func (t Theme) paint(part, text string) string {
	if text == "" {
		return ""
	}
	return t[part].Inline(true).Render(text)
}

// screen describes how the terminal measures and draws text.
type screen struct {
	method ansi.Method // how many cells a character takes: the terminal says so
	ascii  bool        // it draws nothing else
}

func (s screen) width(text string) int { return s.method.StringWidth(text) }

// fit makes a line exactly width cells wide; one that is too long ends with an ellipsis.
func (s screen) fit(line string, width int) string {
	n := s.width(line)
	// Truncate counts fewer cells than width does in some scripts.
	for limit := max(width, 0); n > width && limit >= 0; limit-- {
		line = s.method.Truncate(line, limit, "…")
		n = s.width(line)
	}
	return line + strings.Repeat(" ", max(width-n, 0))
}

// ends aligns text at both ends of a line, truncating the left part.
func (s screen) ends(left, right string, width int) string {
	room := width - s.width(right)
	if right != "" {
		room--
	}
	if room < 4 {
		return s.fit(left, width)
	}
	if right == "" {
		return s.fit(left, room)
	}
	return s.fit(left, room) + " " + right
}

// line makes text of others safe for a place within a line.
func (s screen) line(text string) string { return s.splitEmoji(render.Printable(text)) }

// text makes what others wrote safe, and breaks it into lines of at most width cells.
func (s screen) text(text string, width int) []string {
	text = strings.ReplaceAll(s.splitEmoji(render.PrintableText(text)), "\t", "    ")
	var lines []string
	for line := range strings.SplitSeq(s.method.Wrap(text, max(width, 1), ""), "\n") {
		lines = append(lines, s.broken(line, width)...)
	}
	return lines
}

// broken breaks a line that Wrap has left too long, as it does after some hyphens and in some scripts.
func (s screen) broken(line string, width int) []string {
	tooLong := func(piece string) bool { return s.width(piece) > width }
	pieces := []string{line}
	for limit := width; limit > 0 && slices.ContainsFunc(pieces, tooLong); limit-- {
		pieces = strings.Split(s.method.Hardwrap(line, limit, true), "\n")
	}
	return pieces
}

// splitEmoji splits joined emoji unless the terminal reports that it joins them. Terminals disagree on their
// width, which would misalign the rest of the line.
func (s screen) splitEmoji(text string) string {
	if s.method == ansi.GraphemeWidth || !strings.ContainsFunc(text, joinsEmoji) {
		return text
	}
	in := []rune(text)
	var b strings.Builder
	for i, r := range in {
		if !joinsEmoji(r) || r == joiner && (i+1 == len(in) || !unicode.IsSymbol(in[i+1])) {
			b.WriteRune(r)
		}
	}
	return b.String()
}

const joiner = '\u200d'

func joinsEmoji(r rune) bool {
	return r == joiner || r == '\ufe0f' || r >= 0x1f3fb && r <= 0x1f3ff // colours of skin
}

// inASCII replaces the frame's symbols for ASCII terminals.
var inASCII = strings.NewReplacer("│", "|", "─", "-", "…", "~", "✓", "v", "◉", "R", "▸", ">", "·", "-",
	"●", "*", "○", "o", "↳", ">", "×", "x", "“", `"`, "”", `"`, "📌", "^ ",
	"▁", ".", "▂", ".", "▃", ":", "▄", ":", "▅", "+", "▆", "+", "▇", "#", "█", "#")

// frame converts a frame to the terminal's character set.
func (s screen) frame(text string) string {
	if !s.ascii {
		return text
	}
	var b strings.Builder
	for _, r := range inASCII.Replace(text) {
		if r < 0x80 {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Repeat("?", s.width(string(r))))
		}
	}
	return b.String()
}
