// Package upgrade tests that this release opens the data of earlier ones. Only tests import it.
//
// The fixtures in testdata are clusters and profiles that the binaries of each release wrote; make-fixture.sh
// and make-private-fixture.sh record them. The gate opens them in fake time. The long tests record and open
// fixtures of the working tree, build earlier releases from git, and upgrade running clusters.
package upgrade

import (
	"archive/tar"
	"crypto/sha256"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// The commits of the releases.
const (
	FirstRelease  = "f878cd8"
	SecondRelease = "82236e3"
	ThirdRelease  = "51a4ce5"
	FourthRelease = "a7eee73"
	FifthRelease  = "b187518"
	SixthRelease  = "c427ae0"
)

const archiveSuffix = ".tar.zst"

// fixtureDir returns the directory of the fixtures. They are not embedded, because they are not part of the module.
func fixtureDir() string {
	dir, _ := os.Getwd() // go test starts in a package's directory
	for {
		found := filepath.Join(dir, "test", "upgrade", "testdata")
		if _, err := os.Stat(found); err == nil || dir == filepath.Dir(dir) {
			return found
		}
		dir = filepath.Dir(dir)
	}
}

// Fixtures returns the names of the fixtures with five nodes. It panics outside a checkout, where there are none.
func Fixtures() []string { return fixturesIn(".") }

// PrivateFixtures is like Fixtures, for the clusters that require invitations.
func PrivateFixtures() []string { return fixturesIn("private") }

func fixturesIn(subdir string) (names []string) {
	files, _ := filepath.Glob(filepath.Join(fixtureDir(), subdir, "*"+archiveSuffix)) // the pattern is valid
	for _, f := range files {
		names = append(names, filepath.Join(subdir, strings.TrimSuffix(filepath.Base(f), archiveSuffix)))
	}
	if len(names) == 0 {
		panic("upgrade: no fixtures found: run the tests in a checkout of the repository")
	}
	return names
}

// Unpack returns a temporary directory with the files of a fixture. A relative name is one in testdata.
func Unpack(t testing.TB, name string) string {
	t.Helper()
	dir := t.TempDir()
	if err := unpack(name, dir); err != nil {
		t.Fatalf("unpack fixture %s: %v", name, err)
	}
	return dir
}

func unpack(name, dir string) error {
	if !filepath.IsAbs(name) {
		name = filepath.Join(fixtureDir(), name)
	}
	f, err := os.Open(name + archiveSuffix)
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer z.Close()
	for archive := tar.NewReader(z); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		var b []byte
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else if b, err = io.ReadAll(archive); err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
		if err != nil {
			return err
		}
	}
}

// Hashes returns the SHA-256 of each file below dir but locks, by its relative path.
func Hashes(t testing.TB, dir string) map[string][32]byte {
	t.Helper()
	out := make(map[string][32]byte)
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || e.Name() == "lock" {
			return err
		}
		b, err := fs.ReadFile(files, path)
		out[path] = sha256.Sum256(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
