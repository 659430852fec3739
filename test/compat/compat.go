// Package compat checks that everything a release offered to programs is still there: the exported Go API,
// commands, flags, exit codes, JSON-RPC methods, JSON documents, HTTP routes, environment variables and
// configuration keys. Additions pass; removals and changes fail.
//
// Each release has a directory in testdata with one list for each part of the interface. A list holds only the
// entries that the release added or extended. The tests of this package check the parts that can be read from
// the source; the two commands check their command trees in their own tests, with Commands and Check.
//
// To record a release, run this at its commit and commit the new files:
//
//	STARLING_RECORD=NAME go test -count=1 -run Compatible ./test/compat ./cmd/sessionctl ./cmd/swarmd
package compat

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dir holds the recorded releases. Every package that uses it is two levels below the module's root.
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

// read parses a recorded list. A missing file is an empty list.
func read(t testing.TB, name string) Surface {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	s := Surface{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSpace(line), "\t"); fields[0] != "" && fields[0][0] != '#' {
			s.Add(fields[0], fields[1:]...)
		}
	}
	return s
}

// Released returns everything that the recorded releases promise for a part. Entries in a release's file
// superseded.txt are left out: the next release changed them, and both versions cannot exist.
func Released(t testing.TB, part string) Surface {
	t.Helper()
	releases, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := Surface{}
	for _, r := range releases {
		if !r.IsDir() {
			continue
		}
		superseded := read(t, r.Name()+"/superseded.txt")
		for entry, properties := range read(t, r.Name()+"/"+part+".txt") {
			if _, ok := superseded[entry]; !ok {
				all.Add(entry, properties...)
			}
		}
	}
	return all
}

// recording returns the name of the release to record, or "" in an ordinary run.
func recording() string { return os.Getenv("STARLING_RECORD") }

// Check fails the test if now lacks anything that a release had in this part. If it passes while a release is
// being recorded, it writes the additions to that release's list.
func Check(t testing.TB, part string, now Surface) {
	t.Helper()
	released := Released(t, part)
	if lost := released.Without(now); len(lost) > 0 {
		t.Errorf("removed or changed since a release; restore these, and deprecate them if need be:\n%s", lost)
		return
	}
	if recording() == "" {
		if len(released) == 0 {
			t.Errorf("no release has a list %s.txt in %s", part, dir)
		}
		return
	}
	name := filepath.Join(recording(), part+".txt")
	added := read(t, name)
	maps.Copy(added, now.Without(released))
	if len(added) > 0 {
		write(t, name, []byte(added.String()))
	}
}

func write(t testing.TB, name string, data []byte) {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
}
