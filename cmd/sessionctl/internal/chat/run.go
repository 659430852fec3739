package chat

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

// endMsg is a signal to leave.
type endMsg struct{}

// Screen is the terminal that the messenger fills.
type Screen struct {
	In  io.Reader
	Out io.Writer
	Env []string // what its user's environment says of it
	// Pictures is how it shows them; zero: as it says itself.
	Pictures tea.ImageProtocol

	// One of another process cannot be asked for its size: it has this one, and tells OnResize's function of
	// new ones. nil: it is here.
	Width, Height int
	OnResize      func(func(width, height int))
}

// Run shows the messenger on a terminal until the user leaves, or ctx ends: then it leaves as if the user had
// asked. The client may run already, or be started later. Errors: those of the terminal.
func Run(ctx context.Context, c *client.Client, s Screen, o Options) error {
	alive, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	if s.OnResize != nil {
		s.Env, s.Out = append(s.Env, "TTY_FORCE=1"), crlfWriter{s.Out} // TTY_FORCE brings its colours
	}
	p := tea.NewProgram(New(Of(alive, c), o), tea.WithInput(s.In), tea.WithOutput(s.Out),
		tea.WithEnvironment(s.Env), tea.WithWindowSize(s.Width, s.Height),
		tea.WithImageProtocol(s.Pictures), tea.WithoutSignalHandler())
	if s.OnResize != nil {
		s.OnResize(func(width, height int) { p.Send(tea.WindowSizeMsg{Width: width, Height: height}) })
	}
	events := c.Events()
	defer events.Close()
	go func() {
		for {
			e, err := events.Next(alive)
			switch {
			case errors.Is(err, fault.Limited): // too many came at once: the store has them all
				e = client.Event{Kind: client.EventConversation}
			case err != nil:
				return
			}
			p.Send(e)
		}
	}()
	go func() {
		e := client.Event{Kind: client.EventOnline}
		if err := c.WaitOnline(alive); err != nil {
			e.Kind, e.Cause = client.EventOffline, err
		}
		p.Send(e)
	}()
	defer context.AfterFunc(ctx, func() { p.Send(endMsg{}) })()
	_, err := p.Run()
	return err
}

// crlfWriter writes to a terminal that bubbletea has not set up itself: it expects that one to begin new lines
// on the left.
type crlfWriter struct{ io.Writer }

func (w crlfWriter) Write(b []byte) (int, error) {
	if _, err := w.Writer.Write(bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n"))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// ASCII reports whether a terminal with this environment draws nothing but ASCII.
func ASCII(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if value := strings.ToLower(getenv(name)); value != "" {
			return !strings.Contains(value, "utf-8") && !strings.Contains(value, "utf8")
		}
	}
	return false // nothing is said: most terminals can
}
