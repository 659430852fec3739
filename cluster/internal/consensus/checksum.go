package consensus

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// Every entry on disk has a checksum in Raft's otherwise unused Extensions field: version u8 | index of the
// first entry of its write u64 | CRC-32C u32 of both, index, term, type and data. Each read verifies it, so
// that no damaged entry is applied or replicated.
const (
	checksumVersion = 1
	checksumSize    = 1 + 8 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// addChecksum returns a copy of an entry with its checksum. first is the first entry of the same write.
func addChecksum(l *raft.Log, first uint64) *raft.Log {
	sealed := *l
	sealed.Extensions = appendChecksum(l, first)
	return &sealed
}

func appendChecksum(l *raft.Log, first uint64) []byte {
	b := make([]byte, 0, checksumSize+17)
	b = binary.BigEndian.AppendUint64(append(b, checksumVersion), first)
	head := binary.BigEndian.AppendUint64(b, l.Index)
	head = append(binary.BigEndian.AppendUint64(head, l.Term), uint8(l.Type))
	sum := crc32.Update(checksum(head), castagnoli, l.Data)
	return binary.BigEndian.AppendUint32(b, sum)
}

// verifyChecksum verifies and removes an entry's checksum. It returns the first entry of the same write.
// Errors: Corrupt.
func verifyChecksum(l *raft.Log) (first uint64, err error) {
	if len(l.Extensions) != checksumSize || l.Extensions[0] != checksumVersion {
		return 0, fault.New(fault.Corrupt, fmt.Sprintf("read entry %d", l.Index), "it has no checksum")
	}
	first = binary.BigEndian.Uint64(l.Extensions[1:9])
	if string(appendChecksum(l, first)) != string(l.Extensions) {
		return 0, fault.New(fault.Corrupt, fmt.Sprintf("read entry %d", l.Index), "its checksum is wrong")
	}
	l.Extensions = nil
	return first, nil
}
