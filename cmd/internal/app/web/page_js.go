package main

import (
	"context"
	"io"
	"net/http"
	"sync"
	"syscall/js"
	"time"

	"github.com/coder/websocket"
)

// pagePort is a message port as a webui.Socket. Messages are strings; any other value closes it.
type pagePort struct {
	port     js.Value
	received *queue
	release  func()
}

func newPagePort(port js.Value) *pagePort {
	p := &pagePort{port: port, received: newQueue()}
	onMessage := handler(func(args []js.Value) {
		if data := args[0].Get("data"); data.Type() == js.TypeString {
			p.received.put([]byte(data.String()))
		} else {
			p.received.end()
		}
	})
	port.Set("onmessage", onMessage)
	p.release = sync.OnceFunc(func() {
		port.Set("onmessage", nil)
		onMessage.Release()
		p.received.end()
	})
	return p
}

func (p *pagePort) Read(ctx context.Context) (websocket.MessageType, []byte, error) {
	b, err := p.received.take(ctx)
	return websocket.MessageText, b, err
}

func (p *pagePort) Write(_ context.Context, _ websocket.MessageType, b []byte) error {
	p.port.Call("postMessage", string(b))
	return nil
}

func (p *pagePort) Close(code websocket.StatusCode, _ string) error {
	p.port.Call("postMessage", int(code))
	p.release()
	return nil
}

// An exchange is one request of the page for a file URL, and its response. It wraps the class Exchange in
// app/exchange.js, whose reads and writes wait for the page, so that no file is held in memory.
type exchange struct {
	js.Value
	header http.Header
	began  bool
}

func serveFetch(ctx context.Context, h http.Handler, v js.Value) {
	e := &exchange{Value: v, header: http.Header{}}
	defer e.Call("end")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	onCancel := handler(func([]js.Value) { cancel() })
	defer onCancel.Release()
	defer e.Set("onCancel", nil)
	e.Set("onCancel", onCancel)
	r, err := http.NewRequestWithContext(ctx, e.Get("method").String(), e.Get("url").String(), e)
	if err != nil {
		e.WriteHeader(http.StatusBadRequest)
		return
	}
	headers := e.Get("headers")
	for i := range headers.Length() {
		r.Header.Add(headers.Index(i).Index(0).String(), headers.Index(i).Index(1).String())
	}
	defer func() {
		if p := recover(); p == http.ErrAbortHandler { // the handler turns all its panics into this one
			e.Call("interrupt")
		} else if p != nil {
			panic(p)
		}
	}()
	h.ServeHTTP(e, r)
	e.WriteHeader(http.StatusOK)
}

func (e *exchange) Read(b []byte) (int, error) {
	piece := e.Call("read", len(b))
	if piece.Get("then").Truthy() {
		var err error
		if piece, err = await(piece); err != nil {
			return 0, err
		}
	}
	if n := js.CopyBytesToGo(b, piece); n > 0 || len(b) == 0 {
		return n, nil
	}
	return 0, io.EOF
}

// SetWriteDeadline ends the exchange at once, whatever the time: the server sets a deadline only for that purpose.
func (e *exchange) SetWriteDeadline(time.Time) error {
	e.Call("interrupt")
	return nil
}

func (e *exchange) Header() http.Header { return e.header }

func (e *exchange) WriteHeader(status int) {
	if e.began {
		return
	}
	e.began = true
	headers := map[string]any{}
	for name := range e.header {
		headers[name] = e.header.Get(name)
	}
	e.Call("respond", status, headers)
}

func (e *exchange) Write(b []byte) (int, error) {
	e.WriteHeader(http.StatusOK)
	if _, err := await(e.Call("write", toJS(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}
