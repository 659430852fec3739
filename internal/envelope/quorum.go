package envelope

// SetQuorum records in the results of stores that only n replicas had to acknowledge them, fewer than the
// directory implies. The number travels in Result.Deleted, which a store does not use otherwise.
func (r *Response) SetQuorum(req *Request, n int) {
	for _, res := range r.stores(req) {
		res.Deleted = uint32(n)
	}
}

// Quorum returns the number that SetQuorum recorded, or 0. stored reports whether any store succeeded.
func (r *Response) Quorum(req *Request) (n int, stored bool) {
	if stores := r.stores(req); len(stores) > 0 {
		return int(stores[0].Deleted), true
	}
	return 0, false
}

// stores returns the results of the stores in req that succeeded.
func (r *Response) stores(req *Request) (out []*Result) {
	for i := range min(len(r.Results), len(req.Ops)) {
		if _, ok := req.Ops[i].(Store); ok && r.Results[i].Err == nil {
			out = append(out, &r.Results[i])
		}
	}
	return out
}
