package render

import (
	"io"
	"os"

	"golang.org/x/term"
)

// IsTerminal reports whether a reader or a writer is a terminal that supports escape sequences.
func IsTerminal(stream any) bool {
	if _, _, _, ok := remoteTerminal(stream); ok {
		return true
	}
	f, ok := stream.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// remoteTerminal describes the terminal of another process that a stream leads to, if any.
func remoteTerminal(stream any) (columns, lines int, colour, ok bool) {
	if t, ok := stream.(interface{ RemoteTerminal() (int, int, bool, bool) }); ok {
		return t.RemoteTerminal()
	}
	return 0, 0, false, false
}

// Room returns the size of the terminal w in cells, or zeros if w is not a terminal.
func Room(w io.Writer) (columns, lines int) {
	if columns, lines, _, ok := remoteTerminal(w); ok {
		return columns, lines
	}
	f, ok := w.(interface{ Fd() uintptr })
	if !ok {
		return 0, 0
	}
	columns, lines, _ = term.GetSize(int(f.Fd()))
	return columns, lines
}

// Style adds colours to text. The zero Style returns text unchanged.
type Style struct{ on bool }

// StyleFor returns the style for w: colour only on a terminal, and never with NO_COLOR.
func StyleFor(w io.Writer) Style {
	if _, _, colour, ok := remoteTerminal(w); ok {
		return Style{on: colour}
	}
	return Style{on: IsTerminal(w) && os.Getenv("NO_COLOR") == ""}
}

// Coloured reports whether the style adds colours.
func (s Style) Coloured() bool { return s.on }

func (s Style) wrap(code, text string) string {
	if !s.on || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

// Bold marks IDs, names and titles.
func (s Style) Bold(t string) string { return s.wrap("1", t) }

// Dim marks secondary information.
func (s Style) Dim(t string) string { return s.wrap("2", t) }

// Green marks success.
func (s Style) Green(t string) string { return s.wrap("32", t) }

// Yellow marks warnings and pending states.
func (s Style) Yellow(t string) string { return s.wrap("33", t) }

// Red marks danger.
func (s Style) Red(t string) string { return s.wrap("31", t) }

// Cyan highlights text without implying success or failure.
func (s Style) Cyan(t string) string { return s.wrap("36", t) }
