package chat

import (
	"bytes"
	"context"
	"io"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

// endMsg asks the model to quit after a signal.
type endMsg struct{}

// Screen is the terminal that chat fills.
type Screen struct {
	In  io.Reader
	Out io.Writer
	Env []string // the user's environment
	// Pictures selects the image protocol; zero: query the terminal.
	Pictures tea.ImageProtocol

	// A terminal of another process cannot be queried. These give its size, and register a function for size
	// changes. OnResize is nil for a local terminal.
	Width, Height int
	OnResize      func(func(width, height int))
}

// Run shows the chat on a terminal until the user quits or ctx ends. The service's client must be running.
// Errors: those of the terminal.
func Run(ctx context.Context, svc *service.Service, s Screen, o Options) error {
	alive, stop := context.WithCancel(context.WithoutCancel(ctx)) // drafts are saved after ctx has ended
	defer stop()
	if s.OnResize != nil {
		s.Env, s.Out = append(s.Env, "TTY_FORCE=1"), crlfWriter{s.Out} // TTY_FORCE enables colours
	}
	var p *tea.Program
	svc = svc.Interactive(service.Unattended{Yes: true, OnWarn: func(text string) { p.Send(warningMsg(text)) }})
	p = tea.NewProgram(New(alive, svc, o), tea.WithInput(s.In), tea.WithOutput(s.Out),
		tea.WithEnvironment(s.Env), tea.WithWindowSize(s.Width, s.Height),
		tea.WithImageProtocol(s.Pictures), tea.WithoutSignalHandler())
	if s.OnResize != nil {
		s.OnResize(func(width, height int) { p.Send(tea.WindowSizeMsg{Width: width, Height: height}) })
	}
	events := svc.Subscribe(alive)
	go func() {
		for e := range events {
			p.Send(e)
		}
	}()
	defer context.AfterFunc(ctx, func() { p.Send(endMsg{}) })()
	_, err := p.Run()
	return err
}

// crlfWriter turns LF into CR LF, which bubbletea expects of a terminal that it has not configured itself.
type crlfWriter struct{ io.Writer }

func (w crlfWriter) Write(b []byte) (int, error) {
	if _, err := w.Writer.Write(bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n"))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// ASCII reports whether the locale in an environment lacks UTF-8.
func ASCII(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if value := strings.ToLower(getenv(name)); value != "" {
			return !strings.Contains(value, "utf-8") && !strings.Contains(value, "utf8")
		}
	}
	return false // most terminals support UTF-8
}
