package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"sync"

	"github.com/creachadair/jrpc2"
	"github.com/creachadair/jrpc2/channel"

	"github.com/starling-swarm/starling/internal/sessionapi"
)

// runMethod plays a whole command line; outputMethod is what it says meanwhile, inputMethod what is typed.
const (
	runMethod    = "command.run"
	outputMethod = "command.output"
	inputMethod  = "command.input"
)

// atOnce is how many calls of one connection are answered at the same time: most of them wait.
const atOnce = 64

// Server answers the calls of other programs. Its fields are set before it serves.
type Server struct {
	// Execute runs a command line and returns its exit code. It is called concurrently. seat is nil, unless the
	// command is to read what comes while it runs.
	Execute func(ctx context.Context, cmd sessionapi.CommandLine, seat *RemoteTerminal, stdout, stderr io.Writer) int
	// Describe returns the methods; it is asked once.
	Describe func() []Method

	once    sync.Once
	methods map[string]Method
}

// Serve answers on a connection until the other side closes it or ctx ends; calls that are under way then end
// with their context.
func (s *Server) Serve(ctx context.Context, from io.Reader, to io.WriteCloser) {
	s.serve(ctx, newLines(from, to, maxCall))
}

// ServePipe is Serve for calls that come through a pipe: those that were read before its end are answered.
func (s *Server) ServePipe(ctx context.Context, from io.Reader, to io.WriteCloser) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.serve(ctx, newPiped(newLines(from, to, maxCall)))
	}()
	select {
	case <-ended:
	case <-ctx.Done(): // nothing wakes who reads from a terminal
	}
}

func (s *Server) serve(ctx context.Context, on channel.Channel) {
	srv := jrpc2.NewServer(caller{s, make(chan sessionapi.CommandInput)}, &jrpc2.ServerOptions{AllowPush: true, Concurrency: atOnce,
		NewContext: func() context.Context { return ctx }})
	srv.Start(on)
	stop := context.AfterFunc(ctx, srv.Stop)
	defer stop()
	_ = srv.Wait()
}

// caller is one connection.
type caller struct {
	*Server
	typed chan sessionapi.CommandInput
}

// Assign implements jrpc2.Assigner.
func (s caller) Assign(_ context.Context, name string) jrpc2.Handler {
	switch name {
	case runMethod:
		return s.run
	case inputMethod:
		return s.input
	}
	m, ok := s.method(name)
	if !ok {
		return nil
	}
	return func(ctx context.Context, req *jrpc2.Request) (any, error) {
		var params json.RawMessage
		if req.HasParams() {
			if err := req.UnmarshalParams(&params); err != nil {
				return nil, err
			}
		}
		return s.call(ctx, m, params)
	}
}

func (s *Server) method(name string) (Method, bool) {
	s.once.Do(func() {
		s.methods = map[string]Method{}
		for _, m := range s.Describe() {
			s.methods[m.Name] = m
		}
	})
	m, ok := s.methods[name]
	return m, ok
}

// call plays the verb of a method.
func (s *Server) call(ctx context.Context, m Method, params json.RawMessage) (any, error) {
	args, in, err := m.Line(params)
	if err != nil {
		return nil, jrpc2.Errorf(jrpc2.InvalidParams, "%v", err)
	}
	var out, errs bytes.Buffer
	exit := s.Execute(ctx, sessionapi.CommandLine{Args: args, In: in}, nil, &out, &errs)
	if exit != 0 {
		return nil, failure(exit, documents(errs.Bytes()))
	}
	return m.Answer(out.Bytes()), nil
}

// Answer is the result of the method in what its verb printed.
func (m Method) Answer(out []byte) any {
	docs := documents(out)
	switch {
	case m.Lines || len(docs) > 1:
		return docs
	case len(docs) == 0:
		return struct{}{}
	}
	return docs[0]
}

// documents are the lines of JSON in what a verb printed.
func documents(b []byte) []json.RawMessage {
	docs := []json.RawMessage{}
	for line := range bytes.Lines(b) {
		if line = bytes.TrimSpace(line); json.Valid(line) {
			docs = append(docs, line)
		}
	}
	return docs
}

// failure is the error of a verb: its exit code, and its document as data.
func failure(exit int, said []json.RawMessage) error {
	for _, doc := range said {
		var e sessionapi.Error
		if json.Unmarshal(doc, &e) == nil && e.Kind == "error" {
			text := e.What
			if e.Cause != "" {
				text += ": " + e.Cause
			}
			return &jrpc2.Error{Code: jrpc2.Code(exit), Message: text, Data: doc}
		}
	}
	return jrpc2.Errorf(jrpc2.Code(exit), "exit code %d", exit)
}

// run plays a command line; what it says comes as notifications.
func (s caller) run(ctx context.Context, req *jrpc2.Request) (any, error) {
	var cmd sessionapi.CommandLine
	if err := req.UnmarshalParams(&cmd); err != nil {
		return nil, err
	}
	srv := jrpc2.ServerFromContext(ctx)
	say := func(piece func(b []byte) sessionapi.CommandOutput) writer {
		return func(b []byte) error { return srv.Notify(ctx, outputMethod, piece(b)) }
	}
	out := say(func(b []byte) sessionapi.CommandOutput { return sessionapi.CommandOutput{Out: b} })
	errs := say(func(b []byte) sessionapi.CommandOutput { return sessionapi.CommandOutput{Err: b} })
	var seat *RemoteTerminal
	if cmd.Live {
		ctx, end := context.WithCancel(ctx)
		defer end()
		seat = &RemoteTerminal{Screen: cmd.Screen, Out: out, typed: s.typed, ended: ctx.Done()}
	}
	exit := s.Execute(ctx, cmd, seat, out, errs)
	return sessionapi.CommandExit{Exit: exit}, nil
}

// writer hands on what is written.
type writer func([]byte) error

func (f writer) Write(b []byte) (int, error) {
	if err := f(b); err != nil {
		return 0, err
	}
	return len(b), nil
}
