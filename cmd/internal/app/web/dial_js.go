package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall/js"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// errNoConnection is all that is known: browsers do not tell scripts why a WebSocket failed.
var errNoConnection = errors.New("no connection")

// socket is a WebSocket as a net.Conn. Unlike that of coder/websocket, its Close does not wait for the peer, which
// would stall on a dead network. A pipe supplies the deadlines of reads. Writes go to the browser's buffer, which
// the protocol's windows bound.
type socket struct {
	net.Conn
	ws    js.Value
	close func()
}

// dial connects to the web endpoint that addr announces.
func dial(ctx context.Context, addr string) (net.Conn, error) {
	url, ok := directory.WebSocketURL(addr)
	if !ok {
		return nil, errors.New("a browser can connect only to web endpoints")
	}
	dialed := host.Call("openSocket", url) // see app/sockets.js
	if dialed.IsNull() {
		return nil, errNoConnection
	}
	ws := dialed.Get("socket")
	received, opened := newQueue(), make(chan bool, 2)
	if ws.Get("readyState").Int() == stateOpen {
		opened <- true
	}
	onEvent := handler(func(args []js.Value) {
		switch event := args[0]; event.Get("type").String() {
		case "open":
			opened <- true
		case "close":
			opened <- false
			received.end()
		case "message":
			array := uint8Array.New(event.Get("data"))
			received.put(fromJS(array))
			host.Call("release", array)
		}
	})
	listen := func(f any) {
		for _, name := range []string{"onopen", "onclose", "onmessage"} {
			ws.Set(name, f)
		}
	}
	listen(onEvent)
	near, far := net.Pipe()
	var pumping sync.WaitGroup
	pumping.Go(func() {
		defer far.Close()
		for {
			b, err := received.take(context.Background())
			if err == nil {
				_, err = far.Write(b)
			}
			if err != nil {
				return
			}
		}
	})
	s := &socket{near, ws, sync.OnceFunc(func() {
		listen(nil)
		onEvent.Release()
		ws.Call("close")
		received.end()
		near.Close()
		pumping.Wait()
	})}
	select {
	case ok := <-opened:
		if ok {
			machinenet.NoteDialTime(ctx, time.Duration(dialed.Get("dialMs").Float()*float64(time.Millisecond)))
			return s, nil
		}
		s.close()
		return nil, errNoConnection
	case <-ctx.Done():
		s.close()
		return nil, ctx.Err()
	}
}

// stateOpen is WebSocket.OPEN.
const stateOpen = 1

func (s *socket) Write(b []byte) (int, error) {
	if s.ws.Get("readyState").Int() != stateOpen {
		return 0, net.ErrClosed
	}
	array := toJS(b)
	s.ws.Call("send", array)
	host.Call("release", array)
	return len(b), nil
}

func (s *socket) Close() error {
	s.close()
	return nil
}
