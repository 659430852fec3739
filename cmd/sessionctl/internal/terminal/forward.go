package terminal

import (
	"io"
	"os"

	"github.com/charmbracelet/x/ansi"
	"github.com/muesli/cancelreader"
	"golang.org/x/term"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// Screen returns stdin and stdout if both are terminals, and otherwise nil.
func (t *Terminal) Screen() (in, out *os.File) {
	in, _ = t.In.(*os.File)
	if out = cli.NewOutput(t.Out).Screen(); in == nil || out == nil || !term.IsTerminal(int(in.Fd())) {
		return nil, nil
	}
	return in, out
}

// ForwardInput puts the terminal into raw mode and passes keys and new sizes to send, until restore is
// called.
func (t *Terminal) ForwardInput(send func(sessionapi.CommandInput) error) (restore func(), err error) {
	in, out := t.Screen()
	keys, err := cancelreader.NewReader(in)
	if err != nil {
		return nil, err
	}
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	unwatch := watchSize(func() {
		if width, height, err := term.GetSize(int(out.Fd())); err == nil {
			_ = send(sessionapi.CommandInput{Width: width, Height: height})
		}
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for b := make([]byte, 4096); ; {
			n, err := keys.Read(b)
			if n > 0 || err == io.EOF {
				err = send(sessionapi.CommandInput{In: b[:n]})
			}
			if err != nil || n == 0 {
				return
			}
		}
	}()
	return func() {
		if keys.Cancel() {
			<-ended
		}
		_ = keys.Close()
		unwatch()
		_ = term.Restore(int(in.Fd()), before)
	}, nil
}

// ResetModes turns off the terminal modes that a full-screen program leaves on when it dies.
func ResetModes(out io.Writer) {
	_, _ = io.WriteString(out, ansi.ResetModifyOtherKeys+ansi.PopKittyKeyboard(1)+
		ansi.ResetModeSynchronizedOutput+ansi.ResetModeUnicodeCore+ansi.ResetModeMouseButtonEvent+
		ansi.ResetModeMouseAnyEvent+ansi.ResetModeMouseExtSgr+ansi.ResetModeFocusEvent+
		ansi.ResetModeBracketedPaste+ansi.ResetModeAltScreenSaveCursor+ansi.SetModeTextCursorEnable+
		ansi.ResetStyle+ansi.SetWindowTitle(""))
}
