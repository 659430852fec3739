package refs

import (
	"context"
	"errors"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// Device resolves a device's label, ID or ID prefix.
func (f Finder) Device(ctx context.Context, s string) (client.Device, error) {
	d, err := f.Client.ResolveDevice(ctx, s)
	if errors.Is(err, fault.NotFound) {
		return d, cli.Fail("no such device "+render.Printable(s),
			fault.New(fault.NotFound, "", "no label or ID of this account matches"), f.Self+" device list")
	}
	if err != nil {
		return d, cli.Fail("device "+render.Printable(s), err, f.Self+" device list")
	}
	return d, nil
}

// PlainCode normalizes a typed device code. It removes hyphens and maps the look-alike letters of Crockford's
// base 32.
func PlainCode(s string) string {
	s = strings.ToUpper(strings.ReplaceAll(pasted.Clean(s), "-", ""))
	return strings.NewReplacer("O", "0", "I", "1", "L", "1").Replace(s)
}

// SplitCode formats a code in two halves, for reading aloud.
func SplitCode(code string) string {
	if len(code) != 8 {
		return code
	}
	return code[:4] + "-" + code[4:]
}
