package chat

import (
	"strings"
	"unicode"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
)

// Theme is how each part of the screen is painted. The default has the 16 colours that every terminal has and
// lets its owner choose, so it fits light and dark ones; colour is never the only sign.
type Theme map[string]lipgloss.Style

// The parts that a theme paints.
const (
	paintName    = "name"    // of others beside their messages
	paintMe      = "me"      // the own name
	paintDim     = "dim"     // times, borders, hints
	paintTick    = "tick"    // how far a message has come
	paintUnread  = "unread"  // counts of what is new, the line above it
	paintWarning = "warning" // what needs attention
	paintChosen  = "chosen"  // the row or message that keys act on
	paintMention = "mention" // what names this account
)

// DefaultTheme returns the colours that hold unless a file says otherwise.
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

// screen knows how the terminal measures and what it can draw.
type screen struct {
	method ansi.Method // how many cells a character takes: the terminal says so
	ascii  bool        // it draws nothing else
}

func (s screen) width(text string) int { return s.method.StringWidth(text) }

// fit makes a line exactly width cells wide; one that is too long ends with an ellipsis.
func (s screen) fit(line string, width int) string {
	n := s.width(line)
	if n > width {
		line = s.method.Truncate(line, max(width, 0), "…")
		n = s.width(line)
	}
	return line + strings.Repeat(" ", max(width-n, 0))
}

// ends puts text at both ends of a line; the one on the left gives way.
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
	return strings.Split(s.method.Wrap(text, max(width, 1), ""), "\n")
}

// splitEmoji takes emoji apart that joiners make one of, where the terminal has not said that it joins them: some
// draw one, others three, and what follows in the line would stand wrong in one of them.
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

// inASCII has a character of its own for what the frame is made of.
var inASCII = strings.NewReplacer("│", "|", "─", "-", "…", "~", "✓", "v", "◉", "R", "▸", ">", "·", "-",
	"●", "*", "○", "o", "↳", ">", "×", "x", "“", `"`, "”", `"`, "📌", "^ ",
	"▁", ".", "▂", ".", "▃", ":", "▄", ":", "▅", "+", "▆", "+", "▇", "#", "█", "#")

// frame is what goes to the terminal.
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
