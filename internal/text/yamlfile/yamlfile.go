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

// Limits of a file.
const (
	MaxSize  = 128 << 10 // bytes
	maxDepth = 16
	maxNodes = 10_000 // with aliases expanded
)

// Decode reads a document into out, and refuses keys that a struct does not have. An empty document leaves out
// unchanged. Errors: Invalid, those of r.
func Decode(r io.Reader, out any) error {
	b, err := input.ReadAll(r, 0, MaxSize)
	if err != nil {
		return err
	}
	b = input.Text(b)
	var tree yaml.Node
	if err := yaml.Unmarshal(b, &tree); err != nil {
		return fault.Wrap(fault.Invalid, "", err)
	}
	if budget := maxNodes; !fits(&tree, maxDepth, &budget) {
		return fault.New(fault.Invalid, "", "want at most %d levels of nesting and %d values", maxDepth, maxNodes)
	}
	in := yaml.NewDecoder(bytes.NewReader(b))
	in.KnownFields(true)
	if err := in.Decode(out); err != nil && !errors.Is(err, io.EOF) {
		return fault.Wrap(fault.Invalid, "", err)
	}
	if in.Decode(&tree) == nil && len(tree.Content) > 0 && tree.Content[0].Tag != "!!null" {
		return fault.New(fault.Invalid, "", "line %d begins a second document, which would be ignored", tree.Line)
	}
	return nil
}

func fits(n *yaml.Node, depth int, budget *int) bool {
	if *budget--; depth < 0 || *budget < 0 || n.Alias != nil && !fits(n.Alias, depth-1, budget) {
		return false
	}
	for _, child := range n.Content {
		if !fits(child, depth-1, budget) {
			return false
		}
	}
	return true
}
