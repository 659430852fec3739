package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// The methods that forward a command. The caller sends the first three, and answers the others.
const (
	runMethod    = "command.run"
	inputMethod  = "command.input"
	cancelMethod = "command.cancel"

	outputMethod   = "command.output"
	openMethod     = "command.open"
	readMethod     = "command.read"
	closeMethod    = "command.close"
	passwordMethod = "command.password"
	picturesMethod = "command.pictures"
	recordMethod   = "command.record"
	launchMethod   = "command.launch"
	createMethod   = "command.create"
	pipeMethod     = "command.pipe"
	writeMethod    = "command.write"
)

// chunkSize is how many bytes one callback carries. Encoded, they must fit into maxRequest.
const chunkSize = 256 << 10

// A Command is a forwarded command line with the streams of the process in which it was typed.
type Command struct {
	Line     sessionapi.CommandLine
	In       io.Reader
	Out, Err io.Writer
	Process  process.Process // nil if the caller answers no callbacks
	Terminal *RemoteTerminal // nil unless Line.Live is set
}

// command is a Command while it runs.
type command struct {
	conn   *connection
	line   sessionapi.CommandLine
	ctx    context.Context
	cancel func()
	typed  chan sessionapi.CommandInput
}

// newCommand returns nil if params is not a command line.
func newCommand(ctx context.Context, conn *connection, params json.RawMessage) *command {
	c := &command{conn: conn, typed: make(chan sessionapi.CommandInput)}
	if json.Unmarshal(params, &c.line) != nil {
		return nil
	}
	if raw := c.line.Raw; len(raw) == 1+len(c.line.Args) {
		c.line.Dir = string(raw[0])
		for i, arg := range raw[1:] {
			c.line.Args[i] = string(arg)
		}
	}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c
}

func (c *command) run() json.RawMessage {
	defer c.cancel()
	out, errs := &stream{command: c}, &stream{command: c, stderr: true}
	cmd := Command{Line: c.line, In: bytes.NewReader(c.line.In), Out: out, Err: errs}
	if p := c.line.Process; p != nil {
		out.terminal, errs.terminal = p.Stdout, p.Stderr
		cmd.Process = c
		cmd.In = &stream{Reader: io.MultiReader(cmd.In, c.file(0)), terminal: p.Stdin}
	}
	if c.line.Live {
		cmd.Terminal = &RemoteTerminal{Screen: c.line.Screen, Out: out, typed: c.typed, ended: c.ctx.Done()}
		cmd.In = cmd.Terminal
	}
	result, _ := json.Marshal(sessionapi.CommandExit{Exit: c.conn.server.Execute(c.ctx, cmd)})
	return result
}

// input passes typed input to a live command.
func (c *command) input(params json.RawMessage) {
	var in sessionapi.CommandInput
	if c.line.Live && json.Unmarshal(params, &in) == nil {
		select {
		case c.typed <- in:
		case <-c.ctx.Done():
		}
	}
}

// stream is one of the caller's standard streams.
type stream struct {
	io.Reader
	command  *command
	stderr   bool
	binary   bool
	terminal *sessionapi.Terminal
}

