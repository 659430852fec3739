// Package compat checks that everything the last release offered to programs is still there: commands, flags, exit codes,
// JSON-RPC methods, JSON documents, HTTP routes, environment variables, configuration keys, and the Go packages that the user
// docs show. Additions pass; removals and changes fail.
//
// The baseline in testdata has one list for each part of the interface. The tests of this package check the parts that can
// be read from the source; the two commands check their command trees in their own tests, with Commands and Check. An
// intended break removes its entries from the lists, and gives the upgrade step in CHANGELOG.md.
//
// To make a release the baseline, run this at its commit:
//
//	STARLING_RECORD=1 go test -count=1 -run Compatible ./test/compat ./cmd/sessionctl ./cmd/swarmd
package compat

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dir holds the baseline. Every package that uses it is two levels below the module's root.
const dir = "../../test/compat/testdata"

// A Surface is one part of the interface: entries such as "flag sessionctl send --file", each with properties
// such as "-f". A later surface is compatible if it has every entry with at least the same properties.
type Surface map[string][]string

// Add adds an entry, or properties to an existing one. Empty properties are ignored.
func (s Surface) Add(entry string, properties ...string) {
	all := slices.Concat(s[entry], properties)
	slices.Sort(all)
	s[entry] = slices.DeleteFunc(slices.Compact(all), func(p string) bool { return p == "" })
}

// Without returns the entries of s that other lacks, or has with fewer properties.
func (s Surface) Without(other Surface) Surface {
	out := Surface{}
	for entry, want := range s {
		got, ok := other[entry]
		if !ok || slices.ContainsFunc(want, func(p string) bool { return !slices.Contains(got, p) }) {
			out[entry] = want
		}
	}
	return out
}

// String formats s as it is recorded: one sorted line for each entry, with a tab before each property.
func (s Surface) String() string {
	var b strings.Builder
	for _, entry := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintln(&b, strings.Join(append([]string{entry}, s[entry]...), "\t"))
	}
	return b.String()
}

// Released returns the baseline's list for a part.
func Released(t testing.TB, part string) Surface {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, part+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	s := Surface{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		s.Add(fields[0], fields[1:]...)
	}
	return s
}

// Check fails the test if now lacks anything that the baseline has in this part. If it passes while a release is being
// recorded, now becomes the baseline.
func Check(t testing.TB, part string, now Surface) {
	t.Helper()
	if lost := Released(t, part).Without(now); len(lost) > 0 {
		t.Errorf("removed or changed since the last release; restore these, or remove them from test/compat/testdata/%s.txt "+
			"and give the upgrade step in CHANGELOG.md:\n%s", part, lost)
		return
	}
	if os.Getenv("STARLING_RECORD") == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(dir, part+".txt"), []byte(now.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
