package statemachine_test

import (
	"encoding/binary"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/unixms"
)

// encodeVersion1 encodes a command of version 1.
func encodeVersion1(kind byte, at uint64, allowance uint32, body ...byte) []byte {
	p := binary.BigEndian.AppendUint64([]byte{1, kind}, at)
	return append(binary.BigEndian.AppendUint32(p, allowance), body...)
}

func TestVersion1CommandsMoveTheClockOnlyUntilTheFirstCurrentOne(t *testing.T) {
	expire, jump := make([]byte, 12), binary.BigEndian.AppendUint64(nil, 50_000)
	m := new(storetest.Memory)
	for i, step := range []struct {
		command []byte
		want    unixms.Time
	}{
		{encodeVersion1(2, 1000, 0, expire...), 1000},
		{encodeVersion1(2, 9000, 500, expire...), 1500},
		{encodeVersion1(3, 9000, 500, jump...), 50_000},
		{statemachine.EncodeCommand(&statemachine.Expire{Stamp: statemachine.Stamp{Time: 60_000,
			Clock: 60_000}}),
			60_000},
		{encodeVersion1(2, 90_000, 90_000, expire...), 60_000},
	} {
		m.Apply(step.command)
		if got := statemachine.NewView(m).Clock(); got != step.want {
			t.Errorf("after command %d: got clock %d, want %d", i, got, step.want)
		}
	}
}

func FuzzApplyVersion1(f *testing.F) {
	f.Add(encodeVersion1(2, 1000, 0, make([]byte, 12)...)[1:])
	f.Fuzz(func(t *testing.T, p []byte) {
		m := new(storetest.Memory)
		m.Apply(append([]byte{1}, p...))
		if m.Err() != nil {
			t.Errorf("a command has damaged the state: %v", m.Err())
		}
	})
}
