// Package process gives a command access to the process in which it was typed: its files, its terminal and
// the programs it can start. A forwarded command runs in the daemon, where /dev/stdin, /dev/fd/3 and the
// environment mean something else, so commands use a Process instead of packages os and exec.
package process

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// A Process is the process in which a command was typed.
type Process interface {
	// Open opens a file for reading.
	Open(name string) (*File, error)
	// ReadPassword reads a line from the terminal without echo.
	ReadPassword() ([]byte, error)
	// Pictures asks the terminal how it can draw pictures.
	Pictures() picture.Screen
	// Record runs a shell command until it exits or, with prompt, until the user presses Enter. It returns
	// the Ogg Opus or WAV stream that the command wrote.
	Record(ctx context.Context, recorder string, prompt bool) (*File, error)
	// Launch opens a file with a shell command, or with the desktop's default program if the command is
	// empty, and waits for it to exit.
	Launch(ctx context.Context, program, path string) error
	// Create opens a file for writing. It refuses a regular file that has content.
	Create(name string) (io.WriteCloser, error)
	// Pipe starts a shell command and returns its stdout. With play it returns its stdin instead, and passes
	// the argument "-". Close ends the command.
	Pipe(program string, play bool) (io.ReadWriteCloser, error)
}

// File is an open file.
type File struct {
	io.ReadCloser
	Size  int64 // 0 unless it is a regular file
	IsDir bool
}

// Local is the current process.
type Local struct {
	Dir string    // base of relative paths; "": the working directory
	In  io.Reader // stdin; nil if there is none
	Err io.Writer // stderr, for prompts

	// Shared is set when paths come from other programs. They cannot mean this process's own descriptors, so
	// such paths are refused.
	Shared bool
}

// Open implements Process.
func (l Local) Open(name string) (*File, error) {
	if l.Dir != "" && !filepath.IsAbs(name) {
		name = filepath.Join(l.Dir, name)
	}
	if l.Shared && isDescriptor(name) {
		return nil, fault.New(fault.Invalid, "", "the daemon cannot read your descriptors; pass a file's path")
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	file := &File{ReadCloser: f, IsDir: info.IsDir()}
	if info.Mode().IsRegular() {
		file.Size = info.Size()
	}
	return file, nil
}

var descriptor = regexp.MustCompile(`^/(dev/(std(in|out|err)$|tty$|fd/)|proc/(thread-)?self/)`)

func isDescriptor(name string) bool {
	abs, err := filepath.Abs(name)
	return err == nil && descriptor.MatchString(abs)
}

// ReadPassword implements Process.
func (l Local) ReadPassword() ([]byte, error) {
	in, ok := l.In.(*os.File)
	if !ok {
		return nil, fault.New(fault.Invalid, "read password", "stdin is not a terminal")
	}
	return term.ReadPassword(int(in.Fd()))
}

// Pictures implements Process.
func (Local) Pictures() picture.Screen { return picture.Ask(os.Getenv) }

// Launch implements Process.
func (l Local) Launch(ctx context.Context, program, path string) error {
	cmd := exec.CommandContext(ctx, "xdg-open", path)
	switch {
	case program != "":
		cmd = withFile(ctx, program, path)
		if in, ok := l.In.(*os.File); ok { // players take keys, such as pause
			cmd.Stdin, cmd.Stdout, cmd.Stderr = in, os.Stderr, os.Stderr
		}
	case runtime.GOOS == "darwin":
		cmd = exec.CommandContext(ctx, "open", path)
	case runtime.GOOS == "windows":
		cmd = exec.CommandContext(ctx, "rundll32", "url.dll,FileProtocolHandler", path)
	}
	cmd.Dir = l.Dir
	return cmd.Run()
}

// maxSecret limits the size of a password or secret, in bytes.
const maxSecret = 4096

// ReadSecretBytes returns the contents of a password file as they are, for opening something that they protect.
// Errors: Invalid.
func ReadSecretBytes(p Process, name string) ([]byte, error) {
	op := "read secret from " + name
	f, err := p.Open(name)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "read secret", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSecret+3))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if n := len(bytes.TrimRight(b, "\r\n")); n == 0 || n > maxSecret {
		return nil, fault.New(fault.Invalid, op, "want 1 to %d bytes", maxSecret)
	}
	return b, nil
}

// ReadSecret returns the text of a file with a new password, without the final line break. Errors: Invalid.
func ReadSecret(p Process, name string) (string, error) {
	op := "read secret from " + name
	b, err := ReadSecretBytes(p, name)
	if err != nil {
		return "", err
	}
	text, err := input.Text(b)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, op, err)
	}
	secret := strings.TrimRight(string(text), "\r\n")
	if secret == "" {
		return "", fault.New(fault.Invalid, op, "the file is empty")
	}
	return secret, nil
}

// ReadSharedSecret returns the secret in a file that another program reads too, without the final line break. Text is
// decoded, and random bytes stay as they are. Errors: Invalid.
func ReadSharedSecret(p Process, name string) (string, error) {
	b, err := ReadSecretBytes(p, name)
	if err != nil {
		return "", err
	}
	if text, err := input.Text(b); err == nil {
		b = text
	}
	return string(bytes.TrimRight(b, "\r\n")), nil
}
