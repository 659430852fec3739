package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/creachadair/jrpc2"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
)

// Limits on what a caller can make the daemon hold in memory.
const (
	maxRequest      = 1 << 20  // bytes of a request or a batch
	maxBatch        = 1000     // calls in a batch
	maxBatchResults = 16 << 20 // bytes of results, after which the rest of a batch is refused
)

// detachedTimeout is how long a call continues after its caller has disconnected. A caller that only wants to
// send a message often does not wait for the response.
const detachedTimeout = time.Minute

// Service is the part of service.Service that the transports use.
type Service interface {
	Call(ctx context.Context, m *service.Method, params json.RawMessage,
		token *sessionapi.Token) (service.Outcome, error)
	Authenticate(secret string) *sessionapi.Token
}

// A Server answers calls from other programs. Set its fields before serving.
type Server struct {
	Service Service
	// Execute runs a forwarded command line and returns its exit code. It is called concurrently.
	Execute func(ctx context.Context, cmd Command) int
	// Failures gets the panics of methods. It can be nil.
	Failures *contain.Log
}

// A handler answers one valid request.
type handler func(req *jrpc2.ParsedRequest) (json.RawMessage, *sessionapi.ReplyError)

// parse splits a message into requests. If the message as a whole is invalid, it returns an error response.
func parse(message []byte) (requests []*jrpc2.ParsedRequest, response []byte) {
	message = bytes.TrimSpace(message)
	if !json.Valid(message) {
		return nil, errorResponse(jrpc2.ParseError, "the request is not valid JSON")
	}
	if message[0] == '[' { // count first: parsing takes far more memory than the text
		n, items := 0, json.NewDecoder(bytes.NewReader(message))
		_, _ = items.Token()
		for ; n <= maxBatch && items.More() && items.Decode(new(json.RawMessage)) == nil; n++ {
		}
		if n == 0 || n > maxBatch {
			return nil, errorResponse(jrpc2.InvalidRequest, "a batch must have 1 to %d requests", maxBatch)
		}
	}
	requests, err := jrpc2.ParseRequests(message)
	if err != nil {
		return nil, errorResponse(jrpc2.ParseError, "%v", err)
	}
	for _, req := range requests {
		switch {
		case req.Error != nil: // the JSON is valid, so it is not a parse error
			req.Error = jrpc2.Errorf(jrpc2.InvalidRequest, "%s", req.Error.Message)
		case req.Method == "":
			req.Error = jrpc2.Errorf(jrpc2.InvalidRequest, "the request has no method")
		}
	}
	return requests, nil
}

// respond answers the requests of one message in order. It returns nil if they are all notifications.
func respond(requests []*jrpc2.ParsedRequest, handle handler) []byte {
	var responses [][]byte
	size := 0
	for _, req := range requests {
		var result json.RawMessage
		var failure *sessionapi.ReplyError
		switch {
		case req.Error != nil:
			failure = &sessionapi.ReplyError{Code: int(req.Error.Code), Message: req.Error.Message}
		case size > maxBatchResults:
			failure = &sessionapi.ReplyError{Code: cli.ExitLimited,
				Message: "not run: the results of the batch are too large; use smaller batches"}
		default:
			result, failure = handle(req)
		}
		if req.ID != "" || req.Error != nil {
			responses = append(responses, encodeResponse(req.ID, result, failure))
			size += len(result)
		}
	}
	switch {
	case responses == nil:
		return nil
	case requests[0].Batch:
		return slices.Concat([]byte("["), bytes.Join(responses, []byte(",")), []byte("]"))
	}
	return responses[0]
}

func encodeResponse(id string, result any, failure *sessionapi.ReplyError) []byte {
	response := sessionapi.Answer{Version: "2.0", ID: json.RawMessage(cmp.Or(id, "null")), Error: failure}
	if failure == nil {
		response.Result = result
	}
	b, err := json.Marshal(response)
	if err != nil {
		return errorResponse(jrpc2.InternalError, "encode response: %v", err)
	}
	return b
}

// errorResponse is the response to a message whose ID is not known.
func errorResponse(code jrpc2.Code, format string, args ...any) []byte {
	return encodeResponse("", nil, &sessionapi.ReplyError{Code: int(code),
		Message: fmt.Sprintf(format, args...)})
}

func tooLong() []byte {
	return errorResponse(jrpc2.InvalidRequest, "the request is longer than %d bytes", maxRequest)
}

// call runs a method of the service. caller ends when the caller disconnects.
func (s *Server) call(ctx, caller context.Context, req *jrpc2.ParsedRequest,
	token *sessionapi.Token) (json.RawMessage, *sessionapi.ReplyError) {
	m := service.Lookup(req.Method)
	if m == nil {
		return nil, &sessionapi.ReplyError{Code: int(jrpc2.MethodNotFound),
			Message: fmt.Sprintf("method not found: %q", req.Method)}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if m.Waits && caller.Err() != nil {
		cancel()
	}
	defer context.AfterFunc(caller, func() {
		if !m.Waits {
			select {
			case <-time.After(detachedTimeout):
			case <-ctx.Done():
			}
		}
		cancel()
	})()
	out, err := s.callSafely(ctx, m, req.Params, token)
	if err != nil {
		return nil, replyError(err, out)
	}
	return out.Result, nil
}

// callSafely turns a panic into an error, so that one call cannot end the daemon.
func (s *Server) callSafely(ctx context.Context, m *service.Method, params json.RawMessage,
	token *sessionapi.Token) (out service.Outcome, err error) {
	err = contain.Run(func() (err error) {
		out, err = s.Service.Call(ctx, m, params, token)
		return err
	})
	if p, ok := errors.AsType[*contain.Panic](err); ok {
		s.Failures.Note("call "+m.Name, p.Error())
		return out, fault.New(fault.Internal, "call "+m.Name, "%v", p)
	}
	return out, err
}

// replyError converts an error. Its code is the exit code that the command would have.
func replyError(err error, out service.Outcome) *sessionapi.ReplyError {
	if _, ok := errors.AsType[*service.ParamError](err); ok {
		return &sessionapi.ReplyError{Code: int(jrpc2.InvalidParams), Message: err.Error()}
	}
	e := cli.Describe(err)
	doc := sessionapi.Error{V: 1, Kind: "error", Code: e.Code, Try: append([]string{}, e.Try...), Exit: e.Exit,
		List: e.List, Result: out.Result, Warnings: out.Warnings, Silent: e.Silent}
	doc.What, doc.Cause = e.Parts()
	for _, m := range e.Meant {
		doc.Meant = append(doc.Meant, m.Word)
	}
	data, _ := json.Marshal(doc) // strings, and a result that is already encoded
	return &sessionapi.ReplyError{Code: e.Exit, Message: e.Error(), Data: data}
}

// errorOf is the inverse of replyError.
func errorOf(reply *sessionapi.ReplyError) *cli.Error {
	e := &cli.Error{What: reply.Message, Code: "RPC-100", Exit: reply.Code}
	var doc sessionapi.Error
	if json.Unmarshal(reply.Data, &doc) == nil && doc.Code != "" {
		e.What, e.Code, e.Try, e.List, e.Silent = doc.What, doc.Code, doc.Try, doc.List, doc.Silent
		if doc.Cause != "" {
			e.Cause = cli.CauseOf(doc.Code, doc.Cause)
		}
	}
	if reply.Code < 0 {
		e.Exit = cli.ExitUsage
	}
	return e
}
