package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/creachadair/jrpc2"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// stub is a Service whose methods take a second. It has one token, "secret".
type stub struct {
	completed atomic.Int32
	revoked   atomic.Bool
	result    string
}

func (s *stub) Call(ctx context.Context, m *service.Method, params json.RawMessage,
	_ *sessionapi.Token) (service.Outcome, error) {
	if bytes.HasPrefix(params, []byte("[")) {
		return service.Outcome{}, &service.ParamError{Method: m.Name, Problem: "want an object"}
	}
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
		return service.Outcome{}, ctx.Err()
	}
	s.completed.Add(1)
	return service.Outcome{Result: json.RawMessage(cmp.Or(s.result, `{"ok":true}`))}, nil
}

func (s *stub) Authenticate(secret string) *sessionapi.Token {
	if secret != "secret" || s.revoked.Load() {
		return nil
	}
	return &sessionapi.Token{Name: "t", Scope: service.ScopeAdmin}
}

func httpRequest(ctx context.Context, method, url, body string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer secret")
	return r
}

// summarize reduces responses to their IDs and their error codes, or "ok".
func summarize(t *testing.T, response string) string {
	if response == "" {
		return ""
	}
	batch := response[0] == '['
	if !batch {
		response = "[" + response + "]"
	}
	var replies []struct {
		ID    json.RawMessage
		Error *struct{ Code int }
	}
	if err := json.Unmarshal([]byte(response), &replies); err != nil {
		t.Fatalf("%v in %.200s", err, response)
	}
	var all []string
	for _, r := range replies {
		outcome := "ok"
		if r.Error != nil {
			outcome = fmt.Sprint(r.Error.Code)
		}
		all = append(all, string(r.ID)+":"+outcome)
	}
	if batch {
		return fmt.Sprint(all)
	}
	return all[0]
}

const (
	call         = `{"jsonrpc":"2.0","id":1,"method":"conv.list"}`
	notification = `{"jsonrpc":"2.0","method":"conv.list"}`
)

func batchOf(n int, item string) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }

func TestStreamAndHTTPConformAlike(t *testing.T) {
	for _, tc := range []struct {
		request, want string
		calls         int32
	}{
		{call, "1:ok", 1},
		{`{"jsonrpc":"2.0","id":0,"method":"conv.list"}`, "0:ok", 1},
		{notification, "", 1},
		{batchOf(2, notification), "", 2},
		{batchOf(1, call), "[1:ok]", 1},
		{`[` + call + `,` + notification + `,7,{"jsonrpc":"2.0","id":"b","method":"no.such"}]`,
			`[1:ok null:-32600 "b":-32601]`, 2},
		{`no JSON`, "null:-32700", 0},
		{`[]`, "null:-32600", 0},
		{`{"jsonrpc":"2.0","id":2}`, "2:-32600", 0},
		{`{"jsonrpc":"2.0","id":2,"method":"conv.list","params":[1]}`, "2:-32602", 0},
		{`{"jsonrpc":"2.0","id":5,"method":"conv.list","params":3}`, "5:-32600", 0},
		{`{"jsonrpc":"1.0","id":6,"method":"conv.list"}`, "6:-32600", 0},
		{batchOf(maxBatch+1, call), "null:-32600", 0},
		{`"` + strings.Repeat("x", maxRequest) + `"`, "null:-32600", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			svc := &stub{}
			srv := &Server{Service: svc}
			var stream strings.Builder
			srv.Serve(t.Context(), strings.NewReader(tc.request), &stream)
			web := httptest.NewRecorder()
			srv.HTTP(t.Context()).ServeHTTP(web, httpRequest(t.Context(), "POST",
				"http://127.0.0.1:7788/", tc.request))
			if got := summarize(t, stream.String()); got != tc.want || web.Body.String() != stream.String() {
				t.Errorf("%.80s: got %s, and over HTTP %.200s; want %s", tc.request, got, web.Body, tc.want)
			}
			if got := svc.completed.Load(); got != 2*tc.calls {
				t.Errorf("%.80s: %d calls completed, want %d on each transport", tc.request, got, tc.calls)
			}
		})
	}
}

func TestLineAfterAnOverlongOneIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		in := strings.Repeat("x", 3*maxRequest) + "\n\n" + call + "\n"
		(&Server{Service: &stub{}}).Serve(t.Context(), strings.NewReader(in), &out)
		first, second, _ := strings.Cut(out.String(), "\n")
		if summarize(t, first) != "null:-32600" || summarize(t, second) != "1:ok" {
			t.Errorf("got %s, want an error and then a result", &out)
		}
	})
}

func TestBatchesTakeLittleMemory(t *testing.T) {
	huge := []byte(batchOf(maxRequest/3-1, "{}"))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	requests, response := parse(huge)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; requests != nil || response == nil ||
		allocated > 8<<20 {
		t.Errorf("a batch of %d bytes: got %d requests for %d bytes of memory", len(huge), len(requests), allocated)
	}
	requests, _ = parse([]byte(batchOf(maxBatch, call)))
	result, ran := json.RawMessage(`"`+strings.Repeat("x", maxBatchResults/2)+`"`), 0
	respond(requests, func(*jrpc2.ParsedRequest) (json.RawMessage, *sessionapi.ReplyError) {
		ran++
		return result, nil
	})
	if ran != 2 {
		t.Errorf("%d calls with large results ran, want 2", ran)
	}
}

func TestEndOfContextEndsAnOpenPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		in, hold := io.Pipe()
		defer hold.Close()
		(&Server{Service: &stub{}}).Serve(ctx, in, io.Discard)
	})
}

func TestDisconnectCancelsOnlyCallsThatWait(t *testing.T) {
	for method, want := range map[string]int32{"send": 1, "receive": 0} {
		synctest.Test(t, func(t *testing.T) {
			svc := &stub{}
			caller, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			(&Server{Service: svc}).HTTP(t.Context()).ServeHTTP(httptest.NewRecorder(),
				httpRequest(caller, "POST", "http://localhost/", strings.Replace(call, "conv.list", method, 1)))
			if got := svc.completed.Load(); got != want {
				t.Errorf("%s: %d calls completed, want %d", method, got, want)
			}
		})
	}
}

func TestHostMustBeLoopback(t *testing.T) {
	for host, want := range map[string]int{"127.0.0.1:7788": 204, "[::1]:7788": 204, "localhost": 204,
		"example.org:7788": 403, "127.0.0.1.example.org": 403, "localhost.example.org:7788": 403, "": 403} {
		synctest.Test(t, func(t *testing.T) {
			w, r := httptest.NewRecorder(), httpRequest(t.Context(), "POST", "/", notification)
			r.Host = host
			(&Server{Service: &stub{}}).HTTP(t.Context()).ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("Host %q: got status %d, want %d", host, w.Code, want)
			}
		})
	}
}

func TestRevokedTokenGetsNoFurtherEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		svc := &stub{result: `{"events":[{"kind":"message","seq":1}]}`}
		time.AfterFunc(2500*time.Millisecond, func() { svc.revoked.Store(true) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		w := httptest.NewRecorder()
		(&Server{Service: svc}).HTTP(ctx).ServeHTTP(w, httpRequest(ctx, "GET", "http://localhost/events", ""))
		if got := strings.Count(w.Body.String(), "event: message"); got != 2 || ctx.Err() != nil {
			t.Errorf("got %d events (%v), want the 2 before the revocation and then the end", got, ctx.Err())
		}
	})
}

func FuzzMessagesGetValidResponses(f *testing.F) {
	for _, seed := range []string{call, notification, batchOf(2, call), "[1,[],null]", `{"id":{}}`, " "} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		requests, response := parse(message)
		if response == nil {
			response = respond(requests, func(*jrpc2.ParsedRequest) (json.RawMessage, *sessionapi.ReplyError) {
				return json.RawMessage("{}"), nil
			})
		}
		if response != nil && (!json.Valid(response) || bytes.Contains(response, []byte("\n"))) {
			t.Errorf("%q: got %q, want one line of JSON", message, response)
		}
	})
}
