package groups

// NoteKey returns the key of a day's previews in the current generation; see package pushwire. It opens no message. ok is
// false if the state has no key of that day.
func (s *State) NoteKey(day uint32) (key [16]byte, ok bool) {
	dayKey, err := s.dayKey(s.core.gen, day)
	if err != nil {
		return key, false
	}
	defer dayKey.wipe()
	derived := derive(dayKey.b[:], nil, labelNote, dayContext(s.core.group, s.core.gen, day)...)
	return [16]byte(derived.b[:]), true
}

// SignNote returns this member's signature of a note.
func (s *State) SignNote(b []byte) []byte { return s.sign.sign(labelNoteSign, b) }
