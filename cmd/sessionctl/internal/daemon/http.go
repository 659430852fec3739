package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/creachadair/jrpc2"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
)

const (
	// keepAlive is the longest silence on an event stream.
	keepAlive = 20 * time.Second
	// revocationPoll is how often an open request checks that its token still exists.
	revocationPoll = time.Second
)

// exchange is one authenticated HTTP request.
type exchange struct {
	server *Server
	ctx    context.Context // ends with the server, or when the token is revoked
	w      http.ResponseWriter
	r      *http.Request
	secret string
	token  *sessionapi.Token
}

// HTTP returns the handler for programs with a token: POST / is JSON-RPC, and GET /events streams the event
// log as server-sent events. Calls are cancelled when ctx ends.
func (s *Server) HTTP(ctx context.Context) http.Handler {
	mux := http.NewServeMux()
	for route, handle := range map[string]func(exchange){"POST /{$}": exchange.post,
		"GET /events": exchange.stream} {
		mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			x := exchange{server: s, ctx: ctx, w: w, r: r}
			x.secret, _ = strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
			if x.token = s.Service.Authenticate(x.secret); x.token == nil {
				unauthorized(w)
				return
			}
			var watching sync.WaitGroup
			watching.Go(func() { x.cancelIfRevoked(cancel) })
			handle(x)
			cancel()
			watching.Wait()
		})
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLoopback(r.Host) { // a web page can reach the port through DNS rebinding
			http.Error(w, "the Host header must be localhost or a loopback address", http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func isLoopback(hostport string) bool {
	host := (&url.URL{Host: hostport}).Hostname()
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func unauthorized(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", "Bearer")
	http.Error(w, "missing or revoked token; see sessionctl daemon token create", http.StatusUnauthorized)
}

func (x exchange) revoked() bool { return x.server.Service.Authenticate(x.secret) == nil }

func (x exchange) cancelIfRevoked(cancel func()) {
	defer cancel()
	for {
		select {
		case <-x.ctx.Done():
			return
		case <-time.After(revocationPoll):
			if x.revoked() {
				return
			}
		}
	}
}

// call runs a method. The result of a method that waits is withheld if the token was revoked meanwhile.
func (x exchange) call(req *jrpc2.ParsedRequest) (json.RawMessage, *sessionapi.ReplyError) {
	if !x.revoked() {
		result, failure := x.server.call(x.ctx, x.r.Context(), req, x.token)
		if m := service.Lookup(req.Method); m == nil || !m.Waits || !x.revoked() {
			return result, failure
		}
	}
	return nil, replyError(fault.New(fault.Unauthenticated, "token "+x.token.Name, "revoked"), service.Outcome{})
}

func (x exchange) post() {
	body, err := io.ReadAll(http.MaxBytesReader(x.w, x.r.Body, maxRequest))
	status, response := http.StatusOK, []byte(nil)
	if _, long := errors.AsType[*http.MaxBytesError](err); long {
		status, response = http.StatusRequestEntityTooLarge, tooLong()
	} else if err != nil {
		status, response = http.StatusBadRequest, errorResponse(jrpc2.ParseError, "read request: %v", err)
	} else if requests, invalid := parse(body); invalid != nil {
		response = invalid
	} else if response = respond(requests, x.call); response == nil {
		x.w.WriteHeader(http.StatusNoContent)
		return
	}
	x.w.Header().Set("Content-Type", "application/json")
	x.w.WriteHeader(status)
	_, _ = x.w.Write(append(response, '\n'))
}

// callWith runs a method of the event log for the token's consumer.
func (x exchange) callWith(method string, params map[string]any) (json.RawMessage, *sessionapi.ReplyError) {
	params["consumer"] = x.token.Name
	encoded, _ := json.Marshal(params) // strings and numbers
	return x.call(&jrpc2.ParsedRequest{Method: method, Params: encoded})
}

// stream sends the unacknowledged events of the token's consumer, and then new ones. The header Last-Event-ID
// acknowledges events.
func (x exchange) stream() {
	if id := x.r.Header.Get("Last-Event-ID"); id != "" {
		if _, failure := x.callWith("events.ack", map[string]any{"seq": id}); failure != nil {
			http.Error(x.w, failure.Message, http.StatusBadRequest)
			return
		}
	}
	x.w.Header().Set("Content-Type", "text/event-stream")
	x.w.Header().Set("Cache-Control", "no-store")
	// The first read does not wait, so the response begins as soon as the consumer exists.
	for page := (map[string]any{}); ; page["wait"] = keepAlive.String() {
		result, failure := x.callWith("events.read", page)
		var read sessionapi.Events
		if failure != nil || json.Unmarshal(result, &read) != nil {
			return
		}
		if len(read.Events) == 0 {
			fmt.Fprint(x.w, ":\n\n") // lets both sides notice a dead connection
		}
		for _, raw := range read.Events {
			var e sessionapi.Received
			_ = json.Unmarshal(raw, &e)
			fmt.Fprintf(x.w, "id: %d\nevent: %s\ndata: %s\n\n", e.Seq, e.Kind, raw)
			page["after"] = e.Seq
		}
		if http.NewResponseController(x.w).Flush() != nil {
			return
		}
	}
}
