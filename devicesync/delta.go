package devicesync

import (
	"bytes"
	"cmp"
	"compress/flate"
	"io"
	"maps"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// First bytes of the encodings.
const (
	versionDelta    = 1
	versionSnapshot = 2
	versionManifest = 3
	versionRow      = 4
	versionPacked   = 5
)

// maxPacked bounds the entries of one packed part of a snapshot, in bytes.
const maxPacked = 4 * MaxDelta

// maxAheadMS is how far a device's timestamp may be ahead of the time at which the node stored it.
const maxAheadMS = 10 * 60_000

// tombLifeMS is the lifetime of a tombstone. Where devices may be offline for longer, the caller of
// Collect passes an earlier time.
const tombLifeMS = 45 * 86_400_000

func encodeEntries(version uint8, entries []entry) []byte {
	var b cryptobyte.Builder
	b.AddUint8(version)
	b.AddUint16(uint16(len(entries)))
	for i := range entries {
		entries[i].add(&b)
	}
	return b.BytesOrPanic()
}

func decodeEntries(op string, version uint8, p []byte) ([]entry, error) {
	if len(p) > MaxDelta {
		return nil, fault.New(fault.Corrupt, op, "has %d bytes, want at most %d", len(p), MaxDelta)
	}
	return readEntries(op, version, p)
}

func readEntries(op string, version uint8, p []byte) ([]entry, error) {
	bad := fault.New(fault.Corrupt, op, "malformed")
	s := cryptobyte.String(bytes.Clone(p)) // values alias it
	var got uint8
	var n uint16
	if !s.ReadUint8(&got) || got != version {
		return nil, fault.New(fault.Corrupt, op, "version %d, want %d", got, version)
	}
	if !s.ReadUint16(&n) || int(n)*minEntry > len(s) {
		return nil, bad
	}
	out := make([]entry, n)
	for i := range out {
		if i > 0 {
			out[i].key.subject = out[i-1].key.subject // usually the same, which saves read an allocation
		}
		if !out[i].read(&s) || i > 0 && out[i-1].key.compare(out[i].key) >= 0 {
			return nil, bad
		}
	}
	if !s.Empty() {
		return nil, bad
	}
	return out, nil
}

// minEntry is the size of the smallest entry: an unknown shape with an empty subject and an empty value.
const minEntry = 7

func sortKeys(keys []subjectKey) []subjectKey {
	slices.SortFunc(keys, func(a, b subjectKey) int {
		return cmp.Or(cmp.Compare(a.doc, b.doc), strings.Compare(a.name, b.name))
	})
	return keys
}

// Delta encodes dirty changes, at most MaxDelta bytes of them (call again after Acked for the rest); nil if
// there are none. Keep the bytes for retries: a later Delta may hold more.
func (r *Replica) Delta() []byte {
	if r.dirty == 0 {
		return nil
	}
	var out []entry
	size := 3
	var keys []subjectKey
	for k, s := range r.subjects {
		if len(s.dirty) > 0 {
			keys = append(keys, k)
		}
	}
	for _, k := range sortKeys(keys) {
		for _, e := range r.subjects[k].dirty {
			if size += e.size(); size > MaxDelta {
				return encodeEntries(versionDelta, out)
			}
			out = append(out, e)
		}
	}
	return encodeEntries(versionDelta, out)
}

// Acked marks the changes of an own delta as stored at storedAt. Changes made since stay dirty. Errors:
// Corrupt.
func (r *Replica) Acked(delta []byte, storedAt unixms.Time) error {
	entries, err := decodeEntries("settle delta", versionDelta, delta)
	if err != nil {
		return err
	}
	for i := range entries {
		e := entries[i]
		k := subjectKey{e.key.field.Doc, e.key.subject}
		s := r.subject(k)
		if j, ok := find(s.dirty, e.key); ok && s.dirty[j].within(&e) {
			s.dirty = slices.Delete(s.dirty, j, j+1)
			r.dirty--
			r.changed[k] = struct{}{}
		}
	}
	r.merge(entries, storedAt+maxAheadMS)
	if r.dirty == 0 {
		r.ahead = Clock{}
	}
	return nil
}

// Touched is a subject that a merge changed.
type Touched struct {
	Doc     Doc
	Subject string
	Removed bool // another device removed it; later local changes may remain
}

// MergeDelta merges a delta from any device of the account, which the node stored at storedAt. Errors:
// Corrupt.
func (r *Replica) MergeDelta(delta []byte, storedAt unixms.Time) ([]Touched, error) {
	entries, err := decodeEntries("merge delta", versionDelta, delta)
	if err != nil {
		return nil, err
	}
	return r.merge(entries, storedAt+maxAheadMS), nil
}

// lower caps the clocks and times of entries at limit. Capped clocks get their rank as their count, which
// preserves their order, so that a device's last change still wins.
func lower(entries []entry, limit unixms.Time) {
	var late []*entry
	for i := range entries {
		switch e := &entries[i]; {
		case e.key.field.Shape == Highest:
			e.number = e.key.field.by(limit, e.number)
		case (e.key.field.Shape == tombstone || e.key.field.Shape == Latest) && e.clock.Wall > limit:
			late = append(late, e)
		}
	}
	slices.SortStableFunc(late, func(a, b *entry) int { return a.clock.Compare(b.clock) })
	for rank, e := range late {
		e.clock.Wall, e.clock.Count = limit, uint16(rank) // a delta has fewer than 13,000 entries
	}
}

// removedAt returns the clock of a subject's settled tombstone.
func (r *Replica) removedAt(k subjectKey) (c Clock) {
	if s := r.subjects[k]; s != nil {
		if t := get(s.settled, tombKey(k)); t != nil {
			c = t.clock
		}
	}
	return c
}

func (r *Replica) merge(entries []entry, limit unixms.Time) (touched []Touched) {
	lower(entries, limit)
	for len(entries) > 0 {
		k := subjectKey{entries[0].key.field.Doc, entries[0].key.subject}
		n := 1
		for n < len(entries) && entries[n].key.field.Doc == k.doc && entries[n].key.subject == k.name {
			n++
		}
		before := r.removedAt(k)
		if r.settle(k, entries[:n]) {
			touched = append(touched, Touched{k.doc, k.name, r.removedAt(k) != before})
		}
		entries = entries[n:]
	}
	return touched
}

// Snapshot encodes all acknowledged state in independent parts of at most MaxDelta bytes. Equal replicas have
// equal snapshots.
func (r *Replica) Snapshot() [][]byte {
	var parts [][]byte
	var part []entry
	size := 3
	for _, k := range sortKeys(slices.Collect(maps.Keys(r.subjects))) {
		for _, e := range r.subjects[k].settled {
			if size+e.size() > maxPacked {
				parts, part, size = append(parts, pack(part)...), nil, 3
			}
			size += e.size()
			part = append(part, e)
		}
	}
	if len(part) > 0 {
		parts = append(parts, pack(part)...)
	}
	return parts
}

// pack compresses entries into as many parts as they need. Subjects, clocks and devices repeat, so a contact
// shrinks to a quarter of its size.
func pack(entries []entry) [][]byte {
	b := bytes.NewBuffer([]byte{versionPacked})
	w, err := flate.NewWriter(b, flate.DefaultCompression)
	if err == nil {
		_, err = w.Write(encodeEntries(versionSnapshot, entries))
	}
	if err != nil || w.Close() != nil {
		panic("devicesync: write to buffer: ") // writing to a buffer cannot fail
	}
	if half := len(entries) / 2; b.Len() > MaxDelta && half > 0 {
		return append(pack(entries[:half]), pack(entries[half:])...)
	}
	return [][]byte{b.Bytes()}
}

func unpack(part []byte) ([]byte, error) {
	if len(part) == 0 || part[0] != versionPacked {
		return part, nil // uncompressed, from an earlier version, or invalid
	}
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(part[1:])), maxPacked+1))
	if err != nil || len(plain) > maxPacked {
		return nil, fault.New(fault.Corrupt, "unpack snapshot", "want at most %d bytes: %v", maxPacked, err)
	}
	return plain, nil
}

