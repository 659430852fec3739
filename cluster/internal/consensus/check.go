package consensus

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// Reading everything that a replica keeps on disk finds what is damaged before it is needed. read is called
// with the bytes of each read, in all functions here: it may wait, so that others come first, and an error of
// it ends the check.

// CheckLog reads every entry of the log while the replica runs. Damage is reported as if Raft had met it.
// Errors: Corrupt, Unavailable (closed), and those of read.
func (g *Group) CheckLog(read func(bytes int) error) error {
	first, err := g.log.FirstIndex()
	last := uint64(0)
	if err == nil {
		last, err = g.log.LastIndex()
	}
	for i := first; err == nil && i > 0 && i <= last; i++ {
		var l raft.Log
		if err = g.log.read(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			err = nil // a snapshot has taken its place meanwhile
			continue
		}
		if err == nil {
			err = read(len(l.Data))
		}
	}
	switch {
	case g.ctx.Err() != nil:
		return fault.Wrap(fault.Unavailable, g.op("check log of"), ErrClosed)
	case errors.Is(err, fault.Corrupt):
		g.log.fail(err)
	}
	return err
}

// CheckLog reads every entry in the log of a replica that does not run, in its directory, and changes
// nothing. Errors: Corrupt, and those of read.
func CheckLog(dir string, read func(bytes int) error) error {
	dir = filepath.Join(dir, "log")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return inspect(dir, new(walMeta), false, read)
}

// CheckSnapshots reads the replica's snapshots while it runs. A damaged one is set aside, and the leader
// takes another. Errors: Corrupt, and those of read.
func (g *Group) CheckSnapshots(read func(bytes int) error) error {
	return checkSnapshots(g.snaps.dir, read, func(id string) {
		if _, r, err := g.snaps.Open(id); err == nil { // which sets it aside
			_ = r.Close()
		}
	})
}

// CheckSnapshots reads the snapshots of a replica that does not run, in its directory, and changes nothing.
// Errors: Corrupt, and those of read.
func CheckSnapshots(dir string, read func(bytes int) error) error {
	return checkSnapshots(filepath.Join(dir, "snapshots"), read, func(string) {})
}

func checkSnapshots(dir string, read func(bytes int) error, damaged func(id string)) error {
	files, err := filepath.Glob(filepath.Join(dir, "*"+snapshotSuffix))
	for _, file := range files {
		one := checkSnapshot(file, read)
		switch {
		case errors.Is(one, fs.ErrNotExist): // a newer one has taken its place meanwhile
		case errors.Is(one, fault.Corrupt):
			damaged(strings.TrimSuffix(filepath.Base(file), snapshotSuffix))
			err = errors.Join(err, one)
		case one != nil:
			return one
		}
	}
	return err
}

func checkSnapshot(path string, read func(bytes int) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	meta, err := readSnapshotHeader(f)
	if err == nil {
		var bodyAt int64
		if bodyAt, err = f.Seek(0, io.SeekCurrent); err == nil {
			err = verifySnapshot(f, bodyAt+meta.Size, read)
		}
	}
	if errors.Is(err, fault.Corrupt) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fault.Wrap(fault.Corrupt, "read snapshot "+filepath.Base(path), err)
	}
	return err
}

// meteredReader tells what is read.
type meteredReader struct {
	io.Reader
	read func(bytes int) error // nil: nobody wants to know
}

func (p meteredReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if err == nil && p.read != nil {
		err = p.read(n)
	}
	return n, err
}
