package cli

import (
	"strconv"
	"strings"
	"time"
)

// ParseAge parses a duration that can also be given in days, such as "2d". Its error is a usage error for
// the flag called name.
func ParseAge(name, s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if days, ok := strings.CutSuffix(s, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil || d < 0 {
		return 0, Usage("%s %s: want a duration such as 90m, 12h or 2d", name, s)
	}
	return d, nil
}
