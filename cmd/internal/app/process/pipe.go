package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Create implements Process.
func (l Local) Create(name string) (io.WriteCloser, error) {
	if l.Dir != "" && !filepath.IsAbs(name) {
		name = filepath.Join(l.Dir, name)
	}
	if l.Shared && isDescriptor(name) {
		return nil, fault.New(fault.Invalid, "",
			"the daemon cannot write your descriptors; pass a file's path")
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		return nil, &fs.PathError{Op: "create", Path: name, Err: errors.New("it exists; choose another name")}
	}
	return os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
}

// Pipe implements Process.
func (l Local) Pipe(program string, play bool) (io.ReadWriteCloser, error) {
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &pipe{stderr: LimitedBuffer{Max: 4096, Truncate: true}}
	if play {
		ours, theirs = theirs, ours
		p.cmd = single(context.Background(), program+" -")
		p.cmd.Stdin = theirs
	} else {
		p.cmd = single(context.Background(), program)
		p.cmd.Stdout = theirs
	}
	defer theirs.Close()
	p.File, p.cmd.Dir, p.cmd.Stderr, p.cmd.WaitDelay = ours, l.Dir, &p.stderr, time.Second
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return p, nil
}

// A pipe is the stdin or stdout of a running program.
type pipe struct {
	*os.File
	cmd    *exec.Cmd
	stderr LimitedBuffer
	once   sync.Once
	err    error
}

// Close gives the program a second to notice the closed pipe, and returns its complaint if it has failed.
func (p *pipe) Close() error {
	p.once.Do(func() {
		_ = p.File.Close()
		kill := time.AfterFunc(time.Second, func() { _ = p.cmd.Process.Kill() })
		defer kill.Stop()
		if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() > 0 {
			p.err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(p.stderr.Bytes()))
		}
	})
	return p.err
}
