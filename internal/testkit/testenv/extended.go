package testenv

import (
	"flag"
	"strings"
	"testing"
)

// Extended leaves a slow test out of a plain go test. The test runs if -run selects it or STARLING_LONG=1, but not with
// -short. The gate finds these tests by the reason for the skip and runs them by name, so t must be a top-level test.
func Extended(t testing.TB) {
	t.Helper()
	if strings.Contains(t.Name(), "/") {
		t.Fatal("testenv.Extended in a subtest: call it in the top-level test")
	}
	if flag.Lookup("test.run").Value.String() == "" && !isLong() {
		t.Skip("extended: select it with -run") // extended_tests in .ci/lib.sh matches this text
	}
	Slow(t)
}
