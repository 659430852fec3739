package onionrouter

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

var noon = time.Unix(81_000*directory.PeriodSeconds+3600, 0) // an hour into a period

func openRing(t testing.TB, dir string, now time.Time) *keyring {
	t.Helper()
	k, _, err := openKeyring(dir, now, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func (k *keyring) periods() (out []uint32) {
	for _, p := range k.keys {
		out = append(out, p.period)
	}
	return out
}

func TestKeysOfThisAndTheNextFourPeriodsArePublishedAndKept(t *testing.T) {
	dir := t.TempDir()
	k := openRing(t, dir, noon)
	keys := k.published(noon)
	if len(keys) != 5 || keys[0].Period != periodOf(noon) || keys[4].Period != periodOf(noon)+4 {
		t.Fatalf("published %d keys from %d", len(keys), keys[0].Period)
	}
	again := openRing(t, dir, noon).published(noon)
	for i := range keys {
		if keys[i] != again[i] {
			t.Errorf("key of period %d is another one after a restart", keys[i].Period)
		}
	}
	if info, err := os.Stat(filepath.Join(dir, keyFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("key file: %v, %v", info.Mode(), err)
	}
}

func TestOldKeysAreErased(t *testing.T) {
	dir := t.TempDir()
	k := openRing(t, dir, noon)
	old := k.keys[0]
	p := periodOf(noon)
	end := time.Unix(int64(p+1)*directory.PeriodSeconds, 0)
	seed := old.seed.Reveal()
	holds := func(b []byte) bool { return bytes.Contains(b, seed[:]) }
	step := func(at time.Time, inUse uint32, want bool) {
		t.Helper()
		if err := k.rotate(at, inUse); err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(k.path)
		if err != nil {
			t.Fatal(err)
		}
		if got := k.periods()[0] == p; got != want || holds(b) != want {
			t.Errorf("%v after its period, with %d in use: kept in memory %v, on disk %v, want %v",
				at.Sub(end), inUse, got, holds(b), want)
		}
	}
	step(end.Add(keyGrace-time.Minute), p+1, true)
	step(end.Add(keyGrace+time.Minute), p, true) // nobody could publish: clients still use it
	step(end.Add(keyGrace+time.Minute), 0, true) // no directory yet
	step(end.Add(keyGrace+time.Minute), p+1, false)
}

func TestCandidatesCoverClocksAndGrace(t *testing.T) {
	k := openRing(t, t.TempDir(), noon)
	p := periodOf(noon)
	end := time.Unix(int64(p+1)*directory.PeriodSeconds, 0)
	if err := k.rotate(end, p+1); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		at   time.Time
		want []uint32
	}{
		{noon, []uint32{p}},
		{end.Add(-time.Minute), []uint32{p, p + 1}},
		{end.Add(time.Minute), []uint32{p + 1, p}},
		{end.Add(time.Hour), []uint32{p + 1}},
	} {
		var got []uint32
		for _, c := range k.candidates(row.at, 0) {
			got = append(got, c.period)
		}
		if len(got) != len(row.want) || got[0] != row.want[0] {
			t.Errorf("%v from the end of the period: %v, want %v", row.at.Sub(end), got, row.want)
		}
	}
}

func TestDamagedKeysAreRegenerated(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, keyFile)
	old := openRing(t, dir, noon).published(noon)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(good)
	flipped[20] ^= 1
	for name, b := range map[string][]byte{
		"empty": {}, "other version": append([]byte{9}, good[1:]...), "cut": good[:len(good)-1],
		"longer": append(bytes.Clone(good), 0), "a flipped bit": flipped,
	} {
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		k, fresh, err := openKeyring(dir, noon, slog.New(slog.DiscardHandler))
		if err != nil || !fresh {
			t.Errorf("%s: got fresh %v (%v), want new keys", name, fresh, err)
			continue
		}
		keys := k.published(noon)
		if len(keys) != 5 || keys[0] == old[0] {
			t.Errorf("%s: got %d keys, want 5 new ones", name, len(keys))
		}
		if again := openRing(t, dir, noon).published(noon); again[0] != keys[0] {
			t.Errorf("%s: the new keys are not kept", name)
		}
	}
}

func FuzzDecodeKeys(f *testing.F) {
	f.Add([]byte{keysVersion, 0})
	f.Add(append([]byte{keysVersion, 1, 0, 0, 0, 7}, make([]byte, onion.SeedSize)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
		keys, err := decodeKeys(b)
		if err == nil && len(b) != 2+len(keys)*(4+onion.SeedSize)+4 {
			t.Errorf("%d keys from %d bytes", len(keys), len(b))
		}
	})
}

func TestReplaySet(t *testing.T) {
	dir := t.TempDir()
	bucket := onion.BucketOf(noon)
	open := func(boot string, ever bool, now time.Time) *replaySet {
		t.Helper()
		r, err := openReplay(dir, boot, ever, now)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.close)
		return r
	}
	add := func(r *replaySet, tag byte, bucket uint32, now time.Time, want bool) {
		t.Helper()
		got, err := r.add(replayTag{tag}, bucket, now, false)
		if err != nil || got != want {
			t.Errorf("tag %d in bucket %+d: got %v, want %v (%v)", tag, int(bucket)-int(onion.BucketOf(now)),
				got, want, err)
		}
	}
	r := open("boot 1", false, noon)
	add(r, 1, bucket, noon, true)
	add(r, 1, bucket, noon, false)
	add(r, 1, bucket-1, noon, true) // has() comes first in a router; a bucket has a set of its own
	add(r, 2, bucket+1, noon, true)
	add(r, 3, bucket+2, noon, false)
	add(r, 3, bucket-2, noon, false)
	if !r.has(replayTag{1}) || r.has(replayTag{9}) {
		t.Error("has does not know what was added")
	}
	r.close()

	// The process restarts, the system does not: everything is known, nothing else is refused.
	r = open("boot 1", true, noon)
	add(r, 1, bucket, noon, false)
	add(r, 2, bucket+1, noon, false)
	add(r, 4, bucket, noon, true)

	// The process is killed.
	r = open("boot 1", true, noon)
	add(r, 4, bucket, noon, false)
	add(r, 8, bucket, noon, true)
	r.close()

	// An orderly reboot loses no tag.
	r = open("boot 1b", true, noon)
	add(r, 8, bucket, noon, false)
	add(r, 9, bucket, noon, true)

	// The system crashes, which may lose tags of the buckets up to now. A restart does not forget that.
	open("boot 2", true, noon).close()
	r = open("boot 2", true, noon)
	add(r, 5, bucket, noon, false)
	add(r, 5, bucket-1, noon, false)
	add(r, 2, bucket+1, noon, false) // was written through to the disk
	add(r, 6, bucket+1, noon, true)
	r.close()

	// Later buckets forget the old ones.
	later := noon.Add(3 * onion.BucketSeconds * time.Second)
	r = open("boot 2", true, noon)
	if err := r.prune(later); err != nil {
		t.Fatal(err)
	}
	r = open("boot 2", true, later)
	add(r, 7, onion.BucketOf(later), later, true)
	if len(r.buckets) != 1 {
		t.Errorf("%d buckets are kept, want 1", len(r.buckets))
	}
	files, err := filepath.Glob(filepath.Join(dir, replayDir, bucketPrefix+"*"))
	if err != nil || len(files) != 1 {
		t.Errorf("%d bucket files, want 1 (%v)", len(files), err)
	}
}

