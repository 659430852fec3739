package cli

import (
	"errors"
	"io"
	"os"
	"regexp"
	"sync"
	"syscall"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/internal/plain"
)

// Output is where a command prints: the one door through which text reaches a terminal, a pipe or a file.
//
// What a terminal would act on and what nobody can see becomes a mark, wherever it comes from: a name, an
// error, a file. Only colours pass, and only on a terminal; Redraw is for progress and DrawPicture for
// pictures.
//
// An Output remembers the first write that failed and lets nothing follow it, so that an answer that nobody
// got never passes for one that was given.
type Output struct {
	to       io.Writer
	coloured bool
	mu       sync.Mutex
	failed   error
}

// colour is what switches one on or off.
var colour = regexp.MustCompile("\x1b\\[(?:0|1|2|31|32|33|36)m")

// NewOutput returns an Output that writes to w; w itself if it is one.
func NewOutput(w io.Writer) *Output {
	if o, ok := w.(*Output); ok {
		return o
	}
	o := &Output{to: w}
	_, _, _, remote := o.RemoteTerminal()
	o.coloured = remote || term.IsTerminal(int(o.Fd()))
	return o
}

// Write writes b, a whole text that does not end within a character. Errors are *Error.
func (o *Output) Write(b []byte) (int, error) {
	text, safe, done := string(b), "", 0
	if o.coloured {
		for _, at := range colour.FindAllStringIndex(text, -1) {
			safe += plain.Text(text[done:at[0]]) + text[at[0]:at[1]]
			done = at[1]
		}
	}
	if err := o.write(safe + plain.Text(text[done:])); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Redraw replaces the line in which a terminal's cursor is.
func (o *Output) Redraw(line string) { _ = o.write("\r\x1b[K" + plain.Line(line)) }

// DrawPicture writes what a terminal makes a picture of, and reports whether there was any. Only what
// package picture has painted itself, from pixels, may go this way. Nothing is drawn where no terminal is.
func (o *Output) DrawPicture(painted string) bool {
	return o.coloured && painted != "" && o.write(painted) == nil
}

// Clear empties a terminal, with what has scrolled out of it.
func (o *Output) Clear() {
	if o.Screen() != nil {
		_ = o.write("\x1b[H\x1b[2J\x1b[3J")
	}
}

func (o *Output) write(text string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failed != nil {
		return o.failed
	}
	_, err := io.WriteString(o.to, text)
	if relayed, ok := errors.AsType[*Error](err); ok { // the Output of another process has failed
		o.failed = relayed
	} else if err != nil {
		// Who reads a pipe and leaves has seen enough, as head does: the exit code says it.
		left := errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe)
		o.failed = &Error{What: "the answer could not be written", Cause: err, Code: "OUT-100",
			Exit: ExitFailed, Silent: left}
	}
	return o.failed
}

// Err returns the error of the write that failed; nil if everything was written.
func (o *Output) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.failed
}

// Screen returns the terminal behind the output, for who draws all of it; nil if there is none. Text of
// others must be made plain before it is written there: nothing else does it.
func (o *Output) Screen() *os.File {
	f, _ := o.to.(*os.File)
	if f == nil || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// Fd returns the descriptor behind the output, for those who ask whether it is a terminal; no valid one if
// there is none.
func (o *Output) Fd() uintptr {
	if f, ok := o.to.(interface{ Fd() uintptr }); ok {
		return f.Fd()
	}
	return ^uintptr(0)
}

// RemoteTerminal describes the terminal of another process that the output leads to, if any.
func (o *Output) RemoteTerminal() (columns, lines int, colour, ok bool) {
	if t, ok := o.to.(interface{ RemoteTerminal() (int, int, bool, bool) }); ok {
		return t.RemoteTerminal()
	}
	return 0, 0, false, false
}

// Relay writes text that the Output of another process has already made safe. On a terminal it keeps the
// progress lines and pictures in it.
func (o *Output) Relay(b []byte) error {
	if o.coloured {
		return o.write(string(b))
	}
	_, err := o.Write(b)
	return err
}
