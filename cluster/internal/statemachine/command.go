package statemachine

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// commandVersion is the first byte of every encoded command. DecodeCommand rejects any other.
const commandVersion = 2

type commandKind uint8

const (
	kindRequest         commandKind = 1
	kindExpire          commandKind = 2
	kindConfig          commandKind = 3
	kindImport          commandKind = 4
	kindTidy            commandKind = 5
	kindFloor           commandKind = 6
	kindReplay          commandKind = 7
	kindConfigWithNames commandKind = 8
	kindConfigWithDays  commandKind = 9
	kindConfigWithFiles commandKind = 10
	kindExpireFiles     commandKind = 11

	kindConfigWithContests commandKind = 12
	kindConfigWithRepairs  commandKind = 13
)

// Stamp is the timestamp that a swarm's leader puts on a command.
//
// Time and Clock are equal while all clocks are right. They are separate so that a clock that was wrong for a
// while neither expires mail early nor causes rejections once it is corrected. Mail expires by Clock, which
// never goes back and pauses when it is ahead. Everything else uses Time.
type Stamp struct {
	Time  unixms.Time // time of the proposal; used to validate requests and to date envelopes
	Clock unixms.Time // new value of the swarm's clock, unless that is already later; not after Time
}

// Command is one of Request, Expire, ExpireFiles, Config, Import, Tidy and Floor.
type Command interface {
	StampedAt() unixms.Time
	command() (commandKind, Stamp)
	body(b *cryptobyte.Builder)
}

// Ingress is a client's request or subscription together with its point of entry, which its signature covers.
type Ingress struct {
	Node   ident.NodeID // the replica that received the request
	Tag    [32]byte     // the circuit's tag
	Signed envelope.Signed
	Replay bool // a node salvaged the request from a lost log; see shortenForReplay

	verified bool // the signature was verified under the key that the request names
}

// Request replicates a client's request.
type Request struct {
	Stamp
	Ingress
}

// Expire removes at most Max envelopes and other rows that expired by a given time, or by the clock if that
// is earlier.
type Expire struct {
	Stamp
	UpTo unixms.Time
	Max  uint32
}

// Config is the swarm's configuration from the directory. It is ignored unless its Number is above the last.
type Config struct {
	Stamp
	Number           uint64
	DirectoryVersion uint64 // named in WrongSwarm and Info
	QuotaBytes       uint64 // per mailbox; 0: DefaultQuota
	StampDifficulty  uint8  // leading zero bits of an admission stamp; 0: none required
	Replicas         uint8
	Slots            SlotSet
	Move             Move // zero: no move in progress
	// Names turns usernames on. It needs protocol 3 on all nodes.
	Names         bool
	NameStampBits uint8 // 0 unless Names is set
	// MemoryDays is for how long superseded keys are kept. If it is not 0, the swarm follows the rules of protocol 5,
	// which all nodes must have.
	MemoryDays uint16
	IdleYears  uint8 // for how long unused accounts are kept; 0 unless MemoryDays is set
	// Files needs protocol 6 on all nodes, and MemoryDays.
	Files FileLimits
	// Contests turns on the rules of contest.go. It needs protocol 7 on all nodes, and Files.
	Contests bool
	// Repairs turns on the operations of repair.go and the limits of account_room.go. It needs protocol 8 on all nodes, and Contests.
	Repairs bool
	Loss    Loss // zero unless Repairs is set
}

// A Loss is what the directory states about lost data.
type Loss struct {
	Restored unixms.Time // the last restore; 0: none
	Damaged  bool        // a swarm has given up data
}

// LossOf returns the loss that a directory states.
func LossOf(d *directory.Directory) Loss {
	return Loss{Restored: d.Params.RestoredAt(), Damaged: d.Params.Losses() != 0}
}

func (l *Loss) append(b *cryptobyte.Builder) {
	b.AddUint64(uint64(l.Restored))
	addBool(b, l.Damaged)
}

func (l *Loss) read(s *cryptobyte.String) bool {
	return readTime(s, &l.Restored) && readBool(s, &l.Damaged)
}

func addBool(b *cryptobyte.Builder, v bool) {
	if v {
		b.AddUint8(1)
	} else {
		b.AddUint8(0)
	}
}