// Each open stands for a start after a power cut: the last set was not closed, and the boot ID is new.
func TestDurableReplaySetServesAtOnceAfterAPowerCut(t *testing.T) {
	dir, bucket := t.TempDir(), onion.BucketOf(noon)
	boots := 0
	open := func() *replaySet {
		boots++
		r, err := openReplay(dir, fmt.Sprint("boot ", boots), boots > 1, noon)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.close)
		return r
	}
	add := func(r *replaySet, tag byte, durable, want bool) {
		t.Helper()
		if got, err := r.add(replayTag{tag}, bucket, noon, durable); err != nil || got != want {
			t.Errorf("boot %d, tag %d: got %v, %v, want %v", boots, tag, got, err, want)
		}
	}
	open() // it has served nothing
	r := open()
	add(r, 1, false, true)
	add(r, 2, true, true) // the cluster has shrunk
	r = open()
	add(r, 1, true, false)
	add(r, 2, true, false)
	add(r, 3, true, true)
	add(r, 4, false, true) // it has grown
	add(open(), 5, true, false)
}

func TestReplaySetServesOnAFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	dir, bucket := t.TempDir(), onion.BucketOf(noon)
	r, err := openReplay(dir, "boot", false, noon)
	if err != nil {
		t.Fatal(err)
	}
	r.buckets[bucket] = &replayBucket{seen: map[replayTag]struct{}{}, file: full}
	for _, want := range []bool{true, false} {
		if got, err := r.add(replayTag{1}, bucket, noon, true); err != nil || got != want {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	r.close()
	if r, err = openReplay(dir, "boot", true, noon); err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if got, _ := r.add(replayTag{1}, bucket, noon, true); got {
		t.Error("a tag that was only in memory is accepted again after a restart")
	}
}

func TestKeysOutlastAFullDisk(t *testing.T) {
	k, _, err := openKeyring(t.TempDir(), noon, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	later, save := noon.Add(directory.PeriodSeconds*time.Second), k.save
	k.save = func(string, []byte) error { return syscall.ENOSPC }
	if err := k.rotate(later, periodOf(later)); err != nil || len(k.published(later)) != keysAhead {
		t.Errorf("got %v and %d keys to publish, want only the %d on the disk", err, len(k.published(later)), keysAhead)
	}
	k.save = save
	if err := k.rotate(later, periodOf(later)); err != nil || len(k.published(later)) != keysAhead+1 {
		t.Errorf("with space: got %v and %d keys, want a new one", err, len(k.published(later)))
	}
}

func TestTornTagIsDropped(t *testing.T) {
	dir := t.TempDir()
	bucket := onion.BucketOf(noon)
	r, err := openReplay(dir, "b", false, noon)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.add(replayTag{1}, bucket, noon, false); err != nil {
		t.Fatal(err)
	}
	if _, err := r.buckets[bucket].file.Write([]byte{1, 2, 3}); err != nil {
		t.Fatal(err)
	}
	r.close()
	for _, tag := range []byte{2, 3} {
		if r, err = openReplay(dir, "b", true, noon); err != nil {
			t.Fatal(err)
		}
		if ok, err := r.add(replayTag{tag}, bucket, noon, false); !ok || err != nil {
			t.Fatalf("tag %d: %v, %v", tag, ok, err)
		}
		r.close()
	}
	if r, err = openReplay(dir, "b", true, noon); err != nil {
		t.Fatal(err)
	}
	defer r.close()
	for _, tag := range []byte{1, 2, 3} {
		if !r.has(replayTag{tag}) {
			t.Errorf("tag %d is lost", tag)
		}
	}
}

func TestReplayIsRefusedAfterARestart(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n := startNet(t, 4, nil)
		_, packet, err := onion.Build(rand.Reader, n.params(0, 1, 2, 3))
		if err != nil {
			t.Fatal(err)
		}
		try := func() error {
			c := n.open(0)
			c.send(packet)
			_, err := c.s.Recv()
			c.cancel()
			return err
		}
		if err := try(); err != nil {
			t.Fatal(err)
		}
		if err := try(); err == nil {
			t.Fatal("a replay was served")
		}
		n.nodes[0].stop()
		n.start(0, nil)
		if err := try(); err == nil {
			t.Error("a replay was served after a restart")
		}
		if c := n.mustCreate(0, 1, 2, 3); c.circuit == nil {
			t.Error("no new circuit after a restart")
		}
	})
}
