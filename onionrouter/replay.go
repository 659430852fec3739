package onionrouter

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	replayDir    = "replay"
	bootFile     = "boot"
	closedFile   = "closed" // bootFile is renamed to it once all tags are synced
	bucketPrefix = "bucket-"
	tagBytes     = 16
	maxTags      = 4 << 20 // of one bucket: 64 MiB, far above what a node can open in five minutes
)

type replayTag = [tagBytes]byte

// replaySet records every create packet that the node served in the accepted time buckets. Each bucket's set is
// exact and is dropped as a whole. A tag is appended to the bucket's file before the packet is forwarded, with
// an unsynced write that survives a process crash. A system crash may lose tags, so after a reboot, detected by
// the kernel's boot ID, the buckets up to the current one are refused, unless the set was closed before.
type replaySet struct {
	dir    string
	bootID string

	mu      sync.Mutex
	buckets map[uint32]*replayBucket
	floor   uint32 // buckets up to here are refused; 0: none
}

type replayBucket struct {
	seen map[replayTag]struct{}
	file *os.File
}

// openReplay loads the replay files. bootID identifies the current system boot. ever is set if the node has
// keys under which it may have served packets before.
func openReplay(dir, bootID string, ever bool, now time.Time) (*replaySet, error) {
	const op = "open replay set"
	r := &replaySet{dir: filepath.Join(dir, replayDir), bootID: bootID, buckets: map[uint32]*replayBucket{}}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	boot := filepath.Join(r.dir, bootFile)
	closed := os.Rename(filepath.Join(r.dir, closedFile), boot) == nil
	if closed {
		if err := safefile.SyncDir(r.dir); err != nil {
			return nil, fault.Wrap(fault.Internal, op, err)
		}
	}
	last, err := os.ReadFile(boot)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	if ever && !closed && (bootID == "" || string(last) != bootID) {
		r.floor = onion.BucketOf(now) // prune records the boot ID once the floor is obsolete
	} else if string(last) != bootID || err != nil {
		if err := safefile.Replace(boot, []byte(bootID)); err != nil {
			return nil, fault.Wrap(fault.Internal, op, err)
		}
	}
	entries, err := os.ReadDir(r.dir)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, err)
	}
	for _, e := range entries {
		n, err := strconv.ParseUint(strings.TrimPrefix(e.Name(), bucketPrefix), 10, 32)
		if err != nil || !strings.HasPrefix(e.Name(), bucketPrefix) {
			continue
		}
		if err := r.load(uint32(n)); err != nil {
			return nil, fault.Wrap(fault.Internal, op, err)
		}
	}
	return r, r.prune(now)
}

func (r *replaySet) path(bucket uint32) string {
	return filepath.Join(r.dir, fmt.Sprintf("%s%d", bucketPrefix, bucket))
}

// load reads or creates a bucket's file. A torn tag at its end belongs to a packet that was not served.
func (r *replaySet) load(bucket uint32) error {
	f, err := os.OpenFile(r.path(bucket), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	b, err := io.ReadAll(io.LimitReader(f, maxTags*tagBytes))
	if err == nil {
		_, err = f.Seek(int64(len(b)/tagBytes*tagBytes), io.SeekStart)
	}
	if err != nil {
		f.Close()
		return err
	}
	bu := &replayBucket{seen: make(map[replayTag]struct{}, len(b)/tagBytes), file: f}
	for ; len(b) >= tagBytes; b = b[tagBytes:] {
		bu.seen[replayTag(b[:tagBytes])] = struct{}{}
	}
	r.buckets[bucket] = bu
	return nil
}

// has reports whether tag is in any bucket. It needs no key, so it runs before any decryption.
func (r *replaySet) has(tag replayTag) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range r.buckets {
		if _, ok := b.seen[tag]; ok {
			return true
		}
	}
	return false
}

// add records a tag. It returns false if the bucket is not accepted or is full, or the tag is known.
func (r *replaySet) add(tag replayTag, bucket uint32, now time.Time) (bool, error) {
	current := onion.BucketOf(now)
	if bucket+1 < current || bucket > current+1 {
		return false, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if bucket <= r.floor {
		return false, nil
	}
	b := r.buckets[bucket]
	if b == nil {
		if err := r.load(bucket); err != nil {
			return false, fault.Wrap(fault.Internal, "add to replay set", err)
		}
		b = r.buckets[bucket]
	}
	if _, seen := b.seen[tag]; seen || len(b.seen) >= maxTags {
		return false, nil
	}
	b.seen[tag] = struct{}{}
	if _, err := b.file.Write(tag[:]); err != nil {
		return false, fault.Wrap(fault.Internal, "add to replay set", err)
	}
	if bucket > current {
		// The client's clock is ahead, so the floor set after a system crash would not cover this bucket.
		if err := b.file.Sync(); err != nil {
			return false, fault.Wrap(fault.Internal, "add to replay set", err)
		}
	}
	return true, nil
}

// prune drops the buckets that are not accepted any more.
func (r *replaySet) prune(now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var errs []error
	for n, b := range r.buckets {
		if n+1 < onion.BucketOf(now) {
			errs = append(errs, b.file.Close(), os.Remove(r.path(n)))
			delete(r.buckets, n)
		}
	}
	// If the disk is full, the next call tries again.
	if r.floor != 0 && r.floor < onion.BucketOf(now)-1 &&
		safefile.Replace(filepath.Join(r.dir, bootFile), []byte(r.bootID)) == nil {
		r.floor = 0
	}
	return errors.Join(errs...)
}

// close syncs the tags, so that the node serves circuits at once after an orderly reboot. If that fails, the
// next start assumes a crash.
func (r *replaySet) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	for n, b := range r.buckets {
		err = errors.Join(err, b.file.Sync(), b.file.Close())
		delete(r.buckets, n)
	}
	if r.floor == 0 && err == nil && safefile.SyncDir(r.dir) == nil {
		_ = os.Rename(filepath.Join(r.dir, bootFile), filepath.Join(r.dir, closedFile))
	}
	r.floor = 1<<32 - 1 // refuse all further packets
}
