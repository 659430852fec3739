package desktop

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/gofrs/flock"
)

// A Request is a command from a launcher to the background client.
type Request struct {
	Link string // to open in the window
	Quit bool   // otherwise it shows the window
}

// An Instance is the place of a profile's background client. The profile's own socket does not do, because it exists
// only while the profile is open.
type Instance struct {
	Socket, Lock, Log string // paths in a directory that only the user can enter
}

// ErrRunning is returned by Claim if another process is the background client.
var ErrRunning = errors.New("it is running already")

// ErrNotRunning is returned by Send if no process is.
var ErrNotRunning = errors.New("it is not running")

const (
	maxRequest     = 32 << 10 // bytes
	requestTimeout = time.Minute
)

// Claim makes this process the background client. The listener must be served, and then release called.
func (in Instance) Claim() (l net.Listener, release func(), err error) {
	if err := os.MkdirAll(filepath.Dir(in.Lock), 0o700); err != nil {
		return nil, nil, err
	}
	lock := flock.New(in.Lock)
	if held, err := lock.TryLock(); err != nil {
		return nil, nil, err
	} else if !held {
		return nil, nil, ErrRunning
	}
	_ = os.Remove(in.Socket) // left by a process that died
	l, err = net.Listen("unix", in.Socket)
	if err != nil {
		return nil, nil, errors.Join(err, lock.Unlock())
	}
	return l, func() {
		_ = l.Close()
		_ = lock.Unlock()
	}, nil
}

// Serve answers launchers until ctx ends.
func Serve(ctx context.Context, l net.Listener, handle func(Request) error) {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var all sync.WaitGroup
	defer all.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		all.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
			var r Request
			err := json.NewDecoder(io.LimitReader(conn, maxRequest)).Decode(&r)
			if err == nil {
				err = handle(r)
			}
			problem := ""
			if err != nil {
				problem = err.Error()
			}
			_ = json.NewEncoder(conn).Encode(problem) // the launcher has gone
		})
	}
}

// Send passes a request to the background client. Errors: ErrNotRunning, and that of the request.
func (in Instance) Send(r Request) error {
	conn, err := net.Dial("unix", in.Socket)
	if err != nil {
		return ErrNotRunning
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	var problem string
	if json.NewEncoder(conn).Encode(r) != nil || json.NewDecoder(conn).Decode(&problem) != nil {
		return ErrNotRunning // it was ending
	}
	if problem != "" {
		return errors.New(problem)
	}
	return nil
}

// AwaitEnd returns when no process is the background client. Errors: ctx's.
func (in Instance) AwaitEnd(ctx context.Context) error {
	lock := flock.New(in.Lock)
	if _, err := lock.TryLockContext(ctx, startPoll); err != nil {
		return err
	}
	return lock.Unlock()
}

// startPoll is the interval at which a launcher looks for the client that it has started.
const startPoll = 25 * time.Millisecond

// Launch passes a request to the background client, after starting it with more global flags if it does not run.
func (in Instance) Launch(ctx context.Context, app App, flags []string, r Request) error {
	if err := in.Send(r); !errors.Is(err, ErrNotRunning) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(in.Log), 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(in.Log, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := app.program(app.command(append([]string{"run"}, flags...)...)...)
	cmd.Stdout, cmd.Stderr = log, log
	Detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // the client outlives this process, so nothing waits for this
	poll := time.NewTicker(startPoll)
	defer poll.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-ended:
			if sent := in.Send(r); !errors.Is(sent, ErrNotRunning) { // another launcher's client has won
				return sent
			}
			if said, _ := os.ReadFile(in.Log); err != nil && len(said) > 0 {
				return errors.New(string(said))
			}
			return err
		case <-poll.C:
			if err := in.Send(r); !errors.Is(err, ErrNotRunning) {
				return err
			}
		}
	}
}
