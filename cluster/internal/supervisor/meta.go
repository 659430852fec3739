package supervisor

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A replica that has lost its data must not bootstrap its group again or vote under its old name: either
// would lose acknowledged writes. A missing directory cannot record its own loss, so a separate file lists
// all of the node's replicas. Layout: docs/internals/formats/storage.md, section 8.

const (
	MetaFile        = "replicas.bin"
	metaFileVersion = 1
)

// Record is the metadata of one replica.
type Record struct {
	Group ident.SwarmID
	Times uint16 // how often the replica was rebuilt; determines its name
	Wrote bool   // it has a log under its current name, which may hold votes
	Voter bool   // it has been a voter, so its data is worth keeping
}

// Rebuilding reports whether the replica replaces an earlier one and has not caught up yet.
func (k Record) Rebuilding() bool { return k.Times > 0 && !k.Voter }

// Meta is the file of Records. It is safe for concurrent use.
type Meta struct {
	path string
	disk *disk.Disk // reserves space for the file; may be nil

	mu     sync.Mutex
	list   []Record // sorted by group
	lost   bool     // records were lost, so a replica without one may have existed
	unsure bool     // lost is not known yet; see DetectDataLoss

	damaged []byte // the file's contents if they did not parse; write keeps a copy
}

// Claim marks dir as a data directory without replicas. Set ran if the node has had replicas before;
// otherwise it asks its peers. Call Claim before writing anything else to dir, because a used directory
// without metadata counts as having lost it. Errors: Internal.
func Claim(dir string, ran bool) error {
	m := Meta{path: filepath.Join(dir, MetaFile), lost: ran, unsure: !ran}
	if _, err := os.Stat(m.path); err == nil {
		return nil
	}
	return m.write()
}

// OpenMeta reads the metadata in dir. An empty or missing directory has no records.
func OpenMeta(dir string) (*Meta, error) {
	m := &Meta{path: filepath.Join(dir, MetaFile)}
	b, err := os.ReadFile(m.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		m.lost = used(dir)
		return m, nil
	case err != nil:
		return nil, fault.Wrap(fault.Internal, "read replica metadata", err)
	}
	if err := m.decode(b); errors.Is(err, fault.ErrNewer) {
		return nil, err
	} else if err != nil {
		m.damaged = b
		m.list, m.lost, m.unsure = nil, true, false
	}
	return m, nil
}

// used reports whether a node has run on dir.
func used(dir string) bool {
	for _, name := range []string{"node.json", "directory.bin", "directory", "swarms"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return true
		}
	}
	return false
}

// Get returns the record of a group. ok is false if the node has never had a replica of it.
func (m *Meta) Get(group ident.SwarmID) (_ Record, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i, found := m.find(group); found {
		return m.list[i], true
	}
	return Record{Group: group}, false
}

func (m *Meta) find(group ident.SwarmID) (int, bool) {
	return slices.BinarySearchFunc(m.list, group,
		func(a Record, g ident.SwarmID) int { return cmp.Compare(a.Group, g) })
}

// Put stores a record durably.
func (m *Meta) Put(k Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.list
	m.list = slices.Clone(old)
	if i, found := m.find(k.Group); found {
		if m.list[i] == k {
			return nil
		}
		m.list[i] = k
	} else {
		m.list = slices.Insert(m.list, i, k)
	}
	if err := m.write(); err != nil {
		m.list = old
		return err
	}
	return nil
}

// records returns all records.
func (m *Meta) records() []Record {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.list)
}

// forget marks all records as lost.
func (m *Meta) forget() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list, m.lost, m.unsure = nil, true, false
	return m.write()
}

// lossState returns whether records were lost, and whether that is still unknown.
func (m *Meta) lossState() (lost, unsure bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lost, m.unsure
}

// Lost reports whether the node is known to have lost its records at some time.
func (m *Meta) Lost() bool {
	lost, _ := m.lossState()
	return lost
}

// SetLost records whether the node had replicas before its data directory was created.
func (m *Meta) SetLost(lost bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lost, m.unsure = m.lost || lost, false
	return m.write()
}

func (m *Meta) write() error {
	if m.damaged != nil && safefile.Replace(m.path+".damaged", m.damaged) == nil {
		m.damaged = nil
	}
	err := m.disk.Create(func() error { return safefile.Replace(m.path, m.encode()) })
	if err != nil {
		return fault.Wrap(fault.Internal, "write replica metadata", err)
	}
	return nil
}

// Rebuilt returns the rebuild counts for the node's directory entry.
func (m *Meta) Rebuilt() (out []directory.Rebuilt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range m.list {
		if k.Times > 0 {
			out = append(out, directory.Rebuilt{Group: k.Group, Times: k.Times})
		}
	}
	return out
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func flag(set bool, bit uint8) uint8 {
	if set {
		return bit
	}
	return 0
}

func (m *Meta) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(metaFileVersion)
	b.AddUint8(flag(m.lost, 1) | flag(m.unsure, 2))
	b.AddUint16(uint16(len(m.list)))
	for _, k := range m.list {
		b.AddUint32(uint32(k.Group))
		b.AddUint16(k.Times)
		b.AddUint8(flag(k.Wrote, 1) | flag(k.Voter, 2))
	}
	p := b.BytesOrPanic()
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

func (m *Meta) decode(p []byte) error {
	damaged := fault.New(fault.Corrupt, "read replica metadata", "the file is damaged")
	if len(p) < 4 || crc32.Checksum(p[:len(p)-4], castagnoli) != binary.BigEndian.Uint32(p[len(p)-4:]) {
		return damaged
	}
	s := cryptobyte.String(p[:len(p)-4])
	var version, flags uint8
	var count uint16
	if s.ReadUint8(&version) && version > metaFileVersion {
		return fault.Newer("read "+m.path, int(version), metaFileVersion)
	}
	if version != metaFileVersion || !s.ReadUint8(&flags) || flags > 3 ||
		!s.ReadUint16(&count) {
		return damaged
	}
	m.list, m.lost, m.unsure = nil, flags&1 != 0, flags&2 != 0
	for i := range int(count) {
		var k Record
		if !s.ReadUint32((*uint32)(&k.Group)) || !s.ReadUint16(&k.Times) || !s.ReadUint8(&flags) ||
			flags > 3 ||
			i > 0 && m.list[i-1].Group >= k.Group {
			return damaged
		}
		k.Wrote, k.Voter = flags&1 != 0, flags&2 != 0
		m.list = append(m.list, k)
	}
	if !s.Empty() {
		return damaged
	}
	return nil
}

// CreateMeta writes metadata without replicas to dir. Errors: Internal.
func CreateMeta(dir string) (*Meta, error) {
	m := &Meta{path: filepath.Join(dir, MetaFile)}
	return m, m.write()
}
