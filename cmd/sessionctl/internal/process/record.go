package process

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
)

// stopTimeout is how long a recorder may take to finish its output after an interrupt.
const stopTimeout = 5 * time.Second

// Record implements Process.
func (l Local) Record(ctx context.Context, recorder string, prompt bool) (*File, error) {
	out, stderr := &LimitedBuffer{Max: media.MaxPicture}, &LimitedBuffer{Max: 4096, Truncate: true}
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+recorder)
	cmd.Dir, cmd.Stdout, cmd.Stderr = l.Dir, out, stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = stopTimeout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if prompt && render.IsTerminal(l.In) {
		fmt.Fprint(l.Err, "recording: press Enter to send, Ctrl-C to cancel ")
		go func() {
			if _, err := bufio.NewReader(l.In).ReadString('\n'); err == nil {
				_ = cmd.Process.Signal(os.Interrupt)
			}
		}()
	}
	exit := cmd.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	// Some recorders report the interrupt as a failure, so only the output decides.
	if _, _, err := media.Voice(out.Bytes()); err != nil {
		if exit != nil {
			err = fmt.Errorf("%w: %s", exit, bytes.TrimSpace(stderr.Bytes()))
		}
		return nil, fmt.Errorf("the recorder wrote no Ogg Opus stream: %w", err)
	}
	return &File{ReadCloser: io.NopCloser(bytes.NewReader(out.Bytes()))}, nil
}

// A LimitedBuffer collects up to Max bytes of a program's output.
type LimitedBuffer struct {
	Max      int
	Truncate bool // discard the rest instead of failing

	data []byte
}

// Write implements io.Writer. Errors: Limited.
func (l *LimitedBuffer) Write(b []byte) (int, error) {
	room := l.Max - len(l.data)
	if len(b) > room && !l.Truncate {
		return 0, fault.New(fault.Limited, "", "output exceeds %d bytes", l.Max)
	}
	l.data = append(l.data, b[:min(len(b), room)]...)
	return len(b), nil
}

// Bytes returns what was collected.
func (l *LimitedBuffer) Bytes() []byte { return l.data }
