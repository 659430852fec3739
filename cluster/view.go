package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/safefile"
)

// snapshotView is one verified directory.
type snapshotView struct {
	dir    *directory.Directory
	signed *directory.Signed
}

// view is the newest directory with enough signatures. It is on disk, so that a node serves at once after a
// restart and never goes back to an older version.
type view struct {
	file *directory.ClusterFile
	path string
	now  atomic.Pointer[snapshotView]

	mu      sync.Mutex
	changed notify.Broadcast
	past    []*directory.Directory // the last ones, without their nodes
}

// historySize is how many directories a node remembers: what leaders say may follow from one that is not the
// newest.
const historySize = 16

// openView loads the directory that the node knew last, if there is one. A damaged copy counts as none: the
// signers have it. Errors: Denied (the data directory is of another cluster).
func openView(file *directory.ClusterFile, path string, log *slog.Logger) (*view, error) {
	v := &view{file: file, path: path}
	signed, err := readView(path)
	if signed != nil {
		err = v.load(signed)
	}
	if errors.Is(err, errOtherCluster) {
		return nil, fault.Wrap(fault.Denied, "read "+path, err)
	}
	if err != nil {
		log.Warn("the copy of the directory is damaged, and fetched again", "file", path, "err", err)
	}
	return v, nil
}

var errOtherCluster = errors.New("it is of another cluster")

// encodeView returns a directory as it is stored: signed directory | CRC-32C u32 of it.
func encodeView(signed *directory.Signed) []byte {
	b := signed.Encode()
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readView reads what encodeView wrote, without checking signatures. A missing or empty file gives nil.
func readView(path string) (*directory.Signed, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(b) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	n := len(b) - 4
	if n < 0 || binary.BigEndian.Uint32(b[n:]) != crc32.Checksum(b[:n], castagnoli) {
		return nil, fault.New(fault.Corrupt, "load directory", "its %d bytes fail their checksum", len(b))
	}
	signed, err := directory.DecodeSigned(b[:n])
	if err == nil {
		_, err = signed.Decode()
	}
	if err != nil {
		return nil, err
	}
	return signed, nil
}

// load takes over the stored directory.
func (v *view) load(signed *directory.Signed) error {
	if d, err := signed.Decode(); err == nil && d.Cluster != v.file.ID {
		return errOtherCluster
	}
	d, err := v.file.Verify(signed)
	if err != nil {
		return err
	}
	v.now.Store(&snapshotView{d, signed})
	return nil
}

// current returns the newest directory; nil before the first.
func (v *view) current() (*directory.Directory, *directory.Signed) {
	if s := v.now.Load(); s != nil {
		return s.dir, s.signed
	}
	return nil, nil
}

// version returns the number of the newest directory; 0: none.
func (v *view) version() uint64 {
	if d, _ := v.current(); d != nil {
		return d.Version
	}
	return 0
}

// adopt takes over a newer directory, or newer signers, once the signatures are checked and it is on disk.
// What is older or equal is ignored.
func (v *view) adopt(signed *directory.Signed) error {
	// Every version comes from several signers, and again with each further signature.
	if _, have := v.current(); have != nil && bytes.Equal(have.Body, signed.Body) &&
		v.file.Newest(signed.Sets).Number <= v.file.Newest(have.Sets).Number {
		return nil
	}
	d, err := v.file.Verify(signed)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := v.now.Load(); now != nil {
		have, come := v.file.Newest(now.signed.Sets).Number, v.file.Newest(signed.Sets).Number
		switch {
		case d.Version <= now.dir.Version && come <= have:
			return nil
		case d.Version < now.dir.Version:
			signed = &directory.Signed{Sets: signed.Sets, Body: now.signed.Body,
				Signatures: now.signed.Signatures}
		case come < have:
			signed = &directory.Signed{Sets: now.signed.Sets, Body: signed.Body, Signatures: signed.Signatures}
		}
		if d, err = v.file.Verify(signed); err != nil {
			return err
		}
	}
	if err := safefile.Replace(v.path, encodeView(signed)); err != nil {
		return fault.Wrap(fault.Internal, "write "+filepath.Base(v.path), err)
	}
	v.now.Store(&snapshotView{d, signed})
	light := *d
	light.Nodes = nil
	v.past = append(v.past[max(0, len(v.past)+1-historySize):], &light)
	v.changed.Fire()
	return nil
}

// earlier returns an earlier directory, without its nodes; nil if this node has not seen it, or long ago.
func (v *view) earlier(version uint64) *directory.Directory {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, d := range v.past {
		if d.Version == version {
			return d
		}
	}
	return nil
}

// changes returns a channel that is closed at the next change. Take it before looking at current.
func (v *view) changes() <-chan struct{} { return v.changed.Watch() }

// wait returns the newest directory once it is newer than a version.
func (v *view) wait(ctx context.Context, after uint64) (*directory.Directory, *directory.Signed, error) {
	for {
		changed := v.changes()
		if d, s := v.current(); d != nil && d.Version > after {
			return d, s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}
