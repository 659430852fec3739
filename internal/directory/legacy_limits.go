package directory

// formerPerCircuit is the default of Bounds.Subscriptions and Bounds.Mailboxes before SharingProtocol.
const formerPerCircuit = 4

// NeedsKeepProtocol reports whether p has a limit that nodes before KeepProtocol would ignore.
func (p Params) NeedsKeepProtocol() bool {
	return p.keepDays() != MinKeepDays || p.IdleYears() != DefaultIdleYears
}
