package main

import (
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// destination is the file, or stdout, to which a command saves binary data.
type destination struct {
	report io.Writer // for the command's own output
	save   func(write func(io.Writer) error) error
}

// newDestination checks a path, which may be - for stdout. kind and header are as for checkReplaceable.
func (a *app) newDestination(cmd *cobra.Command, path, kind, header string) (*destination, error) {
	if path == "-" {
		stdout := cli.NewOutput(cmd.OutOrStdout())
		if stdout.Screen() != nil {
			return nil, cli.Usage("a %s is not text: redirect stdout, or name a file", kind)
		}
		save := func(write func(io.Writer) error) error { return write(stdout.Binary()) }
		return &destination{report: cmd.ErrOrStderr(), save: save}, nil
	}
	if err := checkReplaceable(path, kind, header); err != nil {
		return nil, cli.Fail("save "+kind, err)
	}
	save := func(write func(io.Writer) error) error {
		return safefile.ReplaceWith(path, 0o600, func(f *os.File) error {
			a.giveToCaller(f)
			return write(f)
		})
	}
	return &destination{report: cmd.OutOrStdout(), save: save}, nil
}

// checkReplaceable lets a file replace only an earlier one of its kind, which begins with header.
func checkReplaceable(path, kind, header string) error {
	info, err := os.Stat(path)
	if err != nil {
		_, err := os.Stat(filepath.Dir(path))
		return err
	}
	if !info.Mode().IsRegular() {
		return fault.New(fault.Exists, "", "%s is not a regular file: name a file, or - for stdout", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if start, _ := io.ReadAll(io.LimitReader(f, int64(len(header)))); len(start) > 0 &&
		string(start) != header {
		return fault.New(fault.Exists, "", "%s exists and is not a %s: name another file", path, kind)
	}
	return nil
}