// Write returns once the caller has written b, so that a command never takes lost output for delivered. A
// live command does not wait: its input would queue up in front of the acknowledgement.
func (s *stream) Write(b []byte) (int, error) {
	c, piece := s.command, sessionapi.CommandOutput{Out: b}
	if s.stderr {
		piece = sessionapi.CommandOutput{Err: b}
	} else if s.binary {
		piece = sessionapi.CommandOutput{Binary: b}
	}
	var err error
	if c.line.Process == nil || c.line.Live {
		err = c.conn.lines.request(0, outputMethod, piece)
	} else {
		err = c.conn.callback(c.conn.caller, outputMethod, piece, new(sessionapi.CallbackResult))
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

// Binary returns the writer for cli.Output.Piped.
func (s *stream) Binary() io.Writer { return &stream{command: s.command, binary: true} }

// RemoteTerminal describes the caller's terminal, if the stream is one.
func (s *stream) RemoteTerminal() (columns, lines int, colour, ok bool) {
	if s.terminal == nil {
		return 0, 0, false, false
	}
	return s.terminal.Columns, s.terminal.Lines, s.terminal.Colour, true
}

func (c *command) ask(ctx context.Context, method string,
	params sessionapi.Callback) (result sessionapi.CallbackResult, err error) {
	params.RawPath = []byte(params.Path)
	err = c.conn.callback(ctx, method, params, &result)
	return result, err
}

// remoteFile is a file that is open in the caller's process.
type remoteFile struct {
	command *command
	handle  int
	rest    []byte
	eof     bool
}

func (c *command) file(handle int) *remoteFile { return &remoteFile{command: c, handle: handle} }

func (f *remoteFile) Read(b []byte) (int, error) {
	for len(f.rest) == 0 {
		if f.eof {
			return 0, io.EOF
		}
		got, err := f.command.ask(f.command.ctx, readMethod, sessionapi.Callback{File: f.handle, Max: chunkSize})
		if err != nil {
			return 0, err
		}
		f.rest, f.eof = got.Data, got.EOF
	}
	n := copy(b, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

func (f *remoteFile) Write(b []byte) (int, error) {
	for piece := range slices.Chunk(b, chunkSize) {
		// A cancelled command still completes its files.
		_, err := f.command.ask(f.command.conn.caller, writeMethod,
			sessionapi.Callback{File: f.handle, Data: piece})
		if err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

func (f *remoteFile) Close() error {
	_, err := f.command.ask(f.command.ctx, closeMethod, sessionapi.Callback{File: f.handle})
	return err
}

// Open implements process.Process.
func (c *command) Open(name string) (*process.File, error) {
	got, err := c.ask(c.ctx, openMethod, sessionapi.Callback{Path: name})
	if e, ok := errors.AsType[*cli.Error](err); ok {
		err = &fs.PathError{Op: "open", Path: name, Err: errors.New(e.Error())}
	}
	if err != nil {
		return nil, err
	}
	return &process.File{ReadCloser: c.file(got.File), Size: got.Size, IsDir: got.IsDir}, nil
}

// Record implements process.Process.
func (c *command) Record(ctx context.Context, recorder string, prompt bool) (*process.File, error) {
	got, err := c.ask(ctx, recordMethod, sessionapi.Callback{Program: recorder, Prompt: prompt})
	if err != nil {
		return nil, err
	}
	return &process.File{ReadCloser: c.file(got.File)}, nil
}

// Create implements process.Process.
func (c *command) Create(name string) (io.WriteCloser, error) {
	got, err := c.ask(c.ctx, createMethod, sessionapi.Callback{Path: name})
	return c.file(got.File), err
}

// Pipe implements process.Process.
func (c *command) Pipe(program string, play bool) (io.ReadWriteCloser, error) {
	got, err := c.ask(c.ctx, pipeMethod, sessionapi.Callback{Program: program, Play: play})
	return c.file(got.File), err
}

// Launch implements process.Process.
func (c *command) Launch(ctx context.Context, program, path string) error {
	_, err := c.ask(ctx, launchMethod, sessionapi.Callback{Program: program, Path: path})
	return err
}

// ReadPassword implements process.Process.
func (c *command) ReadPassword() ([]byte, error) {
	got, err := c.ask(c.ctx, passwordMethod, sessionapi.Callback{})
	return got.Data, err
}

// Pictures implements process.Process.
func (c *command) Pictures() (s picture.Screen) {
	if c.conn.callback(c.ctx, picturesMethod, sessionapi.Callback{}, &s) != nil {
		return picture.Screen{Way: picture.Off}
	}
	return s
}

// A RemoteTerminal delivers what the user of a live command types in another process.
type RemoteTerminal struct {
	Screen *sessionapi.Screen // nil unless the command fills the terminal
	Out    io.Writer          // writes to the terminal without making text safe
	// Resized receives new sizes during Read. Set it before the first Read.
	Resized func(width, height int)

	typed <-chan sessionapi.CommandInput
	ended <-chan struct{}
	rest  []byte
}

// Read implements io.Reader.
func (t *RemoteTerminal) Read(b []byte) (int, error) {
	for len(t.rest) == 0 {
		select {
		case in := <-t.typed:
			switch {
			case in.Width > 0 && t.Resized != nil:
				t.Resized(in.Width, in.Height)
			case in.Width == 0 && len(in.In) == 0:
				return 0, io.EOF
			}
			t.rest = in.In
		case <-t.ended:
			return 0, io.EOF
		}
	}
	n := copy(b, t.rest)
	t.rest = t.rest[n:]
	return n, nil
}
