package statemachine

import (
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// FileLimits bounds the files that are stored from now on. The zero value enforces nothing.
type FileLimits struct {
	Days  uint16 // longest TTL of a file's chunks
	Bytes uint64 // largest file
}

// FileLimitsOf returns the limits that swarms enforce under a directory.
func FileLimitsOf(d *directory.Directory) FileLimits {
	if d.Protocol() < directory.FilesProtocol {
		return FileLimits{}
	}
	return FileLimits{Days: uint16(d.UploadDays()), Bytes: d.FileBytes()}
}

// sizeGrace is the time for which the former FileLimits.Bytes still applies after a lowering. Clients check the size
// when they queue a file, and perhaps against an outdated directory.
const sizeGrace = dayMS

// keyFormerSize is the row of TableState with the former FileLimits.Bytes and the end of its grace.
var keyFormerSize = []byte("former size")

func (l *FileLimits) read(s *cryptobyte.String) bool {
	return s.ReadUint16(&l.Days) && s.ReadUint64(&l.Bytes) && l.Days != 0
}

// largestFile returns the size limit that applies now.
func (v *View) largestFile() uint64 {
	if v.config.Files == (FileLimits{}) {
		return sealedfile.MaxSize
	}
	p := v.r.Get(TableState, keyFormerSize)
	if len(p) != 16 || unixms.Time(binary.BigEndian.Uint64(p[8:])) <= v.now {
		return v.config.Files.Bytes
	}
	return max(v.config.Files.Bytes, binary.BigEndian.Uint64(p))
}

// beginSizeGrace records the present size limit if next lowers it. A swarm that was upgraded or split off cannot
// know of a recent lowering, so it begins with a grace too.
func (m *Machine) beginSizeGrace(next *Config) {
	founding := m.config.Number == 0 && next.Slots != SlotSet{}
	lowered := m.config.Files == FileLimits{} || next.Files.Bytes < m.config.Files.Bytes
	if next.Files == (FileLimits{}) || founding || !lowered {
		return
	}
	row := binary.BigEndian.AppendUint64(nil, m.largestFile())
	m.tx.Put(TableState, keyFormerSize, binary.BigEndian.AppendUint64(row, uint64(m.now+sizeGrace)))
}

// limitedTTL returns the TTL that op gets. A longer one is shortened instead of refused, because a client may repeat
// the TTL that it chose under an earlier limit for ever.
func (v *View) limitedTTL(op envelope.Store) uint32 {
	days := int(v.config.Files.Days)
	if op.Namespace != envelope.Blobs || days == 0 {
		return op.TTL
	}
	if !shapeOf(op.Key, op.Body).IsChunk() {
		// Transfers of history last as long as mail, and group links for up to 30 days.
		days = max(days, int(v.config.MemoryDays)-directory.KeepMargin, directory.FormerFileDays)
	}
	return min(op.TTL, uint32(days)*24*3600)
}

// checkFileSize refuses a chunk that lies beyond the end of the largest file.
func (v *View) checkFileSize(op envelope.Store) *fault.Error {
	if op.Namespace != envelope.Blobs || v.config.Files == (FileLimits{}) ||
		!shapeOf(op.Key, op.Body).Exceeds(v.largestFile()) {
		return nil
	}
	return fault.New(fault.Invalid, "check store", "the file is larger than %d bytes, the limit of this cluster",
		v.config.Files.Bytes)
}

func shapeOf(key [envelope.KeySize]byte, body []byte) sealedfile.Shape {
	return sealedfile.Shape{Key: key, Length: len(body)}
}
