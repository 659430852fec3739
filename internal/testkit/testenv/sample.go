package testenv

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func isLong() bool { return os.Getenv("STARLING_LONG") == "1" }

// LongExcept makes a subtest long unless it has one of the names, which are written as in the output of go test. It is
// for tables whose rows repeat one costly check.
func LongExcept(t testing.TB, names ...string) {
	t.Helper()
	_, row, _ := strings.Cut(t.Name(), "/")
	if !slices.Contains(names, row) {
		Long(t)
	}
}

// Sample returns all rows in a long run, and otherwise every nth. It is for a costly loop without subtests.
func Sample[T any](rows []T, n int) []T {
	if isLong() {
		return rows
	}
	var some []T
	for i := 0; i < len(rows); i += n {
		some = append(some, rows[i])
	}
	return some
}

// Picked reports whether this run's seed picks t: one test in n, and every second in a long run. It is for a costly variant
// of the test's environment.
func Picked(t testing.TB, n int) bool {
	if isLong() {
		n = 2
	}
	return Rand(t).IntN(n) == 0
}
