package mailstore

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// A stream is magic | version u8 | index u64 | term u64, then rows table u8 | key [u16] | value [u24] in order of
// table and key, then 0 | number of rows u64 | SHA-256 of all that came before. A snapshot travels as a stream, and
// an outline begins with one.
const (
	maxKey   = 128
	maxValue = envelope.MaxBody + 4096

	rowOverhead  = 1 + 2 + 3
	streamBuffer = 64 << 10
)

// format is a kind of stream.
type format struct {
	magic    string
	version  byte
	maxValue int
}

// snapshotFormat has the rows' values. Version 1 is read too: see statemachine.UpgradeRow.
var snapshotFormat = format{"starling/snapshot", 2, maxValue}

// emptySize returns the size of a stream without rows.
func (f format) emptySize() uint64 { return uint64(len(f.magic)) + 1 + 2*8 + 1 + 8 + sha256.Size }

// streamWriter writes a stream. The first error is sticky.
type streamWriter struct {
	w     io.Writer
	sum   hash.Hash
	count uint64
	err   error
}

// newWriter writes the header of a stream. It makes small writes, so w should be buffered.
func (f format) newWriter(w io.Writer, index, term uint64) *streamWriter {
	o := &streamWriter{w: w, sum: sha256.New()}
	o.write([]byte(f.magic), []byte{f.version}, u64(index), u64(term))
	return o
}

func (o *streamWriter) write(parts ...[]byte) {
	for _, p := range parts {
		if o.err == nil {
			o.sum.Write(p)
			_, o.err = o.w.Write(p)
		}
	}
}

func (o *streamWriter) row(t statemachine.Table, key, value []byte) error {
	o.count++
	o.write([]byte{byte(t), byte(len(key) >> 8), byte(len(key))}, key,
		[]byte{byte(len(value) >> 16), byte(len(value) >> 8), byte(len(value))}, value)
	return o.err
}

// end writes the end of the stream.
func (o *streamWriter) end() error {
	o.write([]byte{0}, u64(o.count))
	o.write(o.sum.Sum(nil))
	return o.err
}

// rowFunc receives a row. Its arguments are valid only during the call.
type rowFunc func(t statemachine.Table, key, value []byte) error

// eachRow calls row with the stored form of each row of the tables before end, in the order of a stream.
func eachRow(tx *bbolt.Tx, end statemachine.Table, row rowFunc) error {
	for t := statemachine.Table(1); t < end; t++ {
		b := tx.Bucket(bucketOf(t))
		if b == nil {
			return fault.New(fault.Corrupt, "snapshot mailbox store", "table %d is missing", t)
		}
		if err := b.ForEach(func(key, stored []byte) error { return row(t, key, stored) }); err != nil {
			return err
		}
	}
	return nil
}

// writeTables writes the tables before end as a stream. value checks a stored row and returns its value.
func (f format) writeTables(w io.Writer, tx *bbolt.Tx, at position, end statemachine.Table,
	value func(t statemachine.Table, key, stored []byte) ([]byte, error)) error {
	buffered := bufio.NewWriterSize(w, streamBuffer)
	out := f.newWriter(buffered, at.index, at.term)
	err := eachRow(tx, end, func(t statemachine.Table, key, stored []byte) error {
		v, err := value(t, key, stored)
		if err != nil {
			return err
		}
		return out.row(t, key, v)
	})
	if err != nil {
		return err
	}
	if err := out.end(); err != nil {
		return err
	}
	return buffered.Flush()
}

func u64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

// streamReader reads a stream.
type streamReader struct {
	format      format // with the version of this stream
	index, term uint64

	r     *bufio.Reader
	sum   hash.Hash
	table byte
	key   []byte
	count uint64
}

func damagedStream(format string, args ...any) error {
	return fault.New(fault.Corrupt, "read snapshot", format, args...)
}

func (i *streamReader) read(n int) ([]byte, error) {
	b := make([]byte, n, n+crc32Size) // the caller may append a checksum
	if _, err := io.ReadFull(i.r, b); err != nil {
		return nil, &fault.Error{Kind: fault.Corrupt, Op: "restore mailbox store",
			Detail: "the snapshot ends early", Cause: err}
	}
	i.sum.Write(b)
	return b, nil
}

// newReader reads the header of a stream. Errors: Corrupt, Invalid (ErrNewer).
func (f format) newReader(r io.Reader) (*streamReader, error) {
	i := &streamReader{format: f, r: bufio.NewReaderSize(r, streamBuffer), sum: sha256.New()}
	p, err := i.read(len(f.magic) + 1 + 16)
	if err != nil {
		return nil, err
	}
	p, ok := bytes.CutPrefix(p, []byte(f.magic))
	if !ok {
		return nil, damagedStream("is not a mailbox snapshot")
	}
	if p[0] == 0 || p[0] > f.version {
		return nil, fault.Newer("restore mailbox store", int(p[0]), int(f.version))
	}
	i.format.version, i.index, i.term = p[0], binary.BigEndian.Uint64(p[1:]), binary.BigEndian.Uint64(p[9:])
	return i, nil
}

// row returns the next row, or table 0 at the end of the stream after verifying its checksum.
func (i *streamReader) row() (t statemachine.Table, key, value []byte, err error) {
	p, err := i.read(1)
	if err != nil {
		return 0, nil, nil, err
	}
	if p[0] == 0 {
		return 0, nil, nil, i.end()
	}
	if p[0] >= statemachine.TableCount || p[0] < i.table {
		return 0, nil, nil, damagedStream("table %d is unknown or out of order", p[0])
	}
	if p[0] > i.table {
		i.table, i.key = p[0], nil
	}
	if p, err = i.read(2); err != nil {
		return 0, nil, nil, err
	}
	n := int(binary.BigEndian.Uint16(p))
	if n == 0 || n > maxKey {
		return 0, nil, nil, damagedStream("key of %d bytes, want 1 to %d", n, maxKey)
	}
	if key, err = i.read(n); err != nil {
		return 0, nil, nil, err
	}
	if bytes.Compare(key, i.key) <= 0 {
		return 0, nil, nil, damagedStream("key %x is out of order", key)
	}
	i.key = key
	if p, err = i.read(3); err != nil {
		return 0, nil, nil, err
	}
	if n = int(p[0])<<16 | int(p[1])<<8 | int(p[2]); n > i.format.maxValue {
		return 0, nil, nil, damagedStream("row of %d bytes, want at most %d", n, i.format.maxValue)
	}
	if value, err = i.read(n); err != nil {
		return 0, nil, nil, err
	}
	i.count++
	return statemachine.Table(i.table), key, value, nil
}

// each calls row with each remaining row.
func (i *streamReader) each(row rowFunc) error {
	for {
		t, key, value, err := i.row()
		if err != nil || t == 0 {
			return err
		}
		if err := row(t, key, value); err != nil {
			return err
		}
	}
}

func (i *streamReader) end() error {
	p, err := i.read(8)
	if err != nil {
		return err
	}
	if n := binary.BigEndian.Uint64(p); n != i.count {
		return damagedStream("has %d rows, want %d", i.count, n)
	}
	want := i.sum.Sum(nil)
	got, err := i.read(len(want))
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return damagedStream("the snapshot fails its checksum")
	}
	if _, err := i.r.ReadByte(); err != io.EOF {
		return damagedStream("has data after its end")
	}
	return nil
}
