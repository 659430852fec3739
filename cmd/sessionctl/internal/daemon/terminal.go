package daemon

import (
	"context"
	"io"

	"github.com/creachadair/jrpc2"

	"github.com/starling-swarm/starling/internal/sessionapi"
)

// RemoteTerminal is where the user of a command sits, in another process: what they type is read from it.
type RemoteTerminal struct {
	Screen *sessionapi.Screen // the terminal, if the command fills one
	Out    io.Writer          // draws there; what others wrote must be plain by then
	// Resized is told the terminal's new size, while something reads. Set it before.
	Resized func(width, height int)

	typed <-chan sessionapi.CommandInput
	ended <-chan struct{} // the command
	rest  []byte
}

// Read returns what is typed, and io.EOF at its end.
func (s *RemoteTerminal) Read(b []byte) (int, error) {
	for len(s.rest) == 0 {
		select {
		case in := <-s.typed:
			switch {
			case in.Width > 0 && s.Resized != nil:
				s.Resized(in.Width, in.Height)
			case len(in.In) == 0:
				return 0, io.EOF
			}
			s.rest = in.In
		case <-s.ended:
			return 0, io.EOF
		}
	}
	n := copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// input takes what is typed for the command that runs on the connection.
func (s caller) input(ctx context.Context, req *jrpc2.Request) (any, error) {
	var in sessionapi.CommandInput
	if err := req.UnmarshalParams(&in); err != nil {
		return nil, err
	}
	select {
	case s.typed <- in:
	case <-ctx.Done():
	}
	return nil, nil
}
