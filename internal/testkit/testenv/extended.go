package testenv

import (
	"flag"
	"strings"
	"testing"
)

// Extended leaves a slow test out of a plain go test. The test runs if -run selects it or STARLING_LONG=1, but not with
// -short. t must be a top-level test, so that -run with its name selects all of it.
func Extended(t testing.TB) {
	t.Helper()
	if strings.Contains(t.Name(), "/") {
		t.Fatal("testenv.Extended in a subtest: call it in the top-level test")
	}
	if flag.Lookup("test.run").Value.String() == "" && !isLong() {
		t.Skip("extended: select it with -run") // .ci/run matches this text
	}
	Slow(t)
}
