package directory

import "github.com/starling-swarm/starling/internal/unixms"

// The range and the default of keep-days.
const (
	MinKeepDays     = 14
	MaxKeepDays     = 365
	DefaultKeepDays = 90
)

// KeepMargin is by how many days keys and records of deletions outlast the mail that needs them.
const KeepMargin = 30

// DefaultIdleYears is for how many years an unused account is kept.
const DefaultIdleYears = 10

// DefaultMailboxBytes holds a group's 1,000 messages and 100 photos a day for twice DefaultKeepDays.
const DefaultMailboxBytes = 512 << 20

// Releases of protocol 4 wrote their defaults into the directory like any other value. These values therefore
// mean today's default, unless their bit of optionChosen is set.
const (
	formerMailboxBytes = 32 << 20
	FormerFileDays     = 30 // also the highest value that they accept

	chosenMailboxBytes = 1 << 0
	chosenFileDays     = 1 << 1
)

func (p Params) chosen(bit uint16) bool { return p.Options[optionChosen]&bit != 0 }

func (p *Params) setChosen(bit uint16, chosen bool) {
	p.Options[optionChosen] &^= bit
	if chosen {
		p.Options[optionChosen] |= bit
	}
}

func (p *Params) mailboxBytes() uint64 {
	if p.QuotaBytes == 0 || p.QuotaBytes == formerMailboxBytes && !p.chosen(chosenMailboxBytes) {
		return DefaultMailboxBytes
	}
	return p.QuotaBytes
}

// SetMailboxBytes sets the limit mailbox-bytes without checking its range.
func (p *Params) SetMailboxBytes(n uint64) {
	p.QuotaBytes = n
	p.setChosen(chosenMailboxBytes, n == formerMailboxBytes)
}

// MailboxBytes returns the quota that the nodes enforce, or 0 for that of protocol 4.
func (d *Directory) MailboxBytes() uint64 {
	if d.Protocol() < KeepProtocol {
		return d.Params.QuotaBytes
	}
	return d.Params.mailboxBytes()
}

func (p Params) keepDays() uint64 {
	return min(max(p.value(optionKeepDays, DefaultKeepDays), MinKeepDays), MaxKeepDays)
}

// setKeepDays also writes out the default, which releases before LongKeepProtocol would read as MinKeepDays.
func (p *Params) setKeepDays(n uint64) { p.Options[optionKeepDays] = uint16(n + 1) }

// HasKeepDays reports whether keep-days is set.
func (p Params) HasKeepDays() bool { return p.Options[optionKeepDays] != 0 }

// UnsetKeepDays leaves keep-days to the cluster's protocol.
func (p *Params) UnsetKeepDays() { p.Options[optionKeepDays] = 0 }

// Under returns p with the keep-days written out that a cluster of the given protocol has while none is set.
func (p Params) Under(protocol Protocol) Params {
	if !p.HasKeepDays() && protocol < LongKeepProtocol {
		p.setKeepDays(MinKeepDays)
	}
	p.setKeepDays(p.keepDays())
	return p
}

// enforced returns the limits that the nodes enforce.
func (d *Directory) enforced() *Params { return new(d.Params.Under(d.Protocol())) }

// KeepDays returns for how many days the nodes keep new mail. d may be nil.
func (d *Directory) KeepDays() int {
	if d == nil || d.Protocol() < KeepProtocol {
		return MinKeepDays
	}
	return int(d.enforced().keepDays())
}

// AwayDays returns for how many days a device that was last online on the given day may stay away. That is
// KeepDays, or its earlier value if the operator has lowered it since. d may be nil.
func (d *Directory) AwayDays(lastOnline uint32) int {
	if d == nil || lastOnline > uint32(d.Params.Options[optionLoweredOn]) {
		return d.KeepDays()
	}
	return max(d.KeepDays(), int(min(d.Params.Options[optionLoweredFrom], MaxKeepDays)))
}

// MemoryDays returns for how many days devices and nodes must remember what a returning device needs: the longest
// absence that can still end in time, and KeepMargin. d may be nil.
func (d *Directory) MemoryDays() int {
	if d == nil {
		return MinKeepDays + KeepMargin
	}
	return max(d.KeepDays(), int(d.Params.formerKeepDays(d.IssuedAt))) + KeepMargin
}

// formerKeepDays returns the value from which keep-days was lowered, or 0 if that no longer matters at now.
func (p Params) formerKeepDays(now unixms.Time) uint64 {
	on, from := uint32(p.Options[optionLoweredOn]), uint32(min(p.Options[optionLoweredFrom], MaxKeepDays))
	if now.Day() > on+from+KeepMargin {
		return 0
	}
	return uint64(from)
}

// Replacing returns p, which an operator has ordered at now, with the elements of old that are not limits. It
// records whether keep-days is lowered.
func (p Params) Replacing(old Params, protocol Protocol, now unixms.Time) Params {
	p.SetRestoredAt(old.RestoredAt())
	p.SetLosses(old.Losses())
	p.SetBeganEmpty(old.BeganEmpty())
	p.Options[optionLoweredOn] = old.Options[optionLoweredOn]
	p.Options[optionLoweredFrom] = old.Options[optionLoweredFrom]
	if before := old.Under(protocol).keepDays(); p.Under(protocol).keepDays() < before {
		p.Options[optionLoweredOn] = uint16(now.Day())
		p.Options[optionLoweredFrom] = uint16(max(before, old.formerKeepDays(now)))
	}
	return p
}

// followedFileDays is file-days unless the operator has set it.
func (p *Params) followedFileDays() uint64 { return max(p.keepDays(), FormerFileDays) }

func (p *Params) fileDays() uint64 {
	if p.FileDays == 0 || p.FileDays == FormerFileDays && !p.chosen(chosenFileDays) {
		return p.followedFileDays()
	}
	return uint64(p.FileDays)
}

func (p *Params) setFileDays(n uint64) {
	p.FileDays = uint32(n)
	if n == p.followedFileDays() {
		p.FileDays = 0
	}
	p.setChosen(chosenFileDays, p.FileDays == FormerFileDays)
}

// FileDays returns the longest time in days for which the nodes keep a file. d may be nil.
func (d *Directory) FileDays() int {
	switch {
	case d == nil:
		return FormerFileDays
	case d.Protocol() < KeepProtocol:
		return int(min(d.enforced().fileDays(), FormerFileDays))
	}
	return int(d.enforced().fileDays())
}

// UploadDays returns the longest TTL of a file's chunks in days. If file-days follows a raised keep-days, that includes
// spare time for a message that is sent after its file. d may be nil.
func (d *Directory) UploadDays() int {
	most, keep := d.FileDays(), d.KeepDays()
	if most < keep || keep == MinKeepDays {
		return most
	}
	return max(most, keep+KeepMargin)
}

const defaultFileBytes = 100 << 20

// FileBytes returns the size of the largest file. d may be nil.
func (d *Directory) FileBytes() uint64 {
	if d == nil || d.Params.MaxFileBytes == 0 {
		return defaultFileBytes
	}
	return d.Params.MaxFileBytes
}

// IdleYears returns for how many years the nodes keep an account that is not used.
func (p Params) IdleYears() int {
	return int(min(max(p.value(optionIdleYears, DefaultIdleYears), 1), 100))
}
