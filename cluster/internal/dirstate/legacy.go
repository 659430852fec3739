package dirstate

// NeedsKeepProtocol reports whether c sets a limit that nodes before directory.KeepProtocol would ignore.
func (c *Operate) NeedsKeepProtocol() bool {
	o, ok := decodeOrder(c.Order)
	return ok && o.Verb == Limit && o.Params.NeedsKeepProtocol()
}
