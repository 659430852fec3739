package directory

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/unixms"
)

// Options holds the operator's settings that were added in protocol 3 and later. An element is 0 for the
// default and otherwise the value plus one. Elements that this release does not know are passed on. All are in use:
// further settings belong in the Annex.
type Options [16]uint16

// Indexes into Options.
const (
	optionNames = iota
	optionNameStampBits
	optionGrows
	optionInviteOnly
	optionUserInvites
	optionGraceDays
	optionFileSpace
	optionKeepDays
	optionChosen      // which limits the operator has set to their default of protocol 4, as bits; BeganEmpty; Losses
	optionLoweredOn   // the day on which keep-days was last lowered, as in unixms.Time.Day
	optionLoweredFrom // the highest value of keep-days that still mattered on that day
	optionIdleYears
	optionBackupSpace
)

// optionRestored is the first of the three elements that hold Params.RestoredAt, high bits first.
const optionRestored = len(Options{}) - 3

// RestoredAt returns when the cluster was last restored from a backup or lost the end of a log, or 0.
func (p Params) RestoredAt() (t unixms.Time) {
	for _, n := range p.Options[optionRestored:] {
		t = t<<16 | unixms.Time(n)
	}
	return t
}

// SetRestoredAt sets the result of RestoredAt.
func (p *Params) SetRestoredAt(t unixms.Time) {
	for i := len(p.Options) - 1; i >= optionRestored; i-- {
		p.Options[i] = uint16(t)
		t >>= 16
	}
}

// beganEmpty is the bit of Params.BeganEmpty in optionChosen. Clients need it, so it is not in the Annex.
const beganEmpty = 1 << 2

// BeganEmpty reports whether the cluster's link continues a lost cluster, without any of its data.
func (p Params) BeganEmpty() bool { return p.chosen(beganEmpty) }

// SetBeganEmpty sets the result of BeganEmpty.
func (p *Params) SetBeganEmpty(empty bool) { p.setChosen(beganEmpty, empty) }

// lossesShift is the position of Params.Losses in optionChosen. Earlier releases ignore these bits.
const lossesShift = 4

// LossesModulus is the value at which Params.Losses wraps around.
const LossesModulus = 1 << (16 - lossesShift)

// Losses counts how often the only replica of a swarm has lost data.
func (p Params) Losses() uint16 { return p.Options[optionChosen] >> lossesShift }

// SetLosses sets the result of Losses.
func (p *Params) SetLosses(n uint16) {
	chosen := p.Options[optionChosen] & (1<<lossesShift - 1)
	p.Options[optionChosen] = n<<lossesShift | chosen
}

// DefaultNameStampBits makes a claim take about 5 s of one core.
const DefaultNameStampBits = 25

// Names reports whether the cluster serves usernames.
func (p Params) Names() bool { return p.Options[optionNames] != 1 }

// NameStampBits returns the proof of work for claiming a username. By default, a cluster without stamps for
// messages has none for names either.
func (p Params) NameStampBits() uint8 {
	if n := p.Options[optionNameStampBits]; n != 0 {
		return uint8(min(n-1, maxNameStampBits))
	}
	if p.StampDifficulty == 0 {
		return 0
	}
	return DefaultNameStampBits
}

// fileSpaceUnit is the step in which the space for files can be set.
const fileSpaceUnit = 16 << 20

// FileSpace returns the bytes of stored data above which the cluster refuses files, or 0 if there is no such limit.
func (p Params) FileSpace() uint64 { return p.value(optionFileSpace, 0) * fileSpaceUnit }

// setFileSpace rounds up, so that a small value does not turn the limit off.
func (p *Params) setFileSpace(bytes uint64) {
	p.Options[optionFileSpace] = 0
	if bytes > 0 {
		p.Options[optionFileSpace] = uint16((bytes+fileSpaceUnit-1)/fileSpaceUnit + 1)
	}
}

// backupUnit is the step in which the size of a history backup can be limited.
const backupUnit = 1 << 20

// defaultBackupBytes holds about 1,000 photos.
const defaultBackupBytes = 2 << 30

func (p *Params) backupBytes() uint64 {
	return p.value(optionBackupSpace, defaultBackupBytes/backupUnit) * backupUnit
}

func (p *Params) setBackupBytes(bytes uint64) {
	p.Options[optionBackupSpace] = 0
	if bytes != defaultBackupBytes {
		p.Options[optionBackupSpace] = uint16((bytes+backupUnit-1)/backupUnit + 1)
	}
}

// BackupBytes returns the size up to which clients keep an account's history backup. d may be nil.
func (d *Directory) BackupBytes() uint64 {
	if d == nil {
		return defaultBackupBytes
	}
	return d.Params.backupBytes()
}

const maxNameStampBits = 32

// option returns the Limit for an element of Options, whose effective value is get(p).
func option(l Limit, index int, get func(Params) uint64) Limit {
	l.get = func(p *Params) uint64 { return get(*p) }
	l.set = func(p *Params, n uint64) {
		p.Options[index] = 0
		if get(*p) != n { // defaults stay implicit, so that p keeps its encoding
			p.Options[index] = uint16(n + 1)
		}
	}
	return l
}

// Append writes o to b.
func (o *Options) Append(b *cryptobyte.Builder) {
	for _, n := range o {
		b.AddUint16(n)
	}
}

// Read reads the output of Append. It fails for the zero Options, which formats omit.
func (o *Options) Read(s *cryptobyte.String) bool {
	for i := range o {
		if !s.ReadUint16(&o[i]) {
			return false
		}
	}
	return *o != Options{}
}
