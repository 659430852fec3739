package statemachine

import (
	"bytes"
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The log of an upgraded swarm begins with commands of version 1. A replica that crashed or lagged before
// the upgrade applies them afterwards, and must reach the state that the others reached with the earlier
// release. So they keep their own rules, which Machine.inVersion1 selects: one clock, consecutive sequence
// numbers, one quota for the whole mailbox, and no access keys. Once a swarm has applied a command of the
// current version it ignores them, so that no leader can use them to get around today's rules.
const (
	version1 = 1

	version1KindClock  = 3
	version1KindConfig = 4

	version1ClockSize = 8 // of the clock's row; commands of the current version write 16 bytes
)

// version1Command is a command of version 1. Its stamp moves the clock by at most allowance.
type version1Command struct {
	Command
	allowance unixms.Time
}

func isVersion1(p []byte) bool { return len(p) > 0 && p[0] == version1 }

// decodeVersion1 reads version u8 | kind u8 | time u64 | allowance u32 | body. Errors: Invalid.
func decodeVersion1(p []byte) (c version1Command, err error) {
	s := cryptobyte.String(p[1:])
	var kind uint8
	var at unixms.Time
	var allowance uint32
	ok := s.ReadUint8(&kind) && readTime(&s, &at) && s.ReadUint32(&allowance)
	switch {
	case ok && kind == version1KindClock && readTime(&s, &at) && s.Empty():
		// It only sets the clock, like an Expire up to time zero.
		return version1Command{&Expire{Stamp: Stamp{at, at}}, maxTime}, nil
	case ok && kind == version1KindConfig:
		kind = uint8(kindConfig)
	case !ok || kind > uint8(kindExpire):
		return c, fault.New(fault.Invalid, "decode command", "version %d: kind %d is malformed", p[0], kind)
	}
	current := binary.BigEndian.AppendUint64([]byte{commandVersion, kind}, uint64(at))
	current = binary.BigEndian.AppendUint64(current, uint64(at))
	c.allowance = unixms.Time(allowance)
	c.Command, err = DecodeCommand(append(current, s...))
	return c, err
}

// applyVersion1 runs a command of version 1.
func (m *Machine) applyVersion1(p []byte) Result {
	c, err := decodeVersion1(p)
	if err != nil {
		return Result{Err: err.(*fault.Error)}
	}
	if len(m.tx.Get(TableState, keyClock)) > version1ClockSize {
		return Result{Err: fault.New(fault.Invalid, "apply command", "version %d after version %d",
			version1, commandVersion)}
	}
	to := c.StampedAt()
	if m.clock != 0 {
		to = min(to, m.clock+c.allowance)
	}
	if to > m.clock {
		m.clock, m.now = to, to
		m.tx.Put(TableState, keyClock, binary.BigEndian.AppendUint64(nil, uint64(to)))
	}
	m.inVersion1 = true
	defer func() { m.inVersion1 = false }()
	return m.execute(c.Command, false)
}

// version1Share is share for a command of version 1.
func (x *run) version1Share(ns envelope.Namespace) (held, quota uint64) {
	quota = x.config.QuotaBytes
	if ns.IsGroup() && ns != envelope.GroupLog && ns != envelope.GroupSlots {
		quota -= quota / 4
	}
	return x.box.bytes, quota
}

// UpgradeRow returns a row of a version 1 snapshot as this release stores it.
func UpgradeRow(t Table, key, value []byte) (newKey, newValue []byte) {
	switch {
	case t == TableOwn && len(key) == len(ident.MailboxID{}):
		return OwnKey(ident.MailboxID(key)), value
	case t == TableState && bytes.Equal(key, keyConfig) && isVersion1(value):
		if c, err := decodeVersion1(value); err == nil { // otherwise NewView reports the row as damaged
			return key, EncodeCommand(c.Command)
		}
	}
	return key, value
}