// MergeSnapshot merges one part of a snapshot that the node stored at storedAt. Clocks later than that are
// treated as forged. Errors: Corrupt.
func (r *Replica) MergeSnapshot(part []byte, storedAt unixms.Time) ([]Touched, error) {
	plain, err := unpack(part)
	if err != nil {
		return nil, err
	}
	entries, err := readEntries("merge snapshot", versionSnapshot, plain)
	if err != nil {
		return nil, err
	}
	return r.merge(entries, storedAt+maxAheadMS), nil
}

// raisedAfter reports whether a subject's Highest fields show a change after its removal at a time.
func (r *Replica) raisedAfter(k subjectKey, removed unixms.Time) bool {
	switch k.doc {
	case Contacts:
		return UnpackTimer(r.Number(ContactTimer, k.name)).Mode != TimerOff // a removal turns it off
	case Conversations:
		cleared := max(r.Number(ConvClearedAt, k.name), r.Number(ConvClearedWhen, k.name))
		return max(r.Number(ConvReadAt, k.name), cleared) > uint64(removed)
	}
	return false
}

// Collect drops acknowledged tombstones older than 45 days, with the remaining fields of their subjects. By
// then every message that those fields' sequence numbers refer to has expired. A subject that was used after its
// removal keeps its fields.
func (r *Replica) Collect(now unixms.Time) {
	for k, s := range r.subjects {
		t := get(s.settled, tombKey(k))
		if t == nil || t.clock.Wall > now-tombLifeMS {
			continue
		}
		s.settled = r.collected(k, s.settled)
		r.changed[k] = struct{}{}
	}
}

