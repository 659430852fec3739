package onion

// Cells returns how many MSG cells a message with a body of n bytes takes, 0 if it is too long.
//
// Deprecated: Use [Class.Cells].
func Cells(n int) int { return MSG.Cells(n) }

// String returns a placeholder that reveals nothing of the key.
func (k *PrivateKey) String() string { return "onion key (private)" }
