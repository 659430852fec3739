// Command web is the web app's program: the client, the service and the graphical client's server, compiled to
// WebAssembly for a Web Worker. Package internal/node/webapp builds it, together with the scripts in app.
//
// The worker (app/worker.js) provides the file system and the object host, whose methods this program calls to
// report that it is ready or has failed. Pages then connect through message ports.
package main

import (
	"context"
	"errors"
	"os"
	"runtime/debug"
	"syscall/js"
	"time"
	_ "time/tzdata" // a browser has no zone files

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/webui"
	"github.com/starling-swarm/starling/internal/fault"
)

// memoryLimit makes the collector run before the heap grows, because WebAssembly never returns memory.
const memoryLimit = 64 << 20

// firstScreenWait limits how long the client waits for the page before it connects.
const firstScreenWait = 10 * time.Second

func main() {
	debug.SetMemoryLimit(memoryLimit)
	ctx, fail := context.WithCancelCause(context.Background())
	ui := service.Unattended{OnWarn: func(text string) { host.Call("warn", text) }}
	sess := &session.Session{Home: "/starling", Profile: "default", Label: os.Getenv("DEVICE") + service.BrowserMark,
		Report: ui, Dial: dial, Origin: js.Global().Get("location").Get("origin").String(), Fail: fail}
	// With one thread, connecting would delay the first screen.
	hidden, shown := context.WithTimeout(ctx, firstScreenWait)
	defer shown()
	sess.BeforeRun = func(ctx context.Context) {
		select {
		case <-hidden.Done():
		case <-ctx.Done():
		}
	}
	server := webui.New(webui.Config{Session: sess, Service: service.New(service.Config{Session: sess, UI: ui}),
		Host: sess.KeepCurrent, Exports: exportKeys{}, Origin: sess.Origin})
	removeInterruptedCopies(sess.ProfilesDir())
	files, err := server.Start(ctx)
	if err == nil {
		host.Call("ready", map[string]any{
			"connect": handler(func(args []js.Value) {
				page := newPagePort(args[0])
				go func() {
					defer page.Close(0, "")
					server.ServePage(page)
				}()
			}),
			"fetch":  handler(func(args []js.Value) { go serveFetch(ctx, files, args[0]) }),
			"resume": handler(func([]js.Value) { go server.Reconnect() }),
			"shown":  handler(func([]js.Value) { shown() }),
		})
		<-ctx.Done()
		err = context.Cause(ctx)
	}
	reason := "stopped"
	if errors.Is(err, fault.ErrNewer) {
		reason = "newer"
	}
	host.Call("fail", reason, err.Error())
}

// handler returns a JavaScript function that calls f, which must not block.
func handler(f func(args []js.Value)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		f(args)
		return nil
	})
}

// await waits for a promise.
func await(promise js.Value) (value js.Value, err error) {
	settled := make(chan struct{})
	resolve := handler(func(args []js.Value) {
		value = args[0]
		close(settled)
	})
	defer resolve.Release()
	reject := handler(func(args []js.Value) {
		err = js.Error{Value: args[0]}
		close(settled)
	})
	defer reject.Release()
	promise.Call("then", resolve, reject)
	<-settled
	return value, err
}

var (
	host       = js.Global().Get("host")
	uint8Array = js.Global().Get("Uint8Array")
)

func toJS(b []byte) js.Value {
	array := uint8Array.New(len(b))
	js.CopyBytesToJS(array, b)
	return array
}

func fromJS(array js.Value) []byte {
	b := make([]byte, array.Length())
	js.CopyBytesToGo(b, array)
	return b
}
