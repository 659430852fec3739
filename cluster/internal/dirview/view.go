// Package dirview holds a node's newest verified directory, in memory and on disk, and answers questions
// about it. A View never goes back to an older version.
package dirview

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

// verified is one verified directory.
type verified struct {
	dir    *directory.Directory
	signed *directory.Signed
}

// View holds the newest directory with enough signatures. It is stored on disk, so that a restarted node can
// serve at once and never goes back to an older version. It is safe for concurrent use.
type View struct {
	file *directory.ClusterFile
	path string
	now  atomic.Pointer[verified]

	mu      sync.Mutex
	changed notify.Broadcast
	past    []*directory.Directory // recent directories, without their nodes
}

// historySize is how many directories a View remembers. A leader's command may be based on an older one.
const historySize = 16

// Open loads the stored directory, if there is one. A damaged file is ignored, because the signers have a
// copy. Errors: Denied (the file belongs to another cluster).
func Open(file *directory.ClusterFile, path string, log *slog.Logger) (*View, error) {
	v := &View{file: file, path: path}
	signed, err := Read(path)
	if signed != nil {
		err = v.load(signed)
	}
	if errors.Is(err, errOtherCluster) {
		return nil, fault.Wrap(fault.Denied, "read "+path, err)
	}
	if err != nil {
		log.Warn("the stored directory is damaged and will be fetched again", "file", path, "err", err)
	}
	return v, nil
}

var errOtherCluster = errors.New("it belongs to another cluster")

// Encode returns the stored form of a directory: signed directory | CRC-32C u32.
func Encode(signed *directory.Signed) []byte {
	b := signed.Encode()
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Read reads what Encode wrote, without checking signatures. A missing or empty file gives nil.
func Read(path string) (*directory.Signed, error) {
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

// load reads and verifies the stored directory.
func (v *View) load(signed *directory.Signed) error {
	if d, err := signed.Decode(); err == nil && d.Cluster != v.file.ID {
		return errOtherCluster
	}
	d, err := v.file.Verify(signed)
	if err != nil {
		return err
	}
	v.now.Store(&verified{d, signed})
	return nil
}

// Current returns the newest directory, or nil before the first.
func (v *View) Current() (*directory.Directory, *directory.Signed) {
	if s := v.now.Load(); s != nil {
		return s.dir, s.signed
	}
	return nil, nil
}

// Version returns the version of the newest directory, or 0.
func (v *View) Version() uint64 {
	if d, _ := v.Current(); d != nil {
		return d.Version
	}
	return 0
}

// Adopt verifies and stores a newer directory, signer set or charter. It ignores anything that is not newer.
func (v *View) Adopt(signed *directory.Signed) error {
	// Each version arrives from several signers, and again with each further signature.
	if _, have := v.Current(); have != nil && bytes.Equal(have.Body, signed.Body) && !v.appoints(have, signed) {
		return nil
	}
	d, err := v.file.Verify(signed)
	if err != nil {
		return err
	}
	if err := signed.CheckAnnex(d); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := v.now.Load(); now != nil {
		if d.Version <= now.dir.Version && !v.appoints(now.signed, signed) {
			return nil
		}
		signed = v.merge(now, verified{d, signed})
		if d, err = v.file.Verify(signed); err != nil {
			return err
		}
		if err := v.file.CheckSuccession(now.signed, signed); err != nil {
			return err
		}
	}
	if err := safefile.Replace(v.path, Encode(signed)); err != nil {
		return fault.Wrap(fault.Internal, "write "+filepath.Base(v.path), err)
	}
	v.now.Store(&verified{d, signed})
	light := *d
	light.Nodes, light.Annex = make([]directory.Node, 1), directory.Annex{}
	light.Nodes[0].Announce(d.Protocol())
	v.past = append(v.past[max(0, len(v.past)+1-historySize):], &light)
	v.changed.Fire()
	return nil
}

// appoints reports whether next has newer signers or more charters than have, or its annex. A node that follows a
// refounded cluster gets its first directory as a client does.
func (v *View) appoints(have, next *directory.Signed) bool {
	if len(have.Annex) < len(next.Annex) && bytes.Equal(have.Body, next.Body) {
		return true
	}
	return v.file.Newest(next.Sets).Number > v.file.Newest(have.Sets).Number || len(next.Charters) > len(have.Charters)
}

// merge returns the newer of each part of two directories.
func (v *View) merge(have *verified, next verified) *directory.Signed {
	out := *next.signed
	if next.dir.Version < have.dir.Version {
		out.Body, out.Annex, out.Signatures = have.signed.Body, have.signed.Annex, have.signed.Signatures
	}
	if v.file.Newest(out.Sets).Number < v.file.Newest(have.signed.Sets).Number {
		out.Sets = have.signed.Sets
	}
	if next.dir.AdminSet() <= have.dir.AdminSet() && len(out.Charters) < len(have.signed.Charters) {
		out.Charters = have.signed.Charters // only a recovery or a restore can drop charters
	}
	return &out
}

// Earlier returns an earlier directory, or nil if it is not in the history. Of its nodes, only their common
// protocol is kept.
func (v *View) Earlier(version uint64) *directory.Directory {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, d := range v.past {
		if d.Version == version {
			return d
		}
	}
	return nil
}

// Changes returns a channel that is closed at the next change. Call it before Current.
func (v *View) Changes() <-chan struct{} { return v.changed.Watch() }

// Wait waits for a directory that is newer than the given version and returns it.
func (v *View) Wait(ctx context.Context, after uint64) (*directory.Directory, *directory.Signed, error) {
	for {
		changed := v.Changes()
		if d, s := v.Current(); d != nil && d.Version > after {
			return d, s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
