package process

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/scratch"
)

// stopTimeout is how long a recorder may take to finish its output after an interrupt.
const stopTimeout = 5 * time.Second

// Record implements Process.
func (l Local) Record(ctx context.Context, recorder string, prompt bool) (_ *File, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	out, stderr := &scratch.Spool{Max: media.MaxVoice}, &LimitedBuffer{Max: 4096, Truncate: true}
	defer func() {
		if err != nil {
			_ = out.Close()
		}
	}()
	cmd := single(ctx, recorder)
	cmd.Dir, cmd.Stdout, cmd.Stderr = l.Dir, stopOnError{out, stop}, stderr
	cmd.Cancel = func() error {
		if errors.Is(context.Cause(ctx), fault.Limited) {
			return cmd.Process.Kill()
		}
		return interrupt(cmd.Process)
	}
	cmd.WaitDelay = stopTimeout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if prompt && render.IsTerminal(l.In) {
		fmt.Fprint(l.Err, "recording: press Enter to send, Ctrl-C to cancel ")
		go func() {
			if _, err := bufio.NewReader(l.In).ReadString('\n'); err == nil {
				_ = interrupt(cmd.Process)
			}
		}()
	}
	exit := cmd.Wait()
	if err := context.Cause(ctx); errors.Is(err, fault.Limited) {
		return nil, fmt.Errorf("the recording is larger than %d MiB", media.MaxVoice>>20)
	} else if err != nil {
		return nil, err
	}
	// Some recorders report the interrupt as a failure, so only the output decides.
	head := make([]byte, media.HeadSize)
	_, _ = out.ReadAt(head, 0)
	if !bytes.HasPrefix(head, []byte("OggS")) && !media.IsWAV(head) {
		err := errors.New("the recorder wrote no Ogg Opus or WAV stream")
		if exit != nil {
			err = fmt.Errorf("%w: %w: %s", err, exit, bytes.TrimSpace(stderr.Bytes()))
		}
		return nil, err
	}
	return &File{ReadCloser: out}, nil
}

// stopOnError ends a program whose output cannot be stored. A closed pipe alone does not end every program.
type stopOnError struct {
	io.Writer
	stop context.CancelCauseFunc
}

func (w stopOnError) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	if err != nil {
		w.stop(err)
	}
	return n, err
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
