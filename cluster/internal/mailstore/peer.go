package mailstore

import (
	"bytes"
	"context"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// Peer is the store of another replica. Nothing that it returns is trusted.
type Peer interface {
	// Records calls Store.Records there.
	Records(ctx context.Context, references [][]byte, headers bool, row func([]byte) error) error
	// Outline calls Store.ReadOutline there.
	Outline(ctx context.Context, name string, offset uint64, to io.Writer) error
}

// MaxReferences is the most records that one request names.
const MaxReferences = 4096

// request asks a peer for records, and calls got with each that it has.
func request(ctx context.Context, from Peer, records []*record, headers bool, got func(*record, []byte) error) error {
	if len(records) == 0 {
		return nil
	}
	references := make([][]byte, len(records))
	for i, r := range records {
		references[i] = r.reference()
	}
	return from.Records(ctx, references, headers, func(row []byte) error {
		if len(records) == 0 {
			return fault.New(fault.Invalid, "fetch records", "got more than the %d that were requested", len(references))
		}
		r := records[0]
		records = records[1:]
		if len(row) == 0 {
			return nil
		}
		return got(r, row)
	})
}

// Records calls row once for each reference, in order: with the row and its checksum, with only its header if headers
// is set, or with nil if this store has no intact copy. A reference is a key of TableMail and any replica's pointer.
//
// It reads only the disk and never waits for an entry to be applied, because that may be waiting for the caller.
//
// Errors: Invalid, Unavailable, and those of row.
func (s *Store) Records(references [][]byte, headers bool, row func([]byte) error) error {
	defer s.segments.pin()()
	return serveRecords(&s.segments, s, references, headers, row)
}

// KeptRecords is Store.Records for the outlines of the store in dir, which may be closed, damaged or under repair.
func KeptRecords(dir string, references [][]byte, headers bool, row func([]byte) error) error {
	return serveRecords(&segments{dir: filepath.Join(dir, segmentsDir)}, closedStore(dir), references, headers, row)
}

// locator finds another replica's records in a store.
type locator interface {
	locate([]*record) (map[*record]pointer, error)
	suspect(segments ...uint32)
}

// closedStore is the locator of a store's directory.
type closedStore string

func (closedStore) suspect(...uint32) {}

func (dir closedStore) locate(records []*record) (map[*record]pointer, error) {
	outlines := openKnown(string(dir))
	defer outlines.close()
	places := make(map[*record]pointer)
	for _, r := range slices.SortedFunc(slices.Values(records), func(a, b *record) int { return bytes.Compare(a.key, b.key) }) {
		if at, _, ok := outlines.find(r); ok {
			places[r] = at
		}
	}
	return places, nil
}

func serveRecords(in *segments, s locator, references [][]byte, headers bool, row func([]byte) error) error {
	const op = "read records"
	if len(references) > MaxReferences {
		return fault.New(fault.Invalid, op, "got %d references, want at most %d", len(references), MaxReferences)
	}
	records := make([]*record, len(references))
	for i, b := range references {
		split := max(len(b)-pointerSize, 0)
		at, ok := pointerIn(statemachine.TableMail, b[:split], b[split:])
		if !ok || split > maxKey {
			return fault.New(fault.Invalid, op, "reference %d is malformed", i)
		}
		records[i] = &record{key: b[:split], stored: b[split:], at: at}
	}
	files := resolver{segments: in}
	defer files.close()
	read := func(r *record, at pointer) []byte {
		if b, _ := files.read(at); r.isIntact(b) {
			return b[len(r.head()):]
		}
		return nil
	}
	var places map[*record]pointer
	for i, r := range records {
		found := read(r, r.at) // a replica that catches up has this store's own pointers
		if found == nil && places == nil {
			var err error
			if places, err = s.locate(records[i:]); err != nil {
				return fault.New(fault.Unavailable, op, "the store is closed or damaged")
			}
		}
		if at, ok := places[r]; ok && found == nil {
			if found = read(r, at); found == nil {
				s.suspect(at.segment)
			}
		}
		if headers {
			found = bytes.Clone(found[:min(len(found), statemachine.MailHeader)])
		}
		if err := row(found); err != nil {
			return err
		}
	}
	return nil
}

// locate returns where the tree or an outline has another replica's records.
func (s *Store) locate(records []*record) (map[*record]pointer, error) {
	places := make(map[*record]pointer)
	var missing []*record
	err := guard("read mailbox store", func() error {
		return s.database().view(func(tx *bbolt.Tx) error {
			b := tx.Bucket(bucketOf(statemachine.TableMail))
			for _, r := range records {
				if at, ok := r.sameRow(b.Get(r.key)); ok {
					places[r] = at
				} else {
					missing = append(missing, r)
				}
			}
			return nil
		})
	})
	if err != nil || len(missing) == 0 {
		return places, err
	}
	kept, err := closedStore(s.dir).locate(missing)
	maps.Copy(places, kept)
	return places, err
}

// ReadOutline writes the stream of a kept snapshot's outline from an offset on. Errors: Corrupt (damaged or missing),
// Internal, and those of to.
func (s *Store) ReadOutline(name string, offset uint64, to io.Writer) error {
	in, err := openOutline(s.dir, name)
	if err != nil {
		return err
	}
	defer in.close()
	offset = min(offset, in.Bytes)
	_, err = io.Copy(to, io.NewSectionReader(in.file, int64(offset), int64(in.Bytes-offset)))
	return err
}
