package picture

import (
	"image"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
)

// patience is how long a terminal has to answer the query, which takes a round trip over ssh.
const patience = 400 * time.Millisecond

// question queries kitty graphics, the cell size and the device attributes. Every terminal answers the last,
// which marks the end of the response.
var question = ansi.KittyGraphics([]byte("AAAA"), "i=31", "s=1", "v=1", "a=q", "t=d", "f=24") +
	ansi.WindowOp(16) + ansi.RequestPrimaryDeviceAttributes

var (
	cellSize   = regexp.MustCompile(`\x1b\[6;(\d{1,3});(\d{1,3})t`)
	attributes = regexp.MustCompile(`\x1b\[\?([\d;]*)c`)
)

// Ask queries how this process's terminal can show pictures. The cursor must be at the start of an empty
// line, and nothing else may be reading the terminal.
func Ask(getenv func(string) string) Screen {
	if getenv("NO_COLOR") != "" || getenv("TERM") == "dumb" {
		return Screen{Way: Off}
	}
	return read(ask(question, patience), getenv)
}

// read parses a terminal's response. Without one, it falls back to the environment.
func read(answer string, getenv func(string) string) Screen {
	depth := getenv("COLORTERM")
	s := Screen{Way: Blocks, Deep: depth == "truecolor" || depth == "24bit"}
	if m := cellSize.FindStringSubmatch(answer); m != nil {
		s.Cell.Y, _ = strconv.Atoi(m[1])
		s.Cell.X, _ = strconv.Atoi(m[2])
	}
	if s.Cell.X < 2 || s.Cell.Y < 2 || s.Cell.X > 100 || s.Cell.Y > 200 {
		s.Cell = image.Point{}
	}
	m := attributes.FindStringSubmatch(answer)
	switch {
	case strings.Contains(answer, "\x1b_Gi=31;OK"), m == nil && getenv("TMUX") == "" &&
		getenv("KITTY_WINDOW_ID") != "":
		s.Way = Kitty
	case m != nil && slices.Contains(strings.Split(m[1], ";")[1:], "4"):
		s.Way = Sixel
	}
	return s
}