func readBool(s *cryptobyte.String, v *bool) bool {
	var n uint8
	ok := s.ReadUint8(&n) && n <= 1
	*v = n == 1
	return ok
}

// protocol5 reports whether the rules of protocol 5 apply: long TTLs, the quotas of pools.go, and dormant accounts.
func (v *View) protocol5() bool { return v.config.MemoryDays != 0 }

// protocol8 reports whether the limits of protocol 8 apply, which no thief can use up: see account_room.go.
func (v *View) protocol8() bool { return v.config.Repairs }

// DefaultQuota is the mailbox quota in bytes if Config sets none: 32 MiB.
const DefaultQuota = 32 << 20

// SlotSet is a set of slots, one bit each; slot 0 is the highest bit of the first byte.
type SlotSet [ident.SlotCount / 8]byte

// AllSlots returns the set of all slots.
func AllSlots() (s SlotSet) {
	for i := range s {
		s[i] = 0xff
	}
	return s
}

// Add puts slot into s.
func (s *SlotSet) Add(slot ident.Slot) { s[slot/8] |= 0x80 >> (slot % 8) }

// Has reports whether slot is in s.
func (s *SlotSet) Has(slot ident.Slot) bool { return s[slot/8]&(0x80>>(slot%8)) != 0 }

func (c *Request) command() (commandKind, Stamp) {
	if c.Replay {
		return kindReplay, c.Stamp
	}
	return kindRequest, c.Stamp
}

func (c *Config) command() (commandKind, Stamp) {
	if c.Repairs {
		return kindConfigWithRepairs, c.Stamp
	}
	if c.Contests {
		return kindConfigWithContests, c.Stamp
	}
	if c.Files != (FileLimits{}) {
		return kindConfigWithFiles, c.Stamp
	}
	if c.MemoryDays != 0 {
		return kindConfigWithDays, c.Stamp
	}
	if c.Names {
		return kindConfigWithNames, c.Stamp
	}
	return kindConfig, c.Stamp
}

func (c *Expire) command() (commandKind, Stamp) { return kindExpire, c.Stamp }
func (c *Import) command() (commandKind, Stamp) { return kindImport, c.Stamp }
func (c *Tidy) command() (commandKind, Stamp)   { return kindTidy, c.Stamp }

func (c *Request) body(b *cryptobyte.Builder) {
	b.AddBytes(c.Node[:])
	b.AddBytes(c.Tag[:])
	b.AddValue(&c.Signed)
}

func (c *Expire) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.UpTo))
	b.AddUint32(c.Max)
}

func (c *Config) body(b *cryptobyte.Builder) {
	b.AddUint64(c.Number)
	b.AddUint64(c.DirectoryVersion)
	b.AddUint64(c.QuotaBytes)
	b.AddUint8(c.StampDifficulty)
	b.AddUint8(c.Replicas)
	b.AddBytes(c.Slots[:])
	if c.MemoryDays != 0 {
		b.AddUint16(c.MemoryDays)
		b.AddUint8(c.IdleYears)
		addBool(b, c.Names)
	}
	if c.Files != (FileLimits{}) {
		b.AddUint16(c.Files.Days)
		b.AddUint64(c.Files.Bytes)
	}
	if c.Repairs {
		c.Loss.append(b)
	}
	if c.Names {
		b.AddUint8(c.NameStampBits)
	}
	if c.Move != (Move{}) {
		c.Move.append(b)
	}
}

// EncodeCommand returns version u8 | kind u8 | stamp's time u64 | stamp's clock u64 | body
// (docs/internals/formats/storage.md, section 8.5).
func EncodeCommand(c Command) []byte {
	size := 128
	if r, ok := c.(*Request); ok {
		size += 72 + len(r.Signed.Bytes)
	}
	b := cryptobyte.NewBuilder(make([]byte, 0, size))
	kind, stamp := c.command()
	b.AddUint8(commandVersion)
	b.AddUint8(uint8(kind))
	b.AddUint64(uint64(stamp.Time))
	b.AddUint64(uint64(stamp.Clock))
	c.body(b)
	return b.BytesOrPanic()
}

