package account

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The schedule of rotations. Each device's turn is between rotateAfter and rotateAfter+rotateSpread after the
// certificate, so the first device varies between generations. The rest of the week is slack for a device that
// checks once an hour.
const (
	rotateAfter  = 6 * 24 * time.Hour
	rotateSpread = 20 * time.Hour
)

// SilentDays returns after how many days of inactivity a device may be removed where mail waits for keepDays. The
// margin covers the rounding of Device.LastSeen, and a device's last hours without a report.
func SilentDays(keepDays int) int { return keepDays + 2 }

// RotationDue returns when this device creates the next generation, unless another does first. ok is false if
// the device is not part of the account, or knows of a newer generation.
//
// A generation dated in the future was created by a dishonest device, so the next one is due at once.
func (s *State) RotationDue(now time.Time) (at time.Time, ok bool) {
	if s.gen == nil || s.revoked || s.chain.G() != s.gen.g {
		return at, false
	}
	if s.chain.Head().ahead(unixms.Of(now)) {
		return now, true
	}
	return s.chain.Head().Created.Add(rotateAfter + turn(s.account, s.gen.g, s.device)).Time(), true
}

// ReusesSlotKey reports whether the key that opened this generation's device slot is kept for the next one, because the
// generation's author had no announcement from this device. The device's own rotation replaces that key.
func (s *State) ReusesSlotKey() bool {
	return slices.ContainsFunc(s.devices, func(d Device) bool { return d.ID == s.device && slices.Equal(d.box, d.next) })
}

// turn spreads the devices of a generation over rotateSpread.
func turn(id ident.AccountID, g ident.Generation, device ident.DeviceID) time.Duration {
	h := sha256.New()
	h.Write(groupContext(labelTurn, id, g))
	h.Write(device[:])
	ms := binary.BigEndian.Uint64(h.Sum(nil)) % uint64(rotateSpread.Milliseconds())
	return time.Duration(ms) * time.Millisecond
}

// SilentBeforeRemoval returns for how many days this device had been inactive when it was revoked, or 0 if it was
// not or a recovery replaced it. It cannot read its tombstone, so it compares the day on which it was last seen with
// that of the generation that left it out.
func (s *State) SilentBeforeRemoval() int {
	i := slices.IndexFunc(s.devices, func(d Device) bool { return d.ID == s.device })
	if s.gen == nil || !s.revoked || i < 0 {
		return 0
	}
	for _, l := range s.log {
		if l.Cert.G > s.gen.g {
			if l.Cert.Kind == CertRecover {
				return 0
			}
			return max(int(l.Cert.Day())-int(s.devices[i].LastSeen), 0)
		}
	}
	return 0
}

// SealFetched seals a CopyFetched, which tells the other devices that this one has fetched and opened all mail
// stored up to upTo. Errors: those of SealCopy.
func (s *State) SealFetched(rng io.Reader, upTo unixms.Time, now time.Time) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(s.device[:])
	b.AddUint64(uint64(upTo))
	sig := s.sign.sign(labelFetched, s.account[:], b.BytesOrPanic())
	b.AddBytes(sig[:])
	return s.SealCopy(rng, CopyFetched, b.BytesOrPanic(), now)
}

// Fetched is the content of a CopyFetched.
type Fetched struct {
	Device ident.DeviceID
	UpTo   unixms.Time
}

// ApplyFetched applies the body of a CopyFetched that a node stamped storedAt: the device was active then, and
// cannot have fetched anything later. The caller stores the result for Acked. Errors: Denied (the device is not
// in the group).
func (s *State) ApplyFetched(body []byte, storedAt unixms.Time) (f Fetched, err error) {
	const op = "read acknowledgement"
	p := cryptobyte.String(body)
	var version uint8
	var upTo uint64
	var sig []byte
	if !p.ReadUint8(&version) || version != formatVersion || !p.CopyBytes(f.Device[:]) ||
		!p.ReadUint64(&upTo) || upTo > maxTimeMS ||
		!p.ReadBytes(&sig, 64) || !p.Empty() || storedAt < 0 || storedAt > maxTimeMS {
		return f, fault.New(fault.Corrupt, op, "malformed")
	}
	i := slices.IndexFunc(s.devices, func(d Device) bool { return d.ID == f.Device })
	if i < 0 {
		return f, fault.New(fault.Denied, op, "device %s is not in the group", f.Device)
	}
	if !verify(s.devices[i].sign, sig, labelFetched, s.account[:], body[:len(body)-64]) {
		return f, fault.New(fault.Unauthenticated, op, "not signed by device %s", f.Device)
	}
	f.UpTo = min(unixms.Time(upTo), storedAt)
	s.devices[i].LastSeen = max(s.devices[i].LastSeen, uint32(storedAt/dayMS))
	return f, nil
}

// Acked returns the time up to which every device of the group has fetched, or zero if one has not reported. own
// is this device's time, and of returns another device's, or 0.
func (s *State) Acked(own unixms.Time, of func(ident.DeviceID) unixms.Time) time.Time {
	for _, d := range s.devices {
		if d.ID != s.device {
			own = min(own, of(d.ID))
		}
	}
	if own <= 0 || s.gen == nil {
		return time.Time{}
	}
	return own.Time()
}

// Over reports whether mail sealed to the day can no longer be in transit at t. From then on a device reports
// when it has fetched everything, and the key is erased once all have.
func Over(day uint32, t unixms.Time) bool { return t > validTo(day)+graceMS }
