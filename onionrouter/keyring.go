package onionrouter

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	keyFile     = "onion-keys"
	keysVersion = 2
	keysAhead   = 4                // periods published beyond the current one
	keyGrace    = 30 * time.Minute // how long the last period's key is still accepted
	clockSlack  = 5 * time.Minute  // how early the next period's key is accepted
	maxKeys     = 64
)

// periodKey is a relay's key for one period.
type periodKey struct {
	private.Redacted
	period uint32
	seed   private.Key
	key    *onion.PrivateKey
}

// keyring holds the onion keys of a node and their file: version u8 | count u8 | count x (period u32 | seed 32)
// | CRC-32C u32. A key that is removed from the file cannot be recovered.
type keyring struct {
	path string
	save func(path string, data []byte) error // replaces the file

	mu      sync.Mutex
	keys    []periodKey // sorted by period
	current uint32      // the period of the last rotation
	changed chan struct{}
}

func periodOf(t time.Time) uint32 { return uint32(t.Unix() / directory.PeriodSeconds) }

// openKeyring reads the key file and generates any missing keys. fresh reports that there was no usable file. A
// damaged file is replaced, because the new keys soon reach the directory.
func openKeyring(dir string, now time.Time, log *slog.Logger) (k *keyring, fresh bool, err error) {
	k = &keyring{path: filepath.Join(dir, keyFile), save: safefile.Replace, changed: make(chan struct{}, 1)}
	b, err := os.ReadFile(k.path)
	if err == nil {
		k.keys, err = decodeKeys(b)
	}
	if errors.Is(err, fault.ErrNewer) {
		return nil, false, err
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("the onion keys are damaged and will be replaced", "file", k.path, "err", err)
	}
	// Nothing is erased here: the directory that says which keys are still in use may not be known yet.
	return k, err != nil, k.rotate(now, 0)
}

// CheckFormat refuses a router's directory whose keys a newer release wrote. It changes nothing. Errors:
// Invalid.
func CheckFormat(dir string) error {
	b, _ := os.ReadFile(filepath.Join(dir, keyFile)) // New reports damage
	if _, err := decodeKeys(b); errors.Is(err, fault.ErrNewer) {
		return err
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func decodeKeys(b []byte) ([]periodKey, error) {
	const op = "read onion keys"
	end := len(b) - 4
	isVersion1 := len(b) >= 2 && b[0] == 1 && len(b) == 2+int(b[1])*(4+onion.SeedSize)
	if isVersion1 {
		end = len(b) // version 1 has no checksum
	} else if end < 0 || binary.BigEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return nil, fault.New(fault.Corrupt, op, "%d bytes fail their checksum", len(b))
	}
	s := cryptobyte.String(b[:end])
	var version, n uint8
	if s.ReadUint8(&version) && version > keysVersion {
		return nil, fault.Newer(op, int(version), keysVersion)
	}
	if version != keysVersion && !isVersion1 {
		return nil, fault.New(fault.Corrupt, op, "version %d, want %d", version, keysVersion)
	}
	if !s.ReadUint8(&n) || n > maxKeys || len(s) != int(n)*(4+onion.SeedSize) {
		return nil, fault.New(fault.Corrupt, op, "%d keys in %d bytes", n, len(b))
	}
	keys := make([]periodKey, n)
	for i := range keys {
		k := &keys[i]
		s.ReadUint32(&k.period)
		var seed [onion.SeedSize]byte
		s.CopyBytes(seed[:])
		k.seed = private.KeyOf(seed)
		if i > 0 && k.period <= keys[i-1].period {
			return nil, fault.New(fault.Corrupt, op, "periods do not increase")
		}
		var err error
		if k.key, err = onion.ParsePrivate(k.seed); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// rotate generates the keys of the current and next periods, erases expired ones, and writes the file if
// anything changed. inUse is the newest period, not later than now, that the directory lists. Its key is kept,
// so that clients can still reach a node that cannot publish. Zero keeps every key.
func (k *keyring) rotate(now time.Time, inUse uint32) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	current := periodOf(now)
	oldest := periodOf(now.Add(-keyGrace))
	keys := slices.DeleteFunc(slices.Clone(k.keys), func(p periodKey) bool {
		return inUse != 0 && p.period < oldest && p.period < inUse
	})
	dirty := len(keys) != len(k.keys)
	if over := len(keys) - (maxKeys - keysAhead - 1); over > 0 {
		keys = keys[over:]
	}
	for p := current; p <= current+keysAhead; p++ {
		if slices.ContainsFunc(keys, func(q periodKey) bool { return q.period == p }) {
			continue
		}
		seed, _, err := onion.GenerateKey(rand.Reader)
		if err != nil {
			return err
		}
		key, err := onion.ParsePrivate(seed)
		if err != nil {
			return err
		}
		keys = append(keys, periodKey{period: p, seed: seed, key: key})
		dirty = true
	}
	if !dirty {
		if current != k.current { // the clock was corrected to a period that already has keys
			k.current = current
			k.notifyChanged()
		}
		return nil
	}
	slices.SortFunc(keys, func(a, b periodKey) int { return int(int64(a.period) - int64(b.period)) })
	b := []byte{keysVersion, byte(len(keys))}
	for _, p := range keys {
		b = binary.BigEndian.AppendUint32(b, p.period)
		seed := p.seed.Reveal()
		b = append(b, seed[:]...)
	}
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	err := k.save(k.path, b)
	if errors.Is(err, syscall.ENOSPC) && len(k.keys) > 0 {
		return nil // the published keys let users fetch and delete their mail, and the next call tries again
	}
	if err != nil {
		return fault.Wrap(fault.Internal, "write onion keys", err)
	}
	k.keys, k.current = keys, current
	k.notifyChanged()
	return nil
}

// notifyChanged signals that there are new keys to publish.
func (k *keyring) notifyChanged() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// published returns the keys that the directory should list: those of the current and next periods.
func (k *keyring) published(now time.Time) (out []directory.OnionKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	current := periodOf(now)
	for _, p := range k.keys {
		if p.period >= current && p.period <= current+keysAhead {
			out = append(out, directory.OnionKey{Period: p.period, Key: p.key.Public()})
		}
	}
	return out
}

// candidates returns the keys that a create packet received now may be sealed to, most likely first.
func (k *keyring) candidates(now time.Time, inUse uint32) (out []periodKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	add := func(period uint32) {
		for _, p := range k.keys {
			if p.period == period && !slices.ContainsFunc(out,
				func(q periodKey) bool { return q.period == period }) {
				out = append(out, p)
			}
		}
	}
	if inUse != 0 {
		add(inUse)
	}
	add(periodOf(now))
	add(periodOf(now.Add(-keyGrace)))
	add(periodOf(now.Add(clockSlack)))
	return out
}
