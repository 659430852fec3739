// Package upgrade tests that this release opens the data of earlier ones. Only tests import it.
//
// The fixtures in testdata are clusters and profiles that the binaries of each release wrote; the scripts
// make-*.sh record them. The gate opens them in fake time. The long tests record and open
// fixtures of the working tree, build earlier releases from git, and upgrade running clusters.
package upgrade

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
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
	FirstRelease   = "f878cd8"
	SecondRelease  = "82236e3"
	ThirdRelease   = "51a4ce5"
	FourthRelease  = "a7eee73"
	FifthRelease   = "b187518"
	SixthRelease   = "c427ae0"
	SeventhRelease = "bf19058"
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

// BackupFixtures is like Fixtures, for the clusters that hold a history backup.
func BackupFixtures() []string { return fixturesIn("backup") }

// FoundingFixtures is like Fixtures, for the clusters whose directory has a log from its founding and no snapshot.
func FoundingFixtures() []string { return fixturesIn("founding") }

// PhoneFixtures is like Fixtures, for the clusters that come with the storage of a browser that ran the web app.
func PhoneFixtures() []string { return fixturesIn("phone") }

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
	// The path of t.TempDir contains the test's name, which can leave no room for that of a node's socket.
	dir, err := os.MkdirTemp("", "fixture")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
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
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = writeSparse(path, archive, h.Size)
		}
		if err != nil {
			return err
		}
	}
}

// writeSparse writes a file with holes in place of zeros. Most bytes of a fixture are the unused ends of preallocated logs.
func writeSparse(path string, r io.Reader, size int64) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	const blockBytes = 64 << 10
	buffer, zeros := make([]byte, blockBytes), make([]byte, blockBytes)
	for at := int64(0); at < size; at += blockBytes {
		block := buffer[:min(blockBytes, size-at)]
		if _, err := io.ReadFull(r, block); err != nil {
			return err
		}
		if bytes.Equal(block, zeros[:len(block)]) {
			continue
		}
		if _, err := f.WriteAt(block, at); err != nil {
			return err
		}
	}
	return f.Truncate(size)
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
