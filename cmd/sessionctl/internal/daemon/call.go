package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
)

// cancelTimeout is how long a cancelled command has to report its outcome before its connection is closed.
const cancelTimeout = 2 * time.Second

// Call makes one call on a new connection. Errors: the method's, as *cli.Error; ctx's; io.EOF if the
// connection ended first.
func Call(ctx context.Context, conn net.Conn, method string, params any) (json.RawMessage, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	l := newLines(conn, conn, maxResponse)
	if err := l.request(1, method, params); err != nil {
		return nil, connError(ctx, err)
	}
	return l.await(ctx, func(sessionapi.Reply) {})
}

// connError is the error of a connection that can no longer be used.
func connError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return io.EOF
	}
	return err
}

// await returns the result of the one open call. It passes the daemon's own requests to handle, in order.
func (l *lines) await(ctx context.Context, handle func(sessionapi.Reply)) (json.RawMessage, error) {
	for {
		b, err := l.read()
		if err != nil {
			return nil, connError(ctx, err)
		}
		var reply sessionapi.Reply
		switch err := json.Unmarshal(b, &reply); {
		case err != nil && !bytes.HasSuffix(b, []byte("\n")): // cut off
			return nil, connError(ctx, io.EOF)
		case err != nil:
			return nil, err
		case reply.Error != nil:
			return nil, errorOf(reply.Error)
		case reply.Method == "":
			return reply.Result, nil
		}
		handle(reply)
	}
}

// A Caller is the process in which a forwarded command was typed.
type Caller struct {
	Process  process.Process
	In       io.Reader
	Out, Err func([]byte) error
	Binary   io.Writer // stdout; nil if it is a terminal
	// OnLive is called once a live command has been sent, with the function that forwards input.
	OnLive func(send func(sessionapi.CommandInput) error)
}

// Run forwards a command line on a new connection, answers its callbacks, and returns its exit code. When ctx
// ends, it cancels the command. Errors: those of Call.
func (c Caller) Run(ctx context.Context, conn net.Conn, line sessionapi.CommandLine) (exit int, err error) {
	if all := append([]string{line.Dir}, line.Args...); !utf8.ValidString(strings.Join(all, " ")) {
		for _, s := range all {
			line.Raw = append(line.Raw, []byte(s))
		}
	}
	l := newLines(conn, conn, maxResponse)
	if err := l.request(1, runMethod, line); err != nil {
		return 0, connError(ctx, err)
	}
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(cancelTimeout, func() { _ = conn.Close() })
		_ = l.request(0, cancelMethod, nil)
	})()
	if line.Live {
		c.OnLive(func(in sessionapi.CommandInput) error { return l.request(0, inputMethod, in) })
	}
	cb := &callbacks{Caller: c, files: map[int]io.Closer{0: io.NopCloser(c.In)}}
	defer cb.closeFiles()
	var programs sync.WaitGroup
	defer programs.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	result, err := l.await(ctx, func(req sessionapi.Reply) {
		answer := func() {
			result, err := cb.handle(running, req)
			var failure *sessionapi.ReplyError
			if err != nil {
				failure = replyError(err, service.Outcome{})
			}
			if req.ID != nil {
				_ = l.write(encodeResponse(string(*req.ID), result, failure)) // await notices a broken connection
			}
		}
		switch req.Method {
		case outputMethod:
			answer() // keeps the order
		case recordMethod, launchMethod:
			programs.Go(answer)
		default:
			// These can block on a terminal or a pipe, which nothing but the end of the process interrupts.
			go answer()
		}
	})
	if err != nil {
		return 0, err
	}
	var end sessionapi.CommandExit
	err = json.Unmarshal(result, &end)
	return end.Exit, err
}

// callbacks answers the callbacks of one command.
type callbacks struct {
	Caller

	mu         sync.Mutex
	files      map[int]io.Closer
	lastHandle int
}

func (c *callbacks) handle(ctx context.Context, req sessionapi.Reply) (result any, err error) {
	var out sessionapi.CallbackResult
	if req.Method == outputMethod {
		var piece sessionapi.CommandOutput
		err = json.Unmarshal(req.Params, &piece)
		if piece.Out != nil {
			err = c.Out(piece.Out)
		} else if piece.Err != nil {
			err = c.Err(piece.Err)
		} else if piece.Binary != nil && c.Binary != nil {
			_, err = c.Binary.Write(piece.Binary)
		}
		return out, err
	}
	var p sessionapi.Callback
	if err := json.Unmarshal(req.Params, &p); err != nil {
		return nil, err
	}
	p.Path = cmp.Or(string(p.RawPath), p.Path)
	switch req.Method {
	case openMethod:
		f, err := c.Process.Open(p.Path)
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			err = e.Err // the daemon adds the path
		}
		return c.add(f), err
	case recordMethod:
		f, err := c.Process.Record(ctx, p.Program, p.Prompt)
		return c.add(f), err
	case createMethod:
		return c.keep(c.Process.Create(p.Path))
	case pipeMethod:
		return c.keep(c.Process.Pipe(p.Program, p.Play))
	case readMethod, writeMethod, closeMethod:
		return c.useFile(p, req.Method)
	case launchMethod:
		return out, c.Process.Launch(ctx, p.Program, p.Path)
	case passwordMethod:
		out.Data, err = c.Process.ReadPassword()
		return out, err
	case picturesMethod:
		return c.Process.Pictures(), nil
	}
	return nil, fmt.Errorf("the daemon is a newer version and needs %s", req.Method)
}

// add gives an open file a handle. It does nothing for nil.
func (c *callbacks) add(f *process.File) (out sessionapi.CallbackResult) {
	if f == nil {
		return out
	}
	out, _ = c.keep(f, nil)
	out.Size, out.IsDir = f.Size, f.IsDir
	return out
}

// keep gives f a handle, unless opening it has failed with err.
func (c *callbacks) keep(f io.Closer, err error) (sessionapi.CallbackResult, error) {
	if err != nil {
		return sessionapi.CallbackResult{}, fault.Wrap(fault.Invalid, "", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastHandle++
	c.files[c.lastHandle] = f
	return sessionapi.CallbackResult{File: c.lastHandle}, nil
}

// useFile reads, writes or closes a file.
func (c *callbacks) useFile(p sessionapi.Callback, method string) (out sessionapi.CallbackResult, err error) {
	closing := method == closeMethod
	c.mu.Lock()
	f, ok := c.files[p.File]
	if closing {
		delete(c.files, p.File)
	}
	c.mu.Unlock()
	r, readable := f.(io.Reader)
	w, writable := f.(io.Writer)
	switch {
	case ok && closing:
		return out, f.Close()
	case writable && method == writeMethod:
		_, err = w.Write(p.Data)
		return out, err
	case !readable || method != readMethod:
		return out, fs.ErrClosed
	}
	b := make([]byte, min(max(p.Max, 1), chunkSize))
	n, err := r.Read(b)
	if out.Data, out.EOF = b[:n], err == io.EOF; out.EOF {
		err = nil
	}
	return out, err
}

func (c *callbacks) closeFiles() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files {
		_ = f.Close()
	}
}
