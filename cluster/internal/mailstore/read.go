package mailstore

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Read verifies and answers a read-only request. If this replica has not applied r.MinSeq yet, behind is true
// and resp is Unavailable.
func (s *Store) Read(in statemachine.Ingress, r *envelope.Request) (resp *envelope.Response, behind bool) {
	err := s.view(func(v *statemachine.View) {
		resp, behind = v.Read(&in, r)
		detach(resp)
	})
	if err != nil {
		return s.refusal(err), false
	}
	return resp, behind
}

// TryRead is Read for a caller that can ask another replica. It waits for no damaged record, but reports behind.
func (s *Store) TryRead(in statemachine.Ingress, r *envelope.Request) (resp *envelope.Response, behind bool) {
	lacks, err := s.viewRows(func(rows *rows) {
		resp, behind = statemachine.NewView(rows).Read(&in, r)
		detach(resp)
	})
	if err != nil {
		return s.refusal(err), lacks != nil
	}
	return resp, behind
}

func (s *Store) refusal(err *fault.Error) *envelope.Response {
	resp := envelope.Refuse(err)
	resp.Clock = s.Clock()
	return resp
}

// VerifySubscribe checks that the subscription may be served now. Errors: Unauthenticated, Denied, Stale
// (superseded authority), NotFound, WrongSwarm, Invalid, Corrupt.
func (s *Store) VerifySubscribe(in statemachine.Ingress, sub *envelope.Subscribe) error {
	var refused *fault.Error
	if err := s.view(func(v *statemachine.View) { refused = v.VerifySubscribe(&in, sub) }); err != nil {
		return err
	}
	return orNil(refused)
}

// Authenticate returns nil if a request's signature is valid in this state. Errors: Unauthenticated, Denied,
// NotFound, Corrupt.
func (s *Store) Authenticate(in statemachine.Ingress, r *envelope.Request) error {
	var refused *fault.Error
	if err := s.view(func(v *statemachine.View) { refused = v.Authenticate(&in, r) }); err != nil {
		return err
	}
	return orNil(refused)
}

// StillAllowed returns an error if a subscription that passed VerifySubscribe must end, because its key lost
// its rights or the mailbox moved to another swarm. Errors: Stale, Denied, NotFound, WrongSwarm, Corrupt.
func (s *Store) StillAllowed(sub *envelope.Subscribe) error {
	var refused *fault.Error
	if err := s.view(func(v *statemachine.View) { refused = v.StillAllowed(sub) }); err != nil {
		return err
	}
	return orNil(refused)
}

// ReadAfter returns live envelopes above after, in order, without any check of rights: for subscriptions that
// VerifySubscribe passed. maxCount and maxBytes 0: the limits of one page. Errors: NotFound, Corrupt.
func (s *Store) ReadAfter(m ident.MailboxID, namespaces []envelope.Namespace, after envelope.Seq, maxCount,
	maxBytes int) (statemachine.Page, error) {
	var page statemachine.Page
	var refused *fault.Error
	err := s.view(func(v *statemachine.View) {
		page, refused = v.ReadAfter(m, namespaces, after, maxCount, maxBytes)
		detachAll(page.Envelopes)
	})
	if err != nil {
		return statemachine.Page{}, err
	}
	return page, orNil(refused)
}

// Mailbox returns a summary of m on this replica. Errors: NotFound, Corrupt.
func (s *Store) Mailbox(m ident.MailboxID) (statemachine.Mailbox, error) {
	var box statemachine.Mailbox
	var ok bool
	if err := s.view(func(v *statemachine.View) { box, ok = v.Mailbox(m) }); err != nil {
		return box, err
	}
	if !ok {
		return box, fault.New(fault.NotFound, "open mailbox", "there is no such mailbox")
	}
	return box, nil
}

// NextExpiry returns the earliest time at which Expire has work to do, or false if there is none.
func (s *Store) NextExpiry() (at unixms.Time, ok bool) {
	if err := s.view(func(v *statemachine.View) { at, ok = v.NextDue() }); err != nil {
		return 0, false
	}
	return at, ok
}

// FindFiles returns the next batch of chunks that an order covers. Errors: WrongSwarm, Corrupt.
func (s *Store) FindFiles(o *directory.FileOrder, from statemachine.FileCursor,
	last ident.Slot) (found statemachine.FoundFiles, _ error) {
	var refused *fault.Error
	if err := s.view(func(v *statemachine.View) { found, refused = v.FindFiles(o, from, last) }); err != nil {
		return statemachine.FoundFiles{}, err
	}
	return found, orNil(refused)
}

// Slot returns the digest and the counters of one slot. Errors: Corrupt.
func (s *Store) Slot(slot ident.Slot) (st statemachine.SlotState, err error) {
	if ferr := s.view(func(v *statemachine.View) { st = v.Slot(slot) }); ferr != nil {
		return statemachine.SlotState{}, ferr
	}
	return st, nil
}

// Digest hashes the clock, the configuration, and every slot's digest and counters. Equal states have equal
// digests. Errors: Corrupt.
func (s *Store) Digest() (sum [32]byte, err error) {
	h := sha256.New()
	ferr := s.view(func(v *statemachine.View) {
		config := v.Config()
		h.Write(binary.BigEndian.AppendUint64(statemachine.EncodeCommand(&config), uint64(v.Clock())))
		for slot := range ident.Slot(ident.SlotCount) {
			st := v.Slot(slot)
			h.Write(st.Digest[:])
			var b [24]byte
			binary.BigEndian.PutUint64(b[:], st.Count)
			binary.BigEndian.PutUint64(b[8:], st.Bytes)
			binary.BigEndian.PutUint64(b[16:], st.Mailboxes)
			h.Write(b[:])
		}
	})
	if ferr != nil {
		return sum, ferr
	}
	h.Sum(sum[:0])
	return sum, nil
}

// Stats holds statistics for status pages.
type Stats struct {
	Mailboxes, Envelopes uint64
	Bytes                uint64 // of bodies and their overhead, as quotas count them
}

// Stats returns the store's statistics. Errors: Corrupt.
func (s *Store) Stats() (st Stats, err error) {
	if ferr := s.view(func(v *statemachine.View) { st = statsOf(v) }); ferr != nil {
		return Stats{}, ferr
	}
	return st, nil
}

func statsOf(v *statemachine.View) (st Stats) {
	for slot := range ident.Slot(ident.SlotCount) {
		sum := v.Slot(slot)
		st.Mailboxes += sum.Mailboxes
		st.Envelopes += sum.Count
		st.Bytes += sum.Bytes
	}
	return st
}
