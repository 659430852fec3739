package daemon

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/sessionapi"
)

// slow plays every command after a moment, unless it is cancelled before.
func slow() *Server {
	return &Server{
		Describe: func() []Method { return []Method{{Name: "conv.list"}} },
		Execute: func(ctx context.Context, _ sessionapi.CommandLine, _ *RemoteTerminal, stdout, _ io.Writer) int {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return 11
			}
			fmt.Fprintln(stdout, `{"v":1,"kind":"conv.list"}`)
			return 0
		},
	}
}

type output struct{ bytes.Buffer }

func (*output) Close() error { return nil }

func TestPipedCallsAreAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out output
		slow().ServePipe(t.Context(), strings.NewReader(`{"jsonrpc":"2.0","id":0,"method":"conv.list"}
{"jsonrpc":"2.0","method":"conv.list"}
no JSON
[{"jsonrpc":"2.0","id":"a","method":"conv.list"},{"jsonrpc":"2.0","id":"b","method":"no.such"}]
{"jsonrpc":"2.0","id":2,"method":"conv.list","params":[1]}
{"jsonrpc":"2.0","id":5,"method":"conv.list","params":3}
{"jsonrpc":"1.0","id":6,"method":"conv.list"}`), &out)
		got := out.String()
		results := strings.Count(got, `"result":{"v":1,"kind":"conv.list"}`)
		if results != 2 || !strings.Contains(got, "no.such") || strings.Count(got, "\n") != 6 {
			t.Errorf("got %s, want six lines with two results", got)
		}
	})
}

func TestEndOfContextEndsAnOpenPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		in, hold := io.Pipe()
		defer hold.Close()
		slow().ServePipe(ctx, in, &output{})
	})
}
