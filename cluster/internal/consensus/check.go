package consensus

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// The functions in this file read all of a replica's files, to find damage before the data is needed. They
// call read with the size of each read. It may block to limit the rate, and its error ends the check.

// CheckLog verifies every entry of a running replica's log. Damage is handled as if Raft had found it.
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
			err = nil // it was compacted in the meantime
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

// CheckLog verifies every entry in the log of a stopped replica, and changes nothing. Errors: Corrupt, and
// those of read.
func CheckLog(dir string, read func(bytes int) error) error {
	dir = filepath.Join(dir, "log")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return inspect(dir, new(walMeta), false, read)
}

// CheckSnapshots verifies a running replica's snapshots. A damaged one is set aside, and the leader takes a
// new one. Errors: Corrupt, and those of read.
func (g *Group) CheckSnapshots(read func(bytes int) error) error {
	err := checkSnapshots(g.snaps.dir, read, func(id string) {
		if _, r, err := g.snaps.Open(id); err == nil { // which sets it aside
			_ = r.Close()
		}
	})
	return cmp.Or(err, g.checkKept(read))
}

// checkKept verifies the state of the newest snapshot if a Keeper has it, and has a damaged one replaced.
func (g *Group) checkKept(read func(bytes int) error) error {
	headers, err := g.snaps.headers() // which sets one aside whose header is damaged
	if len(headers) == 0 || headers[0].kept == nil || headers[0].kept.Name == "" {
		return err
	}
	err = g.snaps.checkKept(headers[0], read)
	if errors.Is(err, fault.Corrupt) && !g.snaps.damaged(headers[0].kept.Name, err) {
		return nil // a newer one has replaced it
	}
	return err
}

// CheckSnapshots verifies the snapshots of a stopped replica, except for what a Keeper has of them, and changes
// nothing. Errors: Corrupt, and those of read.
func CheckSnapshots(dir string, read func(bytes int) error) error {
	return checkSnapshots(filepath.Join(dir, "snapshots"), read, func(string) {})
}

func checkSnapshots(dir string, read func(bytes int) error, damaged func(id string)) error {
	files, err := filepath.Glob(filepath.Join(dir, "*"+snapshotSuffix))
	for _, file := range files {
		one := checkSnapshot(file, read)
		switch {
		case errors.Is(one, fs.ErrNotExist): // a newer one has replaced it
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
	if err == nil && meta.kept == nil {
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

// meteredReader reports the size of each read.
type meteredReader struct {
	io.Reader
	read func(bytes int) error // may be nil
}

func (p meteredReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if err == nil && p.read != nil {
		err = p.read(n)
	}
	return n, err
}
