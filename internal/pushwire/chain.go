package pushwire

// maxAdvance limits the days by which a chain is advanced at once.
const maxAdvance = 400

// A Chain yields the daily keys of the previews from one contact to one device. Keys of days before Day cannot be derived
// from it.
type Chain struct {
	Day uint32 // Unix seconds / 86,400
	Key [32]byte
}

// At returns the chain advanced to a day. ok is false if that day is before c.Day, or more than 400 days after it.
func (c Chain) At(day uint32) (_ Chain, ok bool) {
	if day < c.Day || day-c.Day > maxAdvance {
		return Chain{}, false
	}
	for ; c.Day < day; c.Day++ {
		c.Key = [32]byte(mac(c.Key[:], labelNext, nil))
	}
	return c, true
}

// NoteKey returns the key of the previews of c.Day. No other key can be derived from it.
func (c Chain) NoteKey() Key { return Key(mac(c.Key[:], labelDay, nil)) }
