package mailstore

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
)

// Each segment has a file with its parity: the exclusive or of all its stripes. That restores any one damaged block,
// at 0.05 % of the space. A parity covers a prefix of its segment, and stays true as the segment grows. It is therefore
// never synced: one that is short, damaged or missing is computed again from the segment.
//
//	parity = bytes covered u32 | stripe | CRC-32C
const (
	parityDir  = "parity"
	blockSize  = 4 << 10
	stripeSize = 2 * blockSize // so that the damage need not be aligned
)

// parity is an io.Writer that takes a segment from its beginning.
type parity struct {
	size   uint32
	stripe [stripeSize]byte
}

func (p *parity) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		into := p.stripe[p.size%stripeSize:]
		n := subtle.XORBytes(into, into, rest)
		rest = rest[n:]
		p.size += uint32(n)
	}
	return len(b), nil
}

func (s *segments) parityPath(id uint32) string {
	return filepath.Join(filepath.Dir(s.dir), parityDir, fmt.Sprintf("%010d.par", id))
}

// loadParity returns the saved parity of a segment, or one that covers nothing.
func (s *segments) loadParity(id uint32) *parity {
	p := new(parity)
	f, err := os.Open(s.parityPath(id))
	if s.counted(err) != nil {
		return p
	}
	defer f.Close()
	b := make([]byte, 4+stripeSize+crc32Size)
	if _, err := io.ReadFull(f, b); s.counted(err) != nil {
		return p
	}
	if _, err := verifyChecksum(metaTable, appendU32(nil, id), b); err != nil {
		return p
	}
	p.size = binary.BigEndian.Uint32(b)
	copy(p.stripe[:], b[4:])
	return p
}

// saveParity saves a parity whose bytes are on disk. If that fails, the next Check tries again.
func (s *segments) saveParity(id uint32, p *parity) {
	path := s.parityPath(id)
	_ = os.Mkdir(filepath.Dir(path), 0o700)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.Write(appendChecksum(metaTable, appendU32(nil, id), append(appendU32(nil, p.size), p.stripe[:]...)))
}

// extendParity makes p cover at least size bytes of a segment.
func (s *segments) extendParity(id uint32, p *parity, size uint32) error {
	if p.size >= size {
		return nil
	}
	f, err := s.open(id, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	missing := int64(size - p.size)
	_, err = io.CopyN(p, io.NewSectionReader(f, int64(p.size), missing), missing)
	return s.counted(err)
}

// completeParity makes the saved parity cover size bytes of a segment, if these can be read.
func (s *segments) completeParity(id, size uint32) {
	if p := s.loadParity(id); p.size < size && s.extendParity(id, p, size) == nil {
		s.saveParity(id, p)
	}
}

// renewParity saves the parity of a segment whose live records are intact. It reports whether the saved one
// contradicted the segment, as it does after damage to a deleted record.
func (s *segments) renewParity(id, size uint32) (differed bool) {
	saved, p := s.loadParity(id), new(parity)
	if s.extendParity(id, p, saved.size) == nil {
		differed = *p != *saved
	}
	if s.extendParity(id, p, size) == nil && *p != *saved {
		s.saveParity(id, p)
	}
	return differed
}

// syndrome has the bits in which a segment differs from its parity.
type syndrome [stripeSize]byte

// syndrome returns zeros if the segment or its parity cannot be read.
func (s *segments) syndrome(id uint32) *syndrome {
	saved, found, out := s.loadParity(id), new(parity), new(syndrome)
	if s.extendParity(id, found, saved.size) == nil {
		subtle.XORBytes(out[:], saved.stripe[:], found.stripe[:])
	}
	return out
}

// corrections yields the bytes that a damaged record at an offset had, for each place where the damage can be.
func (y *syndrome) corrections(damaged []byte, offset uint32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		phase := int(offset % stripeSize)
		for start := -phase%blockSize - blockSize; start < len(damaged); start += blockSize {
			b := bytes.Clone(damaged)
			for i := max(start, 0); i < min(start+stripeSize, len(b)); i++ {
				b[i] ^= y[(phase+i)%stripeSize]
			}
			if !yield(b) {
				return
			}
		}
	}
}
