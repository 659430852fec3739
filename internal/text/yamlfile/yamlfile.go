// Package yamlfile reads configuration files with bounded memory.
package yamlfile

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// MaxSize limits a file, in bytes. Package yaml limits its nesting and the expansion of aliases.
const MaxSize = 128 << 10

// Decode reads a document into out, and refuses keys that a struct does not have. An empty document leaves out
// unchanged. Errors: Invalid, those of r.
func Decode(r io.Reader, out any) error {
	b, err := input.ReadAll(r, 0, MaxSize)
	if err != nil {
		return err
	}
	if b, err = input.Text(b); err != nil {
		return err
	}
	in := yaml.NewDecoder(bytes.NewReader(b))
	in.KnownFields(true)
	if err := in.Decode(out); err != nil && !errors.Is(err, io.EOF) {
		return fault.Wrap(fault.Invalid, "", err)
	}
	var next yaml.Node
	if in.Decode(&next) == nil && len(next.Content) > 0 && next.Content[0].Tag != "!!null" {
		return fault.New(fault.Invalid, "", "line %d begins a second document, which would be ignored", next.Line)
	}
	return nil
}
