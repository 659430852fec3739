package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/creachadair/jrpc2"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

const (
	// maxConcurrent is how many messages of one connection are answered at a time. Further ones are not read.
	maxConcurrent = 64
	// hangupPoll is how often a connection whose input has ended is checked for being closed altogether.
	hangupPoll = 50 * time.Millisecond
)

// Serve answers calls on a connection until its input ends or ctx does. Calls that were read before the end
// of the input are still answered. The caller closes the connection afterwards.
func (s *Server) Serve(ctx context.Context, in io.Reader, out io.Writer) {
	caller, hangUp := context.WithCancel(ctx)
	defer hangUp()
	c := &connection{server: s, lines: newLines(in, out, maxRequest), ctx: ctx, caller: caller, hangUp: hangUp,
		pending: map[int]chan sessionapi.Reply{}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.readRequests()
		c.drain(out)
	}()
	select {
	case <-done:
	case <-ctx.Done(): // a read from stdin cannot be interrupted
		c.mu.Lock()
		c.closed = true
		c.mu.Unlock()
		c.calls.Wait()
	}
}

// connection is the state of one call of Serve.
type connection struct {
	server *Server
	lines  *lines
	ctx    context.Context // ends with the server
	caller context.Context // also ends when the caller has disconnected
	hangUp func()
	calls  sync.WaitGroup

	mu      sync.Mutex
	closed  bool     // no further call starts
	command *command // the last forwarded command, if any
	lastID  int
	pending map[int]chan sessionapi.Reply // callbacks by ID
}

func (c *connection) readRequests() {
	slots := make(chan struct{}, maxConcurrent)
	for {
		message, err := c.lines.read()
		switch {
		case errors.Is(err, errTooLong):
			c.send(tooLong())
			continue
		case err != nil:
			return
		case c.resolveCallback(message):
			continue
		}
		requests, response := parse(message)
		if response != nil {
			c.send(response)
			continue
		}
		answered := make(chan struct{})
		handle := c.handlerFor(requests, answered)
		slots <- struct{}{}
		if !c.start(func() {
			defer close(answered)
			c.send(respond(requests, handle))
			<-slots
		}) {
			return
		}
		if !slices.ContainsFunc(requests, func(r *jrpc2.ParsedRequest) bool { return r.ID != "" }) {
			<-answered // a notification takes effect before the next message
		}
	}
}

// start runs f in a goroutine, unless the connection is closed.
func (c *connection) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.calls.Go(f)
	}
	return !c.closed
}

func (c *connection) send(message []byte) {
	if c.lines.write(message) != nil {
		c.hangUp()
	}
}

// drain waits for the open calls after the input has ended. The caller may have closed only its writing side.
// An empty write tells the cases apart: it fails once a Unix socket is closed altogether.
func (c *connection) drain(out io.Writer) {
	c.mu.Lock()
	if c.command != nil && c.command.line.Process != nil {
		c.hangUp() // it can no longer answer callbacks
	}
	c.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.calls.Wait()
	}()
	for socket, ok := out.(*net.UnixConn); ok && c.caller.Err() == nil; {
		if _, err := socket.Write(nil); err != nil {
			c.hangUp()
		}
		select {
		case <-done:
			return
		case <-time.After(hangupPoll):
		}
	}
	<-done
}

type respondedKey struct{}

// Responded returns a channel that is closed once Serve has written the response to the call whose context
// is ctx. For any other context it is closed already.
func Responded(ctx context.Context) <-chan struct{} {
	done, ok := ctx.Value(respondedKey{}).(chan struct{})
	if !ok {
		done = make(chan struct{})
		close(done)
	}
	return done
}

// handlerFor returns the handler of a message. It registers a forwarded command at once, so that the
// notifications that follow it find it.
func (c *connection) handlerFor(requests []*jrpc2.ParsedRequest, answered chan struct{}) handler {
	commands := map[*jrpc2.ParsedRequest]*command{}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, req := range requests {
		if req.Method == runMethod && req.Error == nil {
			ctx := context.WithValue(c.caller, respondedKey{}, answered)
			if cmd := newCommand(ctx, c, req.Params); cmd != nil {
				c.command, commands[req] = cmd, cmd
			}
		}
	}
	current := c.command
	return func(req *jrpc2.ParsedRequest) (json.RawMessage, *sessionapi.ReplyError) {
		switch {
		case commands[req] != nil:
			return commands[req].run(), nil
		case req.Method == runMethod:
			return nil, &sessionapi.ReplyError{Code: int(jrpc2.InvalidParams), Message: "want a command line"}
		case req.Method == inputMethod && current != nil:
			current.input(req.Params)
		case req.Method == cancelMethod && current != nil:
			current.cancel()
		default:
			return c.server.call(context.WithValue(c.ctx, respondedKey{}, answered), c.caller, req, nil)
		}
		return json.RawMessage("null"), nil
	}
}

// callback calls a method of the caller and waits for its result.
func (c *connection) callback(ctx context.Context, method string, params, result any) error {
	replied := make(chan sessionapi.Reply, 1)
	c.mu.Lock()
	c.lastID++
	id := c.lastID
	c.pending[id] = replied
	c.mu.Unlock()
	if err := c.lines.request(id, method, params); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case reply := <-replied:
		if reply.Error != nil {
			return errorOf(reply.Error)
		}
		return json.Unmarshal(reply.Result, result)
	}
}

// resolveCallback reports whether message is the response to a callback, and delivers it if so.
func (c *connection) resolveCallback(message []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var reply sessionapi.Reply
	if len(c.pending) == 0 || json.Unmarshal(message, &reply) != nil || reply.Method != "" || reply.ID == nil {
		return false
	}
	id, _ := strconv.Atoi(string(*reply.ID))
	replied, ok := c.pending[id]
	if ok {
		delete(c.pending, id)
		replied <- reply
	}
	return ok
}
