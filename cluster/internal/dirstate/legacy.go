package dirstate

// NeedsKeepProtocol reports whether c sets a limit that nodes before directory.KeepProtocol would ignore.
func (c *Operate) NeedsKeepProtocol() bool {
	o, ok := decodeOrder(c.Order)
	return ok && o.Verb == Limit && o.Params.NeedsKeepProtocol()
}

// NeedsPlacementProtocol reports whether nodes before directory.PlacementProtocol cannot decode c or its order.
func (c *Operate) NeedsPlacementProtocol() bool {
	o, ok := decodeOrder(c.Order)
	return c.kind() == kindOperateLong || ok && o.confirms()
}