// DecodeCommand decodes the output of EncodeCommand. A request's bytes alias p. Errors: Invalid.
func DecodeCommand(p []byte) (Command, error) {
	bad := func(format string, args ...any) (Command, error) {
		return nil, fault.New(fault.Invalid, "decode command", format, args...)
	}
	s := cryptobyte.String(p)
	var version, kind uint8
	var stamp Stamp
	if !s.ReadUint8(&version) || version != commandVersion {
		return bad("version %d, want %d", version, commandVersion)
	}
	if !s.ReadUint8(&kind) || !readTime(&s, &stamp.Time) || !readTime(&s, &stamp.Clock) {
		return bad("ends in its header, or its stamp is out of range")
	}
	var c Command
	ok := false
	switch commandKind(kind) {
	case kindRequest, kindReplay:
		c, ok = decodeRequestCommand(&s, stamp, commandKind(kind) == kindReplay)
	case kindExpire:
		e := &Expire{Stamp: stamp}
		ok = readTime(&s, &e.UpTo) && s.ReadUint32(&e.Max)
		c = e
	case kindConfig, kindConfigWithNames, kindConfigWithDays, kindConfigWithFiles, kindConfigWithContests, kindConfigWithRepairs:
		f := &Config{Stamp: stamp, Names: commandKind(kind) == kindConfigWithNames,
			Contests: commandKind(kind) >= kindConfigWithContests, Repairs: commandKind(kind) == kindConfigWithRepairs}
		ok = f.read(&s, commandKind(kind))
		c = f
	case kindExpireFiles:
		e := &ExpireFiles{Stamp: stamp}
		ok = e.read(&s)
		c = e
	case kindImport:
		i := &Import{Stamp: stamp}
		ok = i.read(&s)
		c = i
	case kindTidy:
		t := &Tidy{Stamp: stamp}
		ok = s.ReadUint16((*uint16)(&t.First)) && s.ReadUint16((*uint16)(&t.Last)) &&
			t.Last < ident.SlotCount && s.ReadUint32(&t.Max)
		c = t
	case kindFloor:
		c, ok = &Floor{Stamp: stamp}, true
	default:
		return bad("kind %d is unknown", kind)
	}
	if !ok || !s.Empty() {
		return bad("kind %d is malformed", kind)
	}
	return c, nil
}

// read reads a Config whose kind says which optional parts it has.
func (f *Config) read(s *cryptobyte.String, kind commandKind) bool {
	ok := s.ReadUint64(&f.Number) && s.ReadUint64(&f.DirectoryVersion) && s.ReadUint64(&f.QuotaBytes) &&
		s.ReadUint8(&f.StampDifficulty) && s.ReadUint8(&f.Replicas) && s.CopyBytes(f.Slots[:])
	switch kind {
	case kindConfigWithDays:
		ok = ok && f.readDays(s)
	case kindConfigWithFiles, kindConfigWithContests:
		ok = ok && f.readDays(s) && f.Files.read(s)
	case kindConfigWithRepairs:
		ok = ok && f.readDays(s) && f.Files.read(s) && f.Loss.read(s)
	}
	if f.Names {
		ok = ok && s.ReadUint8(&f.NameStampBits)
	}
	return ok && (s.Empty() || f.Move.read(s))
}

// readDays reads the fields that kindConfigWithDays adds.
func (c *Config) readDays(s *cryptobyte.String) bool {
	return s.ReadUint16(&c.MemoryDays) && s.ReadUint8(&c.IdleYears) && readBool(s, &c.Names) && c.MemoryDays != 0
}

func decodeRequestCommand(s *cryptobyte.String, stamp Stamp, replay bool) (Command, bool) {
	c := &Request{Stamp: stamp, Ingress: Ingress{Replay: replay}}
	if !s.CopyBytes(c.Node[:]) || !s.CopyBytes(c.Tag[:]) {
		return nil, false
	}
	signed, err := envelope.DecodeSigned(*s)
	if err != nil {
		return nil, false
	}
	c.Signed, *s = signed, nil
	return c, true
}

// maxTime bounds every time on the wire, so that adding a lifetime never overflows (year 6429).
const maxTime = 1 << 47

func readTime(s *cryptobyte.String, t *unixms.Time) bool {
	var v uint64
	if !s.ReadUint64(&v) || v > maxTime {
		return false
	}
	*t = unixms.Time(v)
	return true
}
