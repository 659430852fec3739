package cli

import (
	"errors"
	"io"
	"os"
	"regexp"
	"sync"
	"syscall"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// Output is the writer through which a command prints all text, whether to a terminal, a pipe or a file.
//
// It replaces control and invisible characters with visible marks, whatever their source. Only colour
// sequences pass, and only to a terminal; use Redraw for progress lines and DrawPicture for pictures.
//
// An Output remembers the first failed write and refuses later ones, so a command cannot succeed after its
// result was lost.
type Output struct {
	to       io.Writer
	coloured bool
	mu       sync.Mutex
	failed   error
}

// colour matches an escape sequence that sets or resets a colour.
var colour = regexp.MustCompile("\x1b\\[(?:0|1|2|31|32|33|36)m")

// NewOutput returns an Output that writes to w, or w itself if it is an Output.
func NewOutput(w io.Writer) *Output {
	if o, ok := w.(*Output); ok {
		return o
	}
	o := &Output{to: w}
	_, _, _, remote := o.RemoteTerminal()
	o.coloured = remote || term.IsTerminal(int(o.Fd()))
	return o
}

// Write writes b, which must not end in the middle of a character. A non-nil error is an *Error.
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

// Piped is like Binary, but returns nil for a terminal, and also reaches the stdout of another process.
func (o *Output) Piped() io.Writer {
	if o.coloured {
		return nil
	}
	if relayed, ok := o.to.(interface{ Binary() io.Writer }); ok {
		return relayed.Binary()
	}
	return o.to
}

// Redraw replaces the terminal's current line.
func (o *Output) Redraw(line string) { _ = o.write("\r\x1b[K" + plain.Line(line)) }

// DrawPicture writes the escape sequences of a picture and reports whether it drew anything. They are not
// filtered, so they must come from package picture, which generates them from pixels. It draws only on a
// terminal.
func (o *Output) DrawPicture(painted string) bool {
	return o.coloured && painted != "" && o.write(painted) == nil
}

// Clear clears the terminal and its scrollback.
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
		// A reader such as head closes the pipe on purpose, so only the exit code reports it.
		left := errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe)
		o.failed = &Error{What: "the output could not be written", Cause: err, Code: "OUT-100",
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

// Screen returns the underlying terminal for a full-screen program, or nil if there is none. Writes to it are
// not filtered: the caller must sanitize text from others.
func (o *Output) Screen() *os.File {
	f, _ := o.to.(*os.File)
	if f == nil || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// Binary returns the underlying writer, for bytes that are not text. The caller must check that it is no
// terminal.
func (o *Output) Binary() io.Writer { return o.to }

// Fd returns the underlying file descriptor, for terminal checks. The result is invalid if there is none.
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
