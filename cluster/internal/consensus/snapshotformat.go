package consensus

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// verifySnapshot checks the digest of the first n bytes of f. read, if not nil, is called with the size of
// each read, and its error is returned.
func verifySnapshot(f *os.File, n int64, read func(bytes int) error) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, meteredReader{f, read}, n); err != nil {
		return err
	}
	digest, err := io.ReadAll(io.LimitReader(f, sha256.Size+1))
	if err != nil {
		return err
	}
	if !bytes.Equal(digest, sum.Sum(nil)) {
		return fault.New(fault.Corrupt, "", "digest does not match")
	}
	return nil
}

// encodeSnapshotHeader returns magic | version u8 | bytes[u24] of { raft version u8 | index u64 | term u64 |
// configuration index u64 | count u16 | count times (suffrage u8 | bytes[u8] server ID) }.
func encodeSnapshotHeader(version uint8, m *raft.SnapshotMeta) ([]byte, error) {
	b := cryptobyte.NewBuilder(nil)
	b.AddBytes([]byte(snapshotMagic))
	b.AddUint8(version)
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) {
		b.AddUint8(uint8(m.Version))
		b.AddUint64(m.Index)
		b.AddUint64(m.Term)
		b.AddUint64(m.ConfigurationIndex)
		b.AddUint16(uint16(len(m.Configuration.Servers)))
		for _, s := range m.Configuration.Servers {
			b.AddUint8(uint8(s.Suffrage))
			b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(s.ID)) })
		}
	})
	return b.Bytes()
}

// header is what a snapshot's file says of it.
type header struct {
	*raft.SnapshotMeta
	kept *keptState // nil: the state follows in the file
}

// readSnapshotHeader reads a header and fills in the size of the state. It verifies the file of a kept snapshot.
func readSnapshotHeader(f *os.File) (*header, error) {
	var fixed [len(snapshotMagic) + 4]byte
	if _, err := io.ReadFull(f, fixed[:]); err != nil {
		return nil, err
	}
	rest, ok := bytes.CutPrefix(fixed[:], []byte(snapshotMagic))
	if !ok {
		return nil, fault.New(fault.Corrupt, "", "is not a snapshot")
	}
	if info, err := f.Stat(); err == nil && rest[0] > keptVersion &&
		verifySnapshot(f, info.Size()-sha256.Size, nil) == nil { // the version is not a flipped bit
		return nil, fault.Newer("read snapshot "+filepath.Base(f.Name()), int(rest[0]), keptVersion)
	}
	if rest[0] != copyVersion && rest[0] != keptVersion {
		return nil, fault.New(fault.Corrupt, "", "version %d, want %d or %d", rest[0], copyVersion, keptVersion)
	}
	n := int(rest[1])<<16 | int(rest[2])<<8 | int(rest[3])
	if n > maxSnapshotHeader {
		return nil, fault.New(fault.Corrupt, "", "header of %d bytes, limit is %d", n, maxSnapshotHeader)
	}
	encoded := make([]byte, n)
	if _, err := io.ReadFull(f, encoded); err != nil {
		return nil, err
	}
	meta, err := decodeSnapshotHeader(encoded)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	meta.Size = info.Size() - int64(len(fixed)+n+sha256.Size)
	if meta.Size < 0 {
		return nil, fault.New(fault.Corrupt, "", "ends before its digest")
	}
	if rest[0] == copyVersion {
		return &header{SnapshotMeta: meta}, nil
	}
	if meta.Size > maxSnapshotHeader {
		return nil, fault.New(fault.Corrupt, "", "reference of %d bytes, limit is %d", meta.Size, maxSnapshotHeader)
	}
	encoded = make([]byte, meta.Size)
	if _, err := io.ReadFull(f, encoded); err != nil {
		return nil, err
	}
	if err := verifySnapshot(f, info.Size()-sha256.Size, nil); err != nil {
		return nil, err
	}
	kept, err := decodeKeptState(encoded)
	if err != nil {
		return nil, err
	}
	meta.Size = int64(snapshotPrefix + kept.Size)
	return &header{meta, kept}, nil
}

// keptState takes the place of the state in the file of a kept snapshot.
type keptState struct {
	Kept   // with no name if the snapshot has no state
	prefix [snapshotPrefix]byte
	digest [sha256.Size]byte // of prefix and state; zero if it was not computed
}

// encodeKeptSnapshot returns the file of a kept snapshot: header | prefix | size u64 | bytes u64 | checksum u64 |
// digest | bytes[u8] name | SHA-256 of all that.
func encodeKeptSnapshot(m *raft.SnapshotMeta, k *keptState) ([]byte, error) {
	head, err := encodeSnapshotHeader(keptVersion, m)
	if err != nil {
		return nil, err
	}
	b := cryptobyte.NewBuilder(head)
	b.AddBytes(k.prefix[:])
	b.AddUint64(k.Size)
	b.AddUint64(k.Bytes)
	b.AddUint64(k.Checksum)
	b.AddBytes(k.digest[:])
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(k.Name)) })
	file, err := b.Bytes()
	sum := sha256.Sum256(file)
	return append(file, sum[:]...), err
}

func decodeKeptState(b []byte) (*keptState, error) {
	s, k := cryptobyte.String(b), new(keptState)
	var name cryptobyte.String
	if !s.CopyBytes(k.prefix[:]) || !s.ReadUint64(&k.Size) || !s.ReadUint64(&k.Bytes) || !s.ReadUint64(&k.Checksum) ||
		!s.CopyBytes(k.digest[:]) || !s.ReadUint8LengthPrefixed(&name) || !s.Empty() {
		return nil, fault.New(fault.Corrupt, "decode snapshot", "its reference to the state is malformed")
	}
	k.Name = string(name)
	return k, nil
}

func decodeSnapshotHeader(header []byte) (*raft.SnapshotMeta, error) {
	corrupt := func(what string) error {
		return fault.New(fault.Corrupt, "decode snapshot header", "%s",
			what)
	}
	s := cryptobyte.String(header)
	var m raft.SnapshotMeta
	var version uint8
	var count uint16
	if !s.ReadUint8(&version) || !s.ReadUint64(&m.Index) || !s.ReadUint64(&m.Term) ||
		!s.ReadUint64(&m.ConfigurationIndex) || !s.ReadUint16(&count) {
		return nil, corrupt("ends within its fixed fields")
	}
	if version > raft.SnapshotVersionMax {
		return nil, corrupt(fmt.Sprintf("raft version %d, want at most %d", version, raft.SnapshotVersionMax))
	}
	m.Version = raft.SnapshotVersion(version)
	for range count {
		var suffrage uint8
		var text cryptobyte.String
		if !s.ReadUint8(&suffrage) || !s.ReadUint8LengthPrefixed(&text) {
			return nil, corrupt("ends within a server")
		}
		if suffrage > uint8(raft.Nonvoter) {
			return nil, corrupt(fmt.Sprintf("suffrage %d", suffrage))
		}
		id, err := ParseServerID(string(text))
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, "decode snapshot header", err)
		}
		m.Configuration.Servers = append(m.Configuration.Servers, raft.Server{
			Suffrage: raft.ServerSuffrage(suffrage),
			ID:       raft.ServerID(id.String()), Address: raft.ServerAddress(id.String()),
		})
	}
	if !s.Empty() {
		return nil, corrupt("has bytes after its end")
	}
	return &m, nil
}
