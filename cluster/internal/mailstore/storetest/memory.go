package storetest

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
)

// Memory is the state machine's tables in sorted slices: small, slow, and obviously right.
type Memory struct {
	tables [statemachine.TableCount][]*memoryRow
	err    error
}

type memoryRow struct{ key, value []byte }

var _ statemachine.Tx = (*Memory)(nil)

// Clone returns a copy that shares nothing with m.
func (m *Memory) Clone() Memory {
	clone := Memory{err: m.err}
	for t, rows := range m.tables {
		for _, row := range rows {
			clone.tables[t] = append(clone.tables[t], &memoryRow{bytes.Clone(row.key), bytes.Clone(row.value)})
		}
	}
	return clone
}

func (m *Memory) find(t statemachine.Table, key []byte) (int, bool) {
	rows := m.tables[t]
	i := sort.Search(len(rows), func(i int) bool { return bytes.Compare(rows[i].key, key) >= 0 })
	return i, i < len(rows) && bytes.Equal(rows[i].key, key)
}

// Get implements statemachine.Reader.
func (m *Memory) Get(t statemachine.Table, key []byte) []byte {
	if i, ok := m.find(t, key); ok {
		return m.tables[t][i].value
	}
	return nil
}

// Next implements statemachine.Reader.
func (m *Memory) Next(t statemachine.Table, from []byte) (key, value []byte) {
	if i, _ := m.find(t, from); i < len(m.tables[t]) {
		return m.tables[t][i].key, m.tables[t][i].value
	}
	return nil, nil
}

// NextIn implements statemachine.Reader.
func (m *Memory) NextIn(t statemachine.Table, prefix, from []byte) (key, value []byte) {
	if key, value = m.Next(t, from); !bytes.HasPrefix(key, prefix) {
		return nil, nil
	}
	return key, value
}

// NextKey implements statemachine.Reader.
func (m *Memory) NextKey(t statemachine.Table, prefix, from []byte) []byte {
	key, _ := m.NextIn(t, prefix, from)
	return key
}

// Header implements statemachine.Reader.
func (m *Memory) Header(key []byte) (header []byte, size int) {
	row := m.Get(statemachine.TableMail, key)
	return row[:min(len(row), statemachine.MailHeader)], len(row)
}

// Answer implements statemachine.Reader.
func (m *Memory) Answer(key []byte) []byte { return m.Get(statemachine.TableMail, key) }

// Save implements statemachine.Tx.
func (m *Memory) Save(t statemachine.Table, key []byte) (restore func()) {
	old := m.Get(t, key)
	if old == nil {
		return func() { m.Delete(t, key) }
	}
	return func() { m.Put(t, key, old) }
}

// Fail implements statemachine.Reader.
func (m *Memory) Fail(err error) {
	if m.err == nil {
		m.err = err
	}
}

// Put implements statemachine.Tx.
func (m *Memory) Put(t statemachine.Table, key, value []byte) {
	i, ok := m.find(t, key)
	if !ok {
		m.tables[t] = slices.Insert(m.tables[t], i, nil)
	}
	m.tables[t][i] = &memoryRow{bytes.Clone(key), append([]byte{}, value...)}
}

// Insert implements statemachine.Tx, and fails if the row is there.
func (m *Memory) Insert(t statemachine.Table, key, value []byte) {
	if _, there := m.find(t, key); there {
		m.Fail(fmt.Errorf("row %x of table %d is inserted, and is there", key, t))
	}
	m.Put(t, key, value)
}

// Delete implements statemachine.Tx.
func (m *Memory) Delete(t statemachine.Table, key []byte) {
	if i, ok := m.find(t, key); ok {
		m.tables[t] = slices.Delete(m.tables[t], i, i+1)
	}
}

// Err returns the first error passed to Fail, or nil.
func (m *Memory) Err() error { return m.err }

// Rows returns every row as table | key | value, in order. Equal states have equal rows.
func (m *Memory) Rows() [][]byte {
	var out [][]byte
	for t, rows := range m.tables {
		for _, r := range rows {
			out = append(out, bytes.Join([][]byte{{byte(t), byte(len(r.key))}, r.key, r.value}, nil))
		}
	}
	return out
}

// Apply implements Core.
func (m *Memory) Apply(command []byte) statemachine.Result {
	return statemachine.New(bodiless{m}).Apply(command, false)
}

// bodiless panics if a command depends on a body that a damaged store may lack. See statemachine.Reader.
type bodiless struct{ *Memory }

func (b bodiless) Get(t statemachine.Table, key []byte) []byte {
	kept := []envelope.Namespace{envelope.Access, envelope.Devices, envelope.GroupSlots, envelope.Staged}
	if t == statemachine.TableMail && key != nil && !slices.Contains(kept, statemachine.NamespaceOf(key)) {
		panic(fmt.Sprintf("a command reads the body of row %x", key))
	}
	return b.Memory.Get(t, key)
}

func (b bodiless) Next(t statemachine.Table, from []byte) (key, value []byte) {
	return b.NextIn(t, nil, from)
}

func (b bodiless) NextIn(t statemachine.Table, prefix, from []byte) (key, value []byte) {
	key = b.NextKey(t, prefix, from)
	return key, b.Get(t, key)
}

// Read implements Core.
func (m *Memory) Read(in statemachine.Ingress, r *envelope.Request) (*envelope.Response, bool) {
	return statemachine.NewView(m).Read(&in, r)
}