// collected deletes from the settled entries of a subject those that go with its tombstone, if it has one.
func (r *Replica) collected(k subjectKey, settled []entry) []entry {
	t := get(settled, tombKey(k))
	if t == nil {
		return settled
	}
	back := r.exists(k) || r.raisedAfter(k, t.clock.Wall)
	return slices.DeleteFunc(settled, func(e entry) bool { return e.key.field.Shape == tombstone || !back })
}

// Row is the stored form of a subject. A nil Value deletes the row.
type Row struct{ Key, Value []byte }

// Changed returns the rows that changed since the last call, to be written before anything is sent or
// acknowledged.
func (r *Replica) Changed() []Row {
	var out []Row
	for k := range r.changed {
		row := Row{Key: append([]byte{byte(k.doc)}, k.name...)}
		if s := r.subjects[k]; len(s.settled)+len(s.dirty) > 0 {
			var b cryptobyte.Builder
			b.AddUint8(versionRow)
			for _, layer := range [...][]entry{s.settled, s.dirty} {
				b.AddUint16(uint16(len(layer)))
				for i := range layer {
					layer[i].add(&b)
				}
			}
			row.Value = b.BytesOrPanic()
		} else {
			delete(r.subjects, k)
		}
		out = append(out, row)
	}
	clear(r.changed)
	slices.SortFunc(out, func(a, b Row) int { return slices.Compare(a.Key, b.Key) })
	return out
}

// Load adds a row from disk. Errors: Corrupt.
func (r *Replica) Load(row Row) error {
	bad := fault.New(fault.Corrupt, "load document row", "malformed")
	s := cryptobyte.String(bytes.Clone(row.Value))
	var version uint8
	if len(row.Key) == 0 || !s.ReadUint8(&version) || version != versionRow {
		return bad
	}
	k := subjectKey{Doc(row.Key[0]), string(row.Key[1:])}
	var layers [2][]entry
	for i := range layers {
		var n uint16
		if !s.ReadUint16(&n) || int(n)*minEntry > len(s) {
			return bad
		}
		for range n {
			var e entry
			if !e.read(&s) || e.key.field.Doc != k.doc || e.key.subject != k.name {
				return bad
			}
			layers[i] = append(layers[i], e)
		}
	}
	if !s.Empty() || len(layers[0])+len(layers[1]) == 0 {
		return bad
	}
	r.settle(k, layers[0])
	for _, e := range layers[1] {
		if e.clock.Compare(r.ahead) > 0 {
			r.ahead = e.clock
		}
		r.touch(e)
	}
	delete(r.changed, k)
	return nil
}
