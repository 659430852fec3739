package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/internal/text/input"
)

// ParseAge parses a duration that is not negative. Its error is a usage error for the flag called name.
func ParseAge(name, s string) (time.Duration, error) {
	d, err := input.Duration(s)
	if err != nil {
		return 0, Usage("%s %s: %v", name, s, err)
	}
	if d < 0 {
		return 0, Usage("%s %s: want a duration such as 90m, 12h or 2d", name, s)
	}
	return d, nil
}

// acceptSpellings makes a flag for a duration, or for a number of `BYTES`, accept what package input does.
func acceptSpellings(f *pflag.Flag) {
	switch {
	case f.Value.Type() == "duration":
		f.Value = parsed[time.Duration]{f.Value, input.Duration}
		if f.DefValue == "0s" {
			f.DefValue = "0" // which the help omits
		}
	case strings.HasPrefix(f.Value.Type(), "int") && strings.Contains(f.Usage, "`BYTES`"):
		f.Value = parsed[int64]{f.Value, input.Size}
	}
}

// parsed is a flag's value with another parser.
type parsed[T any] struct {
	pflag.Value
	parse func(string) (T, error)
}

func (p parsed[T]) Set(s string) error {
	v, err := p.parse(s)
	if err != nil {
		return err
	}
	return p.Value.Set(fmt.Sprint(v))
}
